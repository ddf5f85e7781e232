# shellcheck shell=bash disable=SC2154 # the arrays come from suites.sh
# e2e/passed.txt: the commit on which each suite of `make test-all` last passed, for each version of Kubernetes that it uses.
record=e2e/passed.txt
tested_commit=

# is_same_code COMMIT: whether the working tree equals it, apart from the record itself.
is_same_code() {
  git diff --quiet "$1" -- . ":!$record" 2> /dev/null && [ -z "$(git ls-files --others --exclude-standard -- . ":!$record")" ]
}

kubernetes_of() { if [[ ${needs[$1]} =~ testbed|cluster ]]; then echo "$LIFEBOAT_KUBERNETES"; else echo -; fi; }

# last_pass SUITE: prints commit, date and seconds.
last_pass() { awk -v suite="$1" -v version="$(kubernetes_of "$1")" '$1 == suite && $2 "" == version {print $3, $4, $5}' "$record"; }

is_current() {
  local commit
  read -r commit _ < <(last_pass "$1") && is_same_code "$commit"
}

start_recording() {
  if is_same_code HEAD; then
    tested_commit=$(git rev-parse --short=12 HEAD)
  else
    echo "The working tree has uncommitted changes, so this run is not recorded in $record."
  fi
}

# record_pass SUITE SECONDS
record_pass() {
  [ -n "$tested_commit" ] && is_same_code "$tested_commit" || return 0
  local version rows
  version=$(kubernetes_of "$1")
  rows=$({
    awk -v suite="$1" -v version="$version" '!($1 == suite && $2 "" == version)' "$record"
    printf '%-20s %-5s %s %s %s\n' "$1" "$version" "$tested_commit" "$(date --utc +%F)" "$2"
  } | LC_ALL=C sort)
  echo "$rows" > "$record"
}

print_status() {
  local name commit day seconds state outdated=0 format='%-20s %-10s %-12s %-10s %7s  %s\n'
  # shellcheck disable=SC2059 # the same columns for the head and the rows
  row() { printf "$format" "$@"; }
  row SUITE KUBERNETES COMMIT DATE SECONDS STATE
  for name in $(suites_of all); do
    if ! read -r commit day seconds < <(last_pass "$name"); then
      state="never passed"
    elif is_same_code "$commit"; then
      state=current
    else
      state="outdated, $(git rev-list --count "$commit..HEAD" 2> /dev/null || echo '?') commits ago"
    fi
    [ "$state" = current ] || outdated=$((outdated + 1))
    row "$name" "$(kubernetes_of "$name")" "${commit:--}" "${day:--}" "${seconds:--}" "$state"
  done
  [ $outdated = 0 ]
}
