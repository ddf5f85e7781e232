#!/usr/bin/env bash
# What went wrong in restores and how each ended: target/verification.json, and the page made of it.
#
#   hack/verification.sh add JOURNEY   rows of one journey, JSON lines on standard input, in the place of those it had
#   hack/verification.sh page          writes docs/verification.md; a part of which there are no rows here stays as it is
#
# Journeys of the process tier are called process/GROUP. Write the page only after all of them ran: it lists no other rows.
set -euo pipefail
cd "$(dirname "$0")/.."
rows=target/verification.json
page=docs/verification.md

# Tests add their rows in parallel.
mkdir -p target
exec 9> "$rows.lock"
flock 9
[ -s "$rows" ] || echo '{"rows": []}' > "$rows"

add() {
  jq --arg journey "$1" --slurpfile new /dev/stdin \
    '.rows |= map(select(.journey != $journey)) + ($new | map({journey: $journey} + .))' "$rows" > "$rows.new"
  mv "$rows.new" "$rows"
}

# Rows of the same fault and outcome as one: when it happened, and how all ended.
read -r -d '' TABLE << 'JQ' || true
def outcome: {AllNew: "all are restored", AllOld: "all have their old data", Complete: "the member is back", Refused: "refused"}[.] // .;
def names($when): map(select(.when == $when) | .name) | unique | join(", ");
def moments: map(sub(" on master-[0-9]+$"; "") | gsub(" \\{[^}]*\\}"; "")
    | capture("^(?<when>Before|After|Recorded)\\((?<name>.*)\\)$") // {when: "", name: .})
  | [{name: (map(select(.when == "" and .name != "-") | .name) | unique | join("; "))}, {prefix: "before ", name: names("Before")}, {prefix: "after ", name: names("After")},
     {prefix: "after the entry ", name: names("Recorded")}]
  | map(select(.name != "") | "\(.prefix // "")\(.name)") | join("; ");
[.rows[] | select(FILTER)] | sort_by(.journey) | reduce .[] as $row ([]; (map([.fault, .outcome, .asExpected]) | index([[$row.fault, $row.outcome, $row.asExpected]])) as $at
  | if $at then .[$at].steps += [$row.step] else . + [$row + {steps: [$row.step]}] end)
| .[] | "| \(.fault) | \(.steps | moments) | \(.outcome | outcome)\(if .asExpected then "" else " (**not as expected**)" end) |"
JQ

# part HEADING FILTER: the rows that the filter lets through as a table; without any, what the page has below that heading.
part() {
  local table
  table=$(jq --raw-output "${TABLE/FILTER/$2}" "$rows")
  printf '\n## %s\n\n| what goes wrong | when | outcome |\n|---|---|---|\n' "$1"
  if [ -n "$table" ]; then echo "$table"; else awk -v heading="## $1" '/^## /{here = $0 == heading} here && /^\|/ && ++line > 2' "$page"; fi
}

page() {
  {
    cat <<'TEXT'
# Verification

What went wrong in restores of three masters, and how they ended. Every row was seen. The data of each master was checked,
whatever Lifeboat reported. Steps and journal entries are those of the [restore protocol](restore-protocol.md).
TEXT
    part "On processes" '.journey | startswith("process/")'
    part "On masters of kubeadm" '.journey | startswith("process/") | not'
    cat <<'TEXT'

`make restore-matrix` writes the first table, with deadlines of 60 s: where the store stays away, masters that may go back do so
after that time. `make cluster-test` writes the second. [Both are described here](testing.md).
TEXT
  } > "$page.new"
  mv "$page.new" "$page"
}

case ${1:-} in
  add) add "$2" ;;
  page) page ;;
  *) sed -n '/^#   hack/s/^# //p' "$0" >&2; exit 2 ;;
esac
