#!/usr/bin/env bash
# Runs the static binaries in a Debian 13 root, whose glibc is not the one that they were linked with, and whose /etc/nsswitch.conf names
# modules as other distributions do. A binary that loads one of those modules crashes (docs/adr/001-static-binaries.md).
#
# LIFEBOAT_BIN_DIR    static binaries; default: what `make dist` builds
set -euo pipefail
cd "$(dirname "$0")/.."
binaries=$(realpath "${LIFEBOAT_BIN_DIR:-target/$(uname -m)-unknown-linux-gnu/release}")
testbed=${LIFEBOAT_TESTBED:-$PWD/target/testbed}
base=$testbed/debian-13

die() { echo "static binary: $*" >&2; exit 1; }

if [ "${1:-}" != --isolated ]; then
  hack/install-deps.sh debootstrap
  if [ ! -e "$base/.complete" ]; then
    rm -rf "$base"
    debootstrap --variant=minbase --include=ca-certificates,dbus,dnsmasq-base,libnss-myhostname,libnss-resolve,libnss-systemd \
      trixie "$base" http://deb.debian.org/debian > "$base.log" 2>&1 || die "debootstrap failed: $(tail -3 "$base.log")"
    touch "$base/.complete"
  fi
  # The servers, the mounts and the network disappear with these namespaces.
  exec unshare --net --mount --pid --fork --kill-child hack/static-binary-test.sh --isolated
fi

ip link set lo up
work=$testbed/debian-13-work root=$testbed/debian-13-work/root
mkdir -p "$work"
mount -t tmpfs work "$work"
mkdir -p "$work"/{upper,overlay,root,s3/backups}
cp --recursive e2e/tests/data/releases/20bbcf83/plain/. "$work/s3/backups"
mount -t overlay debian -o "lowerdir=$base,upperdir=$work/upper,workdir=$work/overlay" "$root"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
mount --bind "$binaries" "$root/usr/local/bin"
within() { env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin /usr/sbin/chroot "$root" "$@"; }

# An S3 server whose CA is only in the root's trust store.
certificate=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1)
"${certificate[@]}" -subj /CN=ca -keyout "$work/ca.key" -out "$root/usr/local/share/ca-certificates/store.crt" 2> /dev/null
"${certificate[@]}" -subj /CN=store -keyout "$work/store.key" -out "$work/store.crt" -CAkey "$work/ca.key" \
  -CA "$root/usr/local/share/ca-certificates/store.crt" -addext basicConstraints=CA:FALSE \
  -addext subjectAltName=DNS:in-hosts.test,DNS:store.corp.test,DNS:store 2> /dev/null
within update-ca-certificates > /dev/null 2>&1
ROOT_ACCESS_KEY=user ROOT_SECRET_KEY=password "$testbed/bin/versitygw" --port 127.0.0.1:7070 --quiet \
  --cert "$work/store.crt" --key "$work/store.key" posix "$work/s3" > "$work/s3.log" 2>&1 &
printf 'AWS_ACCESS_KEY_ID=user\nAWS_SECRET_ACCESS_KEY=password\n' > "$root/keys"

# DNS as systemd-resolved provides it: a stub on 127.0.0.53, and /etc/resolv.conf as a link into /run.
within dnsmasq --no-resolv --no-hosts --bind-interfaces --listen-address=127.0.0.53 --local=/#/ --host-record=store.corp.test,127.0.0.1
mkdir -p "$root/run/systemd/resolve"
printf 'nameserver 127.0.0.53\noptions edns0 trust-ad\nsearch corp.test\n' > "$root/run/systemd/resolve/stub-resolv.conf"
ln -sf ../run/systemd/resolve/stub-resolv.conf "$root/etc/resolv.conf"
printf '127.0.0.1 localhost in-hosts.test\n' > "$root/etc/hosts"
curl --silent --insecure --retry 60 --retry-delay 1 --retry-connrefused --output /dev/null https://127.0.0.1:7070 || die "no S3 server: $(cat "$work/s3.log")"

# expect CODE WHAT COMMAND…
expect() {
  local status=0
  within "${@:3}" > "$work/output" 2>&1 || status=$?
  [ $status = "$1" ] || die "$2: exit code $status instead of $1: $(cat "$work/output")"
}

# list_backups CODE HOST
list_backups() {
  cat > "$root/location.yaml" << YAML
apiVersion: etcd.lifeboat.dev/v1alpha1
kind: EtcdBackupLocation
metadata: {name: store}
spec:
  s3: {bucket: backups, region: us-east-1, endpoint: "https://$2:7070", forcePathStyle: true, credentialsFile: /keys}
YAML
  expect "$1" "$2 with hosts: $sources" lifeboat backup list --location /location.yaml
}

for binary in lifeboat lifeboat-operator kubectl-lifeboat; do
  [[ $(ldd "$binaries/$binary" 2>&1 || true) != *.so* ]] || die "$binary is not static"
done
cat > "$root/kubeconfig" << 'YAML'
current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: "https://unknown.corp.test:6443"}}]
users: [{name: u, user: {token: t}}]
YAML
# Without an entry in the file, the lookup of the home directory reaches the module.
sed -i '/^root:/d' "$root/etc/passwd"
for sources in 'files dns' 'files myhostname dns' 'files dns myhostname' 'files resolve [!UNAVAIL=return] dns' \
  'myhostname resolve [!UNAVAIL=return] files'; do
  printf 'passwd: files systemd\ngroup: files [SUCCESS=merge] systemd\nhosts: %s\n' "$sources" > "$root/etc/nsswitch.conf"
  for name in in-hosts.test store.corp.test store; do list_backups 0 "$name"; done
  list_backups 1 unknown.corp.test
  expect 1 "the plugin with hosts: $sources" kubectl-lifeboat status --kubeconfig /kubeconfig
  expect 1 "the plugin without HOME" kubectl-lifeboat status
done
echo "static binary: /etc/hosts, DNS, search domains, user lookups and the CA store work on Debian 13"
