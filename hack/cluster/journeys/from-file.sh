#!/usr/bin/env bash
# `lifeboat doctor` diagnoses a stopped kubelet and a moved etcd manifest, and the commands that it prints fix both. Then all nodes are
# restored from a snapshot file, by one command per node.
. "$(dirname "$0")/../restoring.sh"
# shellcheck disable=SC2119 # needs no Helm flags
able
file=/root/from-file.db

# enter MACHINE LINE: runs a command line as it was printed.
enter() { within "$1" sh -c "PATH=\$PATH:/opt/lifeboat/bin; $2" < /dev/null; }

# expect_diagnosis MACHINE NAME SECONDS: waits for this diagnosis and its exit code, and leaves the JSON in $report.
expect_diagnosis() {
  local deadline=$((SECONDS + $3)) code expected=1
  [ "$2" != Healthy ] || expected=0
  while true; do
    code=0
    report=$(enter "$1" "lifeboat doctor -o json") || code=$?
    [ "$(jq --raw-output .diagnosis <<< "$report") $code" != "$2 $expected" ] || return 0
    ((SECONDS < deadline)) || fail "the diagnosis on $1 is not $2 (exit code $code): $report"
    sleep 2
  done
}
expect_all_healthy() {
  local machine
  for machine in "${machines[@]}"; do expect_diagnosis "$machine" Healthy 240; done
}

# fix_as_advised MACHINE NAME: runs the first command of this diagnosis. Later ones are only for the case that it fails.
fix_as_advised() {
  local command began
  has_no_etcd() { ! within "$1" pgrep --exact etcd; }
  eventually 90 "etcd on $1 to exit" has_no_etcd "$1"
  expect_diagnosis "$1" "$2" 30
  command=$(jq --exit-status --raw-output '.commands[0]' <<< "$report") || fail "the doctor prints no command: $report"
  began=$SECONDS
  enter "$1" "$command" || fail "the doctor's command fails: $command"
  expect_all_healthy
  measured "$2" "healthy $((SECONDS - began)) s after \`$command\`"
}

expect_all_healthy
original=$(manifests)
within master-1 sh -c 'systemctl stop kubelet && pkill -KILL --exact etcd'
fix_as_advised master-1 KubeletStopped
within master-2 mv /etc/kubernetes/manifests/etcd.yaml /root/
fix_as_advised master-2 ManifestMoved
[ "$(manifests)" = "$original" ] || fail "the manifests have changed: $(diff <(echo "$original") <(manifests))"
all_ready

past "$(unique file)"
each rm -f $file > /dev/null
said=$(enter master-0 "lifeboat etcd backup --file $file" 2>&1) || fail "no snapshot: $said"
for machine in master-1 master-2; do within master-0 cat $file | within "$machine" sh -c "cat > $file"; done
present
expect_all_healthy

approved=$SECONDS
said=$(enter master-0 "lifeboat restore create --file $file --yes" 2>&1) || fail "the restore does not start: $said"
join=$(grep -E '^  lifeboat restore join ' <<< "$said") || fail "no join command is printed: $said"
expect_diagnosis master-0 RestoreInProgress 0
for machine in master-1 master-2; do
  said=$(enter "$machine" "$join" 2>&1) || fail "$machine does not join: $said"
done
PAUSE=1 eventually 240 "the API to respond" kubectl get --raw /readyz --request-timeout=3s
seconds=$((SECONDS - approved))
since=$(date -u +%Y-%m-%dT%H:%M:%SZ)
measured "the API responds" "$seconds s after the first command"
expect_all_healthy
sees_past

has_scheduled_backup() {
  k get etcdb --selector "etcd.lifeboat.dev/schedule=$schedule" --field-selector status.phase=Complete --output json |
    jq --exit-status --arg since "$since" 'any(.items[]; .metadata.creationTimestamp > $since)'
}
PAUSE=2 eventually 300 "a scheduled backup after the restore" has_scheduled_backup
deadline=$((SECONDS + 180))
until said=$(enter master-0 "lifeboat restore check" 2>&1); do
  ((SECONDS < deadline)) || fail "the checks after the restore do not pass: $said"
  sleep 5
done
each rm $file > /dev/null
row "all nodes are restored from a file, by one command per node" "-" AllNew "$seconds"
