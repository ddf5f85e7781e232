#!/usr/bin/env bash
# The tests against the real components, two programs beside each other: a bed waits most of the time. Prints each program's
# output whole when it ends, so that nothing is mixed; `hack/test.sh` adds the totals up.
#
#   hack/process-tier.sh [PROGRAM…]     all of e2e/tests and of the testbed but cases_*, which `make cases` runs; or some of e2e/tests
#
# LIFEBOAT_LEFT_OUT    programs that are not run; each is named in the output
set -uo pipefail
cd "$(dirname "$0")/.."
export LIFEBOAT_BIN_DIR=${LIFEBOAT_BIN_DIR:-$PWD/target/$(uname -m)-unknown-linux-gnu/release}
lanes=${LIFEBOAT_LANES:-2}
logs=$(mktemp -d)
trap 'rm -rf "$logs"' EXIT

# Built once, before anything runs beside it, and with everything else: cargo chooses the features of dependencies by what is built
# together, and would compile them anew for e2e alone. target/debug/lifeboat is among it: faults, masters_killed, masters_apart and
# restore_matrix run a build that can be told to kill itself; what ships cannot.
cargo build --workspace --all-targets --locked || exit 1
# A line for each program: PACKAGE/TARGET and where cargo put it.
built=$(cargo test --workspace --locked --no-run --message-format=json-render-diagnostics |
  sed -n 's|.*"package_id":"[^"]*#\([^"@]*\)@.*"target":{[^}]*"name":"\([^"]*\)".*"executable":"\([^"]*\)".*|\1/\2 \3|p') || exit 1

# program PACKAGE/TARGET: the program of a test.
program() { sed -n "s|^$1 ||p" <<< "$built"; }

# tests DIRECTORY PROGRAM ARGUMENTS…: runs it as cargo does, in the directory of its package.
tests() { (cd "$1" && shift && "$@"); }
export -f program tests
export built

programs=("$@")
if [ ${#programs[@]} -eq 0 ]; then
  # The longest first, so that the lanes end together.
  programs=(faults situations retention restore_by_object sick_etcd masters_killed ownership scheduled_backup masters_kublr catalog sick_store
    masters_coordinated slow_store restore_member restore_matrix restore_of_another masters_reinitialize masters_restore encrypted_backup
    masters_by_hand recover_namespace masters_apart)
  for file in e2e/tests/*.rs; do
    name=$(basename "$file" .rs)
    [[ $name == cases_* || " ${programs[*]} " == *" $name "* ]] || programs+=("$name")
  done
  # The testbed's own tests look at what beds leave behind, and so run alone.
  for testbed in $(program lifeboat-testbed/lifeboat_testbed) $(program lifeboat-testbed/process_tier); do
    tests e2e/testbed "$testbed" --test-threads=1 || touch "$logs/failed"
  done
  tests e2e "$(program lifeboat-e2e/lifeboat_e2e)" || touch "$logs/failed"
fi

run() {
  local name=$1 began=$SECONDS
  tests e2e "$(program "lifeboat-e2e/$name")" --test-threads=1 > "$logs/$name" 2>&1 || touch "$logs/failed"
  flock "$logs" cat "$logs/$name"
  echo "== $name: $((SECONDS - began)) s"
}
export -f run
export logs
for name in ${LIFEBOAT_LEFT_OUT:-}; do
  echo "== $name: left out, \`make e2e\` runs it"
  for index in "${!programs[@]}"; do [ "${programs[index]}" != "$name" ] || unset 'programs[index]'; done
done
printf '%s\n' "${programs[@]}" | xargs -P "$lanes" -I{} bash -c 'run {}'
[ ! -e "$logs/failed" ]
