#!/usr/bin/env bash
# Runs the arm64 files of a release under qemu: every program starts, and operator and agents of the images make an
# encrypted backup of a real control plane, which this machine's stock tools read. Called by `make arm64-test`.
#
#   hack/arm64-test.sh [COMMAND…]    another test, which finds the programs in LIFEBOAT_BIN_DIR
set -euo pipefail
cd "$(dirname "$0")/.."
suffix=_$(hack/project.sh version)_linux_arm64.tar.gz
work=$(mktemp -d "$PWD/target/arm64.XXXXXX")
trap 'rm -rf "$work"' EXIT
hack/install-deps.sh qemu-user

mkdir "$work/root" "$work/image" "$work/bin"
for name in lifeboat-operator lifeboat-agent; do
  tar --extract --file "target/dist/$name-image$suffix" --directory "$work/image"
  for layer in $(jq -r '.[0].Layers[]' "$work/image/manifest.json"); do
    tar --extract --file "$work/image/$layer" --directory "$work/root"
  done
done
tar --extract --file "target/dist/kubectl-lifeboat$suffix" --directory "$work/root/usr/local/bin" kubectl-lifeboat

for tools in "$work"/root/usr/local/lib/lifeboat/tools/*; do
  qemu-aarch64 "$tools/etcd" --version | sed -n 1p
  qemu-aarch64 "$tools/etcdutl" version | sed -n 1p
done
for program in lifeboat lifeboat-operator kubectl-lifeboat; do
  # qemu is given no libraries, so only a static program runs.
  printf '#!/bin/bash\nexec qemu-aarch64 %q "$@"\n' "$work/root/usr/local/bin/$program" > "$work/bin/$program"
  chmod +x "$work/bin/$program"
  "$work/bin/$program" --version
done
[ $# -gt 0 ] || set -- hack/scenario.sh encrypted_backup::
LIFEBOAT_BIN_DIR=$work/bin "$@"
