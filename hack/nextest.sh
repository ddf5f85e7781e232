#!/usr/bin/env bash
# Runs cargo-nextest, and installs the pinned version into target/ first if it is missing.
#
#   hack/nextest.sh run|list [ARGUMENT…]
#
# It always selects the whole workspace. With fewer packages, cargo would choose other features and compile the dependencies again.
set -euo pipefail
cd "$(dirname "$0")/.."
version=$(sed -n 's/^nextest-version = "\(.*\)"/\1/p' .config/nextest.toml)
prefix=$PWD/target/nextest-$version
if [ ! -x "$prefix/bin/cargo-nextest" ]; then
  mkdir -p target
  if ! { command -v micromamba > /dev/null && hack/conda-forge.sh "$prefix" --no-deps "cargo-nextest=$version"; }; then
    echo "compiling cargo-nextest $version (once; with micromamba installed it is downloaded instead)" >&2
    cargo install --quiet --locked --debug --root "$prefix" --version "$version" cargo-nextest
  fi
fi
[ $# -gt 0 ] || exit 0
# With RUST_BACKTRACE set, every error of a polled condition would capture and resolve a backtrace.
export RUST_LIB_BACKTRACE=${RUST_LIB_BACKTRACE:-0}
exec "$prefix/bin/cargo-nextest" nextest "$1" --workspace --locked "${@:2}"
