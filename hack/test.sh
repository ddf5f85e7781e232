#!/usr/bin/env bash
# Runs the suites of e2e/suites.txt. Called by `make test`, `make test-all` and `make test-status`; docs/testing.md explains the levels.
#
#   hack/test.sh quick [OPTION…] [SUITE…]   the suites of `make test`
#   hack/test.sh all [OPTION…] [SUITE…]     the other suites, except those that have already passed on this code
#       --again        also those that have passed
#       --shard I/N    only every Nth suite, starting with the Ith
#       --release      like --again, and a suite that cannot run on this machine fails the run
#   hack/test.sh status                     where each suite last passed; fails if one is outdated
#   hack/test.sh check                      fails if a test belongs to no suite
#
# LIFEBOAT_KUBERNETES    minor version of Kubernetes (hack/build-tools.sh). `all` and `status` default to the newest
set -uo pipefail
cd "$(dirname "$0")/.." || exit 2
. hack/test/suites.sh
. hack/test/needs.sh
. hack/test/record.sh

usage() { sed -n 's/^#   //p' "$0" >&2; exit 2; }

passed=0 failed=0 skipped=0
results=()

# report SUITE RESULT
report() {
  echo "== $1: $2"
  results+=("$(printf '%-20s %s' "$1" "$2")")
}

# count LOG STATUS: adds a suite to the totals. A suite of nextest counts by its tests, any other as one.
count() {
  local good bad
  read -r good bad < <(awk '/^ +Summary \[/ {
      for (i = 1; i < NF; i++) { if ($(i + 1) ~ /^passed/) good += $i; if ($(i + 1) ~ /^(failed|timed)/) bad += $i }
    } END { print good + 0, bad + 0 }' "$1")
  if [ "$2" = 0 ]; then ((good > 0)) || good=1; else ((bad > 0)) || bad=1; fi
  passed=$((passed + good)) failed=$((failed + bad))
}

# execute SUITE: its command, within its time limit.
execute() {
  timeout --verbose --kill-after 30 "${minutes[$1]}m" bash -c "set -eo pipefail; . hack/test/commands.sh; ${commands[$1]}" < /dev/null &
  # timeout has a process group of its own, which Ctrl-C does not reach.
  trap 'kill $!; wait' INT TERM
  wait $!
}

# run SUITE: fails unless the suite passed.
run() {
  local name=$1 log=target/test-logs/$1.log began status missing
  missing=$(missing_for "${needs[$name]}")
  if [ -n "$missing" ]; then
    skipped=$((skipped + 1))
    report "$name" "SKIPPED, it needs $missing"
    return 1
  fi
  if ! prepare "${needs[$name]}"; then
    failed=$((failed + 1))
    report "$name" "FAILED, its preparation failed"
    return 1
  fi
  echo "== $name"
  began=$SECONDS
  execute "$name" 2>&1 | tee --ignore-interrupts "$log"
  status=$?
  count "$log" $status
  if [ $status != 0 ]; then
    report "$name" "FAILED, $((SECONDS - began)) s; see $log"
    return 1
  fi
  report "$name" "ok, $((SECONDS - began)) s"
  [ "$level" != all ] || record_pass "$name" $((SECONDS - began))
}

run_level() {
  local again=no release=no shard=1/1 chosen=() name index=0
  while [ $# -gt 0 ]; do
    case $1 in
      --again) again=yes ;;
      --release) again=yes release=yes ;;
      --shard) shard=${2:-}; shift ;;
      -*) usage ;;
      *) [ "${levels[$1]:-}" = "$level" ] || { echo "no suite $1 at this level; there are: $(suites_of "$level" | xargs)" >&2; exit 2; }
         chosen+=("$1") ;;
    esac
    shift
  done
  if ! [[ $shard =~ ^([1-9][0-9]*)/([1-9][0-9]*)$ ]] || ((BASH_REMATCH[1] > BASH_REMATCH[2])); then usage; fi
  [ ${#chosen[@]} -gt 0 ] || mapfile -t chosen < <(suites_of "$level")
  mkdir -p target/test-logs
  hack/install-deps.sh || exit 1
  [ "$level" != all ] || start_recording
  for name in "${chosen[@]}"; do
    ((index++ % ${shard#*/} + 1 == ${shard%/*})) || continue
    if [ "$level" = all ] && [ $again = no ] && is_current "$name"; then
      report "$name" "not run, it has already passed on this code"
    else
      run "$name"
    fi
  done
  printf '\n'
  printf '%s\n' "${results[@]}"
  printf '\ntook %s s\n%s passed, %s failed, %s skipped\n' "$SECONDS" "$passed" "$failed" "$skipped"
  [ "$failed" = 0 ] && { [ $release = no ] || [ "$skipped" = 0 ]; }
}

trap 'exit 130' INT TERM
level=${1:-}
case $level in
  all | status) export LIFEBOAT_KUBERNETES=${LIFEBOAT_KUBERNETES:-$(hack/build-tools.sh --newest)} ;;
esac
case $level in
  quick | all) run_level "${@:2}" ;;
  status) print_status ;;
  check) exec hack/test/check.sh ;;
  *) usage ;;
esac
