#!/usr/bin/env bash
# Builds the real components that tests run against, from the Go modules pinned in e2e/testbed/tools.
#
#   hack/build-tools.sh [MODULE…]     default: all that tests need
#   hack/build-tools.sh --newest      prints the newest minor version of Kubernetes that is pinned
#
# Each module's binaries go to target/testbed/store/<module>-<hash of go.mod and go.sum>/ and are built once;
# links in target/testbed/bin point at the current ones. The binaries of an etcd line are also found as
# target/testbed/bin/<line>/etcd, so that several lines stand side by side. Runs may overlap: a lock per module.
# Where micromamba is installed, Helm of the pinned version comes ready-made from conda-forge.
#
# LIFEBOAT_KUBERNETES    the version that the module `kubernetes` stands for: 1.32 or 1.34.3 from conda-forge, or one that is
#                        compiled, which takes twenty minutes of a processor. Default: 1.34.3, or 1.34 without micromamba
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)
tools=$root/e2e/testbed/tools
out=${LIFEBOAT_TESTBED:-$root/target/testbed}
mkdir -p "$out/store" "$out/bin"
# The newest patch releases that conda-forge has of these versions.
declare -A ready_made=([kubernetes-1.32]=1.32.3 [kubernetes-1.34.3]=1.34.3)
if command -v micromamba > /dev/null; then kubernetes=1.34.3; else kubernetes=1.34; fi
kubernetes=kubernetes-${LIFEBOAT_KUBERNETES:-$kubernetes}

# kube_stamp MODULE: the linker flags that give Kubernetes its version.
kube_stamp() {
  local v p
  v=$(sed -n 's|^[[:space:]]*k8s.io/kubernetes \(v[^ ]*\).*|\1|p' "$tools/$1/go.mod")
  for p in k8s.io/component-base/version k8s.io/client-go/pkg/version; do
    printf -- '-X %s.gitVersion=%s -X %s.gitMajor=1 -X %s.gitMinor=%s -X %s.gitTreeState=clean ' "$p" "$v" "$p" "$p" "${1##*.}" "$p"
  done
}

# fetch MODULE DIRECTORY: its tools, ready-made. Fails where they are not to be had.
fetch() {
  local packages programs work=$2/.conda status=0
  command -v micromamba > /dev/null || return 1
  case $1 in
    helm)
      packages=("kubernetes-helm==$(sed -n 's|^[[:space:]]*helm.sh/helm/v4 v\([^ ]*\).*|\1|p' "$tools/helm/go.mod")")
      programs=(helm) ;;
    kubernetes-*)
      packages=(kubernetes-{server,node,client}"==${ready_made[$1]}")
      programs=(kube-apiserver kube-controller-manager kube-scheduler kubeadm kubectl kubelet) ;;
  esac
  # Not as they are unpacked: Lifeboat opens backups with no program that others than root may change.
  "$root/hack/conda-forge.sh" "$work" --no-deps "${packages[@]}" && install -m 0755 -t "$2" "${programs[@]/#/$work/bin/}" || status=1
  rm -rf "$work"
  return $status
}

# compile MODULE DIRECTORY: all of its tools at once. A linker keeps one processor busy, and the others go on with what is left.
compile() {
  local ldflags="-s -w"
  echo "building $1 (once; kept in ${out#"$root"/})" >&2
  [[ $1 != kubernetes-* ]] || ldflags="$ldflags $(kube_stamp "$1")"
  # A quarter of the compiler's time would go into collecting its garbage, and into debug information that the linker drops.
  (cd "$tools/$1" && CGO_ENABLED=0 GOFLAGS=-mod=readonly GOGC=400 GOMEMLIMIT=3GiB go build -trimpath -buildvcs=false \
    -gcflags "all=-dwarf=false" -ldflags "$ldflags" -o "$2/" tool) || return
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
  local module=$1 dir=$tools/$1 dest
  exec 9>"$out/store/.$module.lock"
  flock 9
  if [ -n "${ready_made[$module]:-}" ]; then
    dest=$out/store/kubernetes-${ready_made[$module]}
    store fetch "$module" "$dest" ||
      { echo "$module comes from conda-forge, which needs micromamba; LIFEBOAT_KUBERNETES=1.34 compiles Kubernetes instead" >&2; exit 1; }
  else
    dest=$out/store/$module-$(cat "$dir/go.mod" "$dir/go.sum" "$0" | sha256sum | cut -c1-16)
    if [ "$module" != helm ] || ! store fetch helm "$dest"; then store compile "$module" "$dest"; fi
  fi
  exec 9>&-
  local f target
  case $module in etcd-*) mkdir -p "$out/bin/${module#etcd-}"; target=$out/bin/${module#etcd-} ;; *) target=$out/bin ;; esac
  for f in "$dest"/*; do ln -sfn "$f" "$target/$(basename "$f")"; done
  # The line that kubeadm 1.34 ships is the default for people who look into bin/.
  if [ "$module" = etcd-3.6 ]; then for f in "$dest"/*; do ln -sfn "$f" "$out/bin/$(basename "$f")"; done; fi
}

if [ "${1:-}" = --newest ]; then
  pinned=("$tools"/kubernetes-*)
  echo "${pinned[-1]##*-}"
  exit
fi
[ $# -gt 0 ] || set -- versitygw etcd-3.6 kubernetes helm etcd-3.5 etcd-3.7
for m in "$@"; do
  [ "$m" != kubernetes ] || m=$kubernetes
  [ -f "$tools/$m/go.mod" ] || [ -n "${ready_made[$m]:-}" ] || { echo "no such module: $m (have: $(ls "$tools" | tr '\n' ' ')${!ready_made[*]})" >&2; exit 2; }
  build_one "$m"
done
