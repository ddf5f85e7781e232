# shellcheck shell=bash disable=SC2034 # read by rebuild-test.sh and journeys/rebuild.sh
# What rebuild-test.sh and the journey `rebuild` share; read after journey.sh.
program=${LIFEBOAT_BIN_DIR:-$root/target/$(uname -m)-unknown-linux-gnu/release}/lifeboat
# What ships cannot be told to kill itself.
killable=$root/target/debug/lifeboat
# What people keep outside of the cluster.
kit=$store/kit
worker=worker-9
# These machines have cgroup v1.
unverified="--ignore-preflight-errors SystemVerification"
rebuild="./lifeboat rebuild $unverified"
from_store="--location store.yaml --identity second.key"
wipe="kubeadm reset --skip-phases remove-etcd-member && rm -rf /var/lib/etcd/member"
from_files="--pki pki --encryption-provider-config api/encryption.yaml"

# at MACHINE LINE: as root types it there. What it prints is kept, to be searched for keys.
at() { within "$1" sh -c "cd /root && $2" | tee --append "$store/printed"; }
bring() { tar --create --directory "$kit" "${@:2}" | within "$1" tar --extract --directory /root; }
# printed WORD TEXT: the command with this word among those that Lifeboat printed.
printed() { grep -E '^  [./a-z]' <<< "$2" | grep -F -- "$1"; }

new_machine() {
  LIFEBOAT_BARE=yes "$here/../cluster.sh" boot "$1"
  within "$1" install /dev/stdin /root/lifeboat < "$program"
  bring "$1" store.yaml second.key kit.txt
}
# Without any route to the API's Service, pods on the host's network would fail before the address is translated.
remove_default_route() { within "$1" sh -c "ip route delete default && ip route add $service_address/32 dev eth0"; }
lose() {
  local machine
  for machine in "$@"; do "$here/machine.sh" stop "$machine" && rm -rf "${disks:?}/$machine"; done
}

# killed_throughout MACHINE LINE: kills it within each step, and again when the step is done but not in the journal. Prints the last run.
killed_throughout() {
  local step=1 said
  at "$1" "printf '%s\n' WriteFiles IssueCertificates RemoveOldNodes StartKubelet RestoreData TakeLocation StartEtcd StartControlPlane \
    JoinOwners MoveEndpoint RegisterNode TakeOtherLocations > crash"
  while ((step < 20)); do
    said=$(at "$1" "LIFEBOAT_CRASH_FILE=crash $2; echo ended with \$?" 2>&1 | while IFS= read -r line; do
      echo "$line"
      [[ $line != "[$step/"* ]] || { sleep 0.3; within "$1" pkill -KILL --full '^./lifeboat rebuild' || true; }
    done)
    case $said in
      *"ended with 0") ((step > 7)) || fail "$1 was killed in $((step - 1)) steps only"; echo "$said"; return ;;
      *"[$step/"*"ended with 137") step=$((step + 1)) ;;
      *"ended with 137") ;;
      *) fail "$1 does not go on: $said" ;;
    esac
  done
}

