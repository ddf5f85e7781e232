# shellcheck shell=bash
# What journeys share; each reads this first.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$here/settings.sh"
schedule=every-two-minutes

k() { kubectl --namespace $namespace "$@"; }
measured() { printf '   %s: %s\n' "$1" "$2"; }
fail() {
  echo "   $*" >&2
  k get pods,etcdbs,etcdb,etcdr,etcdbl,etcdm --output wide >&2 || true
  exit 1
}

# eventually SECONDS WHAT COMMAND…: until the command succeeds. PAUSE: seconds between two tries.
eventually() {
  local deadline=$((SECONDS + $1)) what=$2
  shift 2
  until "$@" > /dev/null 2>&1; do
    ((SECONDS < deadline)) || fail "in vain waited for: $what"
    sleep "${PAUSE:-0.2}"
  done
}

# refused TEXT COMMAND…: the command fails, and prints this text, wherever its lines are wrapped.
refused() {
  local words=$1 said
  shift
  if said=$("$@" 2>&1); then fail "not refused: $*: $said"; fi
  [[ $(tr -s ' \n' ' ' <<< "$said") == *"$words"* ]] || fail "refused in other words than \"$words\": $said"
}

# run_parts BEFORE PART…: each of these functions after the command BEFORE, timed; ends with the totals.
run_parts() {
  local part part_began
  for part in "${@:2}"; do
    echo "== $part"
    part_began=$SECONDS
    "$1"
    "$part"
    echo "== $part: ok, $((SECONDS - part_began)) s"
  done
  echo "$(($# - 1)) passed, 0 failed"
}

# backup NAME: orders one by hand.
backup() {
  k create --filename - > /dev/null <<YAML
{"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackup", "metadata": {"name": "$1"}, "spec": {"locationRef": {"name": "store"}}}
YAML
}
status() { k get "$1" --output "jsonpath={.status$2}"; }
is() { [ "$(status "$1" "$2")" = "$3" ]; }
unique() { echo "$1-$(date +%s)"; }

# complete NAME SECONDS: waits for a backup.
complete() { eventually "$2" "backup $1 to be complete" is "etcdb/$1" .phase Complete; }

leading() { k get lease lifeboat-operator --output 'jsonpath={.spec.holderIdentity}' | sed 's/_.*//'; }
workload() { # workload NAME SECONDS: a pod on every master that sleeps so long
  kubectl --namespace default apply --filename - > /dev/null <<YAML
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: $1}
spec:
  selector: {matchLabels: {app: $1}}
  template:
    metadata: {labels: {app: $1}}
    spec:
      terminationGracePeriodSeconds: 1
      tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
      containers: [{name: sleep, image: "registry.example.org/lifeboat/workload:1", imagePullPolicy: Never, command: [sleep, "$2"]}]
YAML
}

# all_ready: nodes and agents, within two minutes.
all_ready() {
  are_ready() { kubectl wait --for=condition=Ready node --all --timeout=1s && k rollout status daemonset/lifeboat-agent --timeout=1s; }
  eventually 120 "all nodes and agents to be ready" are_ready
}

d() { kubectl --namespace default "$@"; }
running() { # running SECONDS: processes on all masters that sleep that long
  local machine
  for machine in "${machines[@]}"; do within "$machine" pgrep --full --exact "sleep $1" || true; done | wc -l
}

# watch_api: asks each API server for an object every 100 ms, until the journey's shell ends. One process each, on a connection that it keeps:
# what measures must not take the cores from what starts.
watch_api() {
  local machine who='jsonpath={.users[0].user.client-certificate-data} {.users[0].user.client-key-data}'
  watchers=()
  answers=$(mktemp)
  (umask 077 && kubectl config view --raw --output "$who" | tr ' ' '\n' | while read -r part || [ -n "$part" ]; do base64 --decode <<< "$part"; done > "$answers.pem")
  for machine in "${machines[@]}"; do
    stdbuf --output=L curl --silent --insecure --cert "$answers.pem" --max-time 1 --rate 10/s --output /dev/null --write-out '%{http_code}\n' \
      "https://$(address_of "$machine"):6443/api/v1/namespaces/default?[1-100000]" > >(
      while read -r code; do [ "$code" != 200 ] || echo "$EPOCHREALTIME $machine"; done >> "$answers"
    ) &
    watchers+=($!)
  done
  # shellcheck disable=SC2064 # as they are now
  trap "kill ${watchers[*]} 2> /dev/null || true; rm -f '$answers'*" EXIT
}

# outages: the longest silence of each API server in seconds, and last, from the first that fell silent to the last that answered again.
outages() {
  # One that is still away would not be counted.
  all_answer() {
    local machine
    for machine in "${machines[@]}"; do
      grep " $machine\$" "$answers" | tail -n 1 | awk -v now="$EPOCHREALTIME" '{exit now - $1 > 1}' || return 1
    done
  }
  eventually 120 "every API server to answer" all_answer
  sort -n "$answers" | awk '
    $2 in last && $1 - last[$2] > long[$2] {long[$2] = $1 - last[$2]; from[$2] = last[$2]; to[$2] = $1}
    {last[$2] = $1}
    END {
      for (who in long) {
        printf "%s %.1f\n", who, long[who]
        if (!first || from[who] < first) first = from[who]
        if (to[who] > latest) latest = to[who]
      }
      printf "outage %.1f\n", latest - first
    }' | sort
}
outage_of() { sed -n 's/^outage //p' <<< "$1"; }
