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
def outcome: {AllNew: "all nodes are restored", AllOld: "all nodes keep their old data", Complete: "the member is repaired", Refused: "refused"}[.] // .;
# The labels of e2e/tests/e2e/restore_matrix in the terms of the manual.
def reworded: {
  "every answer of the store to writes is lost": "all of the store's responses to writes are lost",
  "cancelled while another master's executor is dead": "cancelled while another node's executor is dead",
  "a master never joins": "a node never joins",
  "the manifest is of another backup, signed by a stranger": "the manifest belongs to another backup, and is signed by an unknown key",
  "one master staged other data": "one node staged different data",
  "the store is away for all": "no node can reach the store",
  "the store is away for good, decided by hand": "the store is permanently lost; an administrator decides",
  "one master is cut off from all": "one node is cut off from the network",
  "the store is away for one master": "one node cannot reach the store",
  "a master has no room for the new data": "a node has no disk space for the restored data",
  "a step of one master always fails alike": "a step on one node always fails with the same error",
  "a master's etcd and API server meet at [::1]": "a node's API server connects to etcd at [::1]",
  "every master has a second etcd, for events": "every node has a second etcd, for events",
  "every mark": "every progress marker",
  "the order, then its slot; the command is repeated": "the restore request, then its slot; the command is repeated"
}[.] // .;
def names($when): map(select(.when == $when) | .name) | unique | join(", ");
def moments: map(sub(" on master-[0-9]+$"; "") | gsub(" \\{[^}]*\\}"; "")
    | capture("^(?<when>Before|After|Recorded)\\((?<name>.*)\\)$") // {when: "", name: .})
  | [{name: (map(select(.when == "" and .name != "-") | .name) | unique | join("; "))}, {prefix: "before ", name: names("Before")}, {prefix: "after ", name: names("After")},
     {prefix: "after the entry ", name: names("Recorded")}]
  | map(select(.name != "") | "\(.prefix // "")\(.name)") | join("; ");
[.rows[] | select(FILTER) | (.fault, .step) |= reworded] | sort_by(.journey) | reduce .[] as $row ([]; (map([.fault, .outcome, .asExpected]) | index([[$row.fault, $row.outcome, $row.asExpected]])) as $at
  | if $at then .[$at].steps += [$row.step] else . + [$row + {steps: [$row.step]}] end)
| .[] | "| \(.fault) | \(.steps | moments) | \(.outcome | outcome)\(if .asExpected then "" else " (**not as expected**)" end) |"
JQ

# part HEADING FILTER: the rows that the filter lets through as a table; without any, what the page has below that heading.
part() {
  local table
  table=$(jq --raw-output "${TABLE/FILTER/$2}" "$rows")
  printf '\n## %s\n\n| Fault | When | Outcome |\n|---|---|---|\n' "$1"
  if [ -n "$table" ]; then echo "$table"; else awk -v heading="## $1" '/^## /{here = $0 == heading} here && /^\|/ && ++line > 2' "$page"; fi
}

page() {
  {
    cat <<'TEXT'
# Verification

This page lists the faults that were injected into restores of three control-plane nodes, and the outcome of each. Every
row comes from a test run that checked the data on each node, regardless of what Lifeboat reported. The
[restore protocol](restore-protocol.md) explains the steps and journal entries.
TEXT
    part "In the process tier" '.journey | startswith("process/")'
    part "On kubeadm nodes" '.journey | startswith("process/") | not'
    cat <<'TEXT'

`make restore-matrix` produces the first table. It uses timeouts of 60 s: if the store remains unavailable, nodes that are
still allowed to roll back do so after that time. `make cluster-test` produces the rows of the second table.
[Testing](testing.md) describes both tiers.
TEXT
  } > "$page.new"
  mv "$page.new" "$page"
}

case ${1:-} in
  add) add "$2" ;;
  page) page ;;
  *) sed -n '/^#   hack/s/^# //p' "$0" >&2; exit 2 ;;
esac