is_rebuildable() { is "etcdbs/$schedule" ".conditions[?(@.type=='Rebuildable')].reason" "$1"; }
back_up_now() { # back_up_now REASON: and sees that the schedule says this of it
  k annotate --overwrite "etcdbs/$schedule" "etcd.lifeboat.dev/run-now=$(date -u +%Y-%m-%dT%H:%M:%SZ)" > /dev/null
  PAUSE=1 eventually 150 "the condition Rebuildable to say $1" is_rebuildable "$1"
}
newest_manifest() { find "$store/data" -name manifest.json -printf '%T@ %p\n' | sort -n | tail -n 1 | cut -d' ' -f2; }
taken_over() { jq --compact-output ".payload.takenOver${2:-}" "$store/data/$1"/*/owner.json; } # taken_over BUCKET [FIELD]
# unpacked MANIFEST FILE: by stock tools, as the reference says it.
unpacked() { jq -r .payload.controlPlane.data "$1" | base64 -d | age -d -i "$kit/first.key" | zstd -d | tar -x --to-stdout "$2"; }

# is_back MASTER…: these are the masters, and everybody of before is let in.
is_back() {
  local server renewed
  server=https://$(address_of "$1"):6443
  kubectl config set-cluster kubernetes --server "$server" > /dev/null
  [ "$(d get secret payment --output 'jsonpath={.data.key}' | base64 --decode)" = hush ] || fail "the Secret cannot be read"
  curl --silent --fail --cacert "$kit/pki/ca.crt" --header "Authorization: Bearer $(cat "$kit/token")" "$server/apis" > /dev/null ||
    fail "a token of before is refused"
  [ "$(kubectl get nodes --selector node-role.kubernetes.io/control-plane,ingress=yes --output 'jsonpath={.items[*].metadata.name}')" = "$*" ] ||
    fail "other masters than $*: $(kubectl get nodes --show-labels)"
  [[ $(kubectl get node "${*: -1}" --output 'jsonpath={.spec.taints}') == *control-plane* ]] || fail "a master lacks its taint"
  [ "$(at "$1" "cd /etc/kubernetes/pki/etcd && curl --silent --http1.1 --cacert ca.crt --cert peer.crt --key peer.key https://$(address_of "$1"):2380/members" |
    jq --raw-output 'map(select(.isLearner | not).name) | sort | join(" ")')" = "$*" ] || fail "other voters than $*"
  kubectl auth can-i get nodes --subresource proxy --as kube-apiserver-kubelet-client --quiet 2> /dev/null || fail "the API server may not reach kubelets"
  within "$1" grep -q kubelet-client-current.pem /etc/kubernetes/kubelet.conf || fail "the kubelet's certificate would not be renewed"
  lease() { kubectl --namespace kube-node-lease get lease $worker --output 'jsonpath={.spec.renewTime}'; }
  renewed=$(lease)
  is_renewed() { [ "$(lease)" != "$renewed" ]; }
  PAUSE=1 eventually 90 "the worker's kubelet to be let in" is_renewed
  [ "$(within $worker pgrep --full --exact "sleep 77777")" = "$(cat "$kit/pid")" ] || fail "the worker's pod did not run through"
}

# The schedule goes on, with nobody's help.
backs_up() {
  local began=$SECONDS
  has_backed_up() { [ "$(newest_manifest)" -nt "$store/printed" ] && is_rebuildable Succeeded; }
  PAUSE=2 eventually 420 "the next backup" has_backed_up
  [[ $(status "etcdbs/$schedule" .missedRuns.message) != *"is still running"* ]] || fail "a run waited for a master that is gone"
  measured "the next backup" "after $((SECONDS - began)) s"
}

# shows_no_key MASTER: not in the location, a log or an object, nor in a file that others than root read.
shows_no_key() {
  local key
  for key in "$kit"/pki/{ca,sa,front-proxy-ca,etcd/ca}.key; do sed -n 5p "$key"; base64 "$key" | sed -n 5p; done > "$kit/pieces"
  grep -oP 'secret: "\K[^"]+' "$kit/api/encryption.yaml" >> "$kit/pieces"
  [[ $(within "$1" grep -rlFf - /etc < "$kit/pieces") == *ca.key* ]] || fail "the search finds no key where one is"
  ! grep -rlFf "$kit/pieces" "$store"/{data,printed,log} "$disks/$1"/{etcd,lifeboat,upper/var/log} || fail "a key is in the clear"
  kubectl get secrets --all-namespaces --output yaml > "$kit/secrets"
  ! grep -qFf "$kit/pieces" "$kit/secrets" || fail "a key is in a Secret"
  [ -z "$(within "$1" setpriv --reuid 65534 --regid 65534 --clear-groups grep -rlsFf - /etc /var/lib /var/log /opt /tmp < "$kit/pieces")" ] ||
    fail "others than root read a key"
}

# The binary of release 0.1.0, which knows nothing of control-plane files, and the location as it reads it.
build_release() {
  "$root/hack/released.sh"
  cp "$root/target/released/49af19c/bin/lifeboat" "$kit/released"
  cp "$store/ca.crt" "$kit/ca.pem"
  printf 'AWS_ACCESS_KEY_ID=cluster\nAWS_SECRET_ACCESS_KEY=cluster-tier\n' > "$kit/keys"
  k get etcdbl/store --output json |
    jq '{apiVersion, kind, metadata: {name: "store"}, spec} | .spec.s3 += {credentialsFile: "keys", caBundleFile: "ca.pem"}' > "$kit/released.yaml"
}
