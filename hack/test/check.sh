#!/usr/bin/env bash
# Fails if a test, a journey or a test script belongs to no suite of e2e/suites.txt.
set -euo pipefail
cd "$(dirname "$0")/../.."
. hack/test/suites.sh
. hack/test/commands.sh

# Not tests: other tests start them as child processes.
children='package(lifeboat-storage) & (binary(directory) | binary(quirks) | binary(s3))'
selected='none()' selected_ignored=$children

# The rows that select tests, run with commands that only collect their filters.
tests() { selected+=" | ($1)"; }
ignored() { selected_ignored+=" | ($1)"; }
e2e() { tests "$(modules_filter "$@")"; }
for name in "${suites[@]}"; do
  [[ ! ${commands[$name]} =~ ^(tests|ignored|e2e)\  ]] || eval "${commands[$name]}"
done

list() { hack/nextest.sh list --cargo-quiet --message-format oneline "$@"; }
orphans=$(
  set -e
  list --filterset "not ($selected)"
  list --run-ignored only --filterset "not ($selected_ignored)"
  for journey in hack/cluster/journeys/*.sh; do
    grep -qE "(^| )(journeys|hack/cluster.sh test) (.* )?$(basename "$journey" .sh)( |\$)" <(printf '%s\n' "${commands[@]}") || echo "$journey"
  done
  for script in hack/*-test.sh hack/cluster/*-test.sh; do
    [[ ${commands[*]} == *"$(basename "$script" .sh)"* ]] || echo "$script"
  done
)
if [ -n "$orphans" ]; then
  printf 'These belong to no suite. Add them to a row of e2e/suites.txt:\n%s\n' "$orphans" >&2
  exit 1
fi
echo "every test belongs to a suite"
