#!/usr/bin/env bash
# Builds the real components that tests run against, from the Go modules pinned in e2e/testbed/tools.
#
#   hack/build-tools.sh [--quick] [MODULE…]     default: all of them
#
# Each module's binaries go to target/testbed/store/<module>-<hash of go.mod and go.sum>/ and are built once;
# links in target/testbed/bin point at the current ones. The binaries of an etcd line are also found as
# target/testbed/bin/<line>/etcd, so that several lines stand side by side. Runs may overlap: a lock per module.
# Where micromamba is installed, Helm of the pinned version comes ready-made from conda-forge. With --quick so does Kubernetes, unless it
# is built already: that saves twenty minutes of a processor, and gives an older version than the pinned one.
#
# LIFEBOAT_GCFLAGS    flags of Go's compiler; only with a LIFEBOAT_TESTBED of their own
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)
tools=$root/e2e/testbed/tools
out=${LIFEBOAT_TESTBED:-$root/target/testbed}
mkdir -p "$out/store" "$out/bin"
quick=no
if [ "${1:-}" = --quick ]; then quick=yes; shift; fi
# The newest of conda-forge.
ready_made_kubernetes=1.34.3

kube_stamp() {
  local v=v1.35.4 p
  for p in k8s.io/component-base/version k8s.io/client-go/pkg/version; do
    printf -- '-X %s.gitVersion=%s -X %s.gitMajor=1 -X %s.gitMinor=35 -X %s.gitTreeState=clean ' "$p" "$v" "$p" "$p" "$p"
  done
}

# fetch MODULE DIRECTORY: its tools, ready-made. Fails where they are not to be had.
fetch() {
  local packages programs work=$2/.conda fetched=0
  command -v micromamba > /dev/null || return 1
  case $1 in
    helm)
      packages=("kubernetes-helm==$(sed -n 's|^[[:space:]]*helm.sh/helm/v4 v\([^ ]*\).*|\1|p' "$tools/helm/go.mod")")
      programs=(helm) ;;
    kubernetes)
      packages=(kubernetes-{server,node,client}"==$ready_made_kubernetes")
      programs=(kube-apiserver kube-controller-manager kube-scheduler kubeadm kubectl kubelet) ;;
  esac
  # Not as they are unpacked: Lifeboat opens backups with no program that others than root may change.
  "$root/hack/conda-forge.sh" "$work" --no-deps "${packages[@]}" && install -m 0755 -t "$2" "${programs[@]/#/$work/bin/}" || fetched=1
  rm -rf "$work"
  return $fetched
}

# compile MODULE DIRECTORY: all of its tools at once. A linker keeps one processor busy, and the others go on with what is left.
compile() {
  local ldflags="-s -w"
  echo "building $1 (once; kept in ${out#"$root"/})" >&2
  [ "$1" != kubernetes ] || ldflags="$ldflags $(kube_stamp)"
  # A quarter of the compiler's time would go into collecting its garbage, and into debug information that the linker drops.
  (cd "$tools/$1" && CGO_ENABLED=0 GOFLAGS=-mod=readonly GOGC=400 GOMEMLIMIT=3GiB go build -trimpath -buildvcs=false \
    -gcflags "all=-dwarf=false ${LIFEBOAT_GCFLAGS:-}" -ldflags "$ldflags" -o "$2/" tool) || return
  # Go names etcd after its package, server/v3.
  [ ! -e "$2/server" ] || mv "$2/server" "$2/etcd"
}

# store HOW MODULE DESTINATION: has `fetch` or `compile` fill a directory of the store, unless that was done before.
store() {
  local tmp
  [ ! -e "$3/.complete" ] || return 0
  tmp=$(mktemp -d "$out/store/.$2.XXXXXX")
  "$1" "$2" "$tmp" || { rm -rf "$tmp"; return 1; }
  touch "$tmp/.complete" && rm -rf "$3" && mv "$tmp" "$3"
}

# build_one MODULE: puts every tool of the module's go.mod into the store, unless it is there already.
build_one() {
  local module=$1 dir=$tools/$1 key dest older=$out/store/kubernetes-$ready_made_kubernetes
  key=$(cat "$dir/go.mod" "$dir/go.sum" "$0" | sha256sum | cut -c1-16)
  dest=$out/store/$module-$key
  exec 9>"$out/store/.$module.lock"
  flock 9
  if [ "$module" = kubernetes ] && [ $quick = yes ] && [ ! -e "$dest/.complete" ] && store fetch kubernetes "$older"; then
    echo "Kubernetes $ready_made_kubernetes from conda-forge; \`make tools\` builds the pinned version" >&2
    dest=$older
  elif [ "$module" != helm ] || ! store fetch helm "$dest"; then
    store compile "$module" "$dest"
  fi
  exec 9>&-
  local f target
  case $module in etcd-*) mkdir -p "$out/bin/${module#etcd-}"; target=$out/bin/${module#etcd-} ;; *) target=$out/bin ;; esac
  for f in "$dest"/*; do ln -sfn "$f" "$target/$(basename "$f")"; done
  # The line that kubeadm 1.35 ships is the default for people who look into bin/.
  if [ "$module" = etcd-3.6 ]; then for f in "$dest"/*; do ln -sfn "$f" "$out/bin/$(basename "$f")"; done; fi
}

[ $# -gt 0 ] || set -- versitygw etcd-3.6 kubernetes helm etcd-3.5 etcd-3.7
for m in "$@"; do
  [ -f "$tools/$m/go.mod" ] || { echo "no such module: $m (have: $(ls "$tools" | tr '\n' ' '))" >&2; exit 2; }
  build_one "$m"
done
