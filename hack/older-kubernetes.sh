#!/usr/bin/env bash
# Fetches API servers older than the testbed's from conda-forge, as target/testbed/older/kube-apiserver-VERSION: the
# oldest that is supported, and the one before the testbed's. e2e/tests/e2e/cases_open.rs opens backups across versions.
set -euo pipefail
cd "$(dirname "$0")/.."
older=${LIFEBOAT_TESTBED:-$PWD/target/testbed}/older
command -v micromamba > /dev/null || { echo "older versions of Kubernetes: left out, they need micromamba"; exit 0; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
for version in 1.32.3 1.34.3; do
  [ ! -x "$older/kube-apiserver-$version" ] || continue
  hack/conda-forge.sh "$work/$version" --no-deps "kubernetes-server=$version"
  install -D -m 0755 "$work/$version/bin/kube-apiserver" "$older/kube-apiserver-$version"
done
