#!/usr/bin/env bash
# Fuzzes Lifeboat's parsers with cargo-fuzz, on stable Rust. Called by `make fuzz`.
#
#   hack/fuzz.sh [TARGET…]    the targets of fuzz/Cargo.toml; all by default
#
# FUZZ_SECONDS    how long each target runs; 60 by default
#
# The corpus grows in target/fuzz/corpus. An input that fails is saved in fuzz/artifacts.
set -euo pipefail
cd "$(dirname "$0")/.."
work=$PWD/target/fuzz
PATH=$PATH:$work/tools/bin

# libFuzzer is written in C++.
hack/install-deps.sh g++ zstd
command -v cargo-fuzz > /dev/null || cargo install --locked --debug --version 0.13.2 --root "$work/tools" cargo-fuzz

# seed TARGET: fills its corpus from the test data.
seed() {
  local corpus=$work/corpus/$1 file
  mkdir -p "$corpus"
  case $1 in
    snapshot)
      for file in agent/snapshot/tests/data/etcd-*-{fresh,small,interrupted}.db.zst; do
        zstd --quiet --decompress --stdout "$file" > "$corpus/$(basename "$file" .zst)"
      done
      ;;
    manifest)
      for file in agent/tests/data/kubeadm/v1.35*/*.yaml; do cp "$file" "$corpus/${file//\//-}"; done
      ;;
    location | structure) cp examples/{azure,encryption,google,minio,nfs,s3}.yaml "$corpus" ;;
  esac
  [ ! -d "fuzz/seeds/$1" ] || cp "fuzz/seeds/$1"/* "$corpus"
}

# Cargo keeps these versions, and adds only libFuzzer.
cp Cargo.lock fuzz/Cargo.lock
# Sanitizers need nightly Rust, and our parsers contain no unsafe code.
options=(--dev --sanitizer none --target-dir "$work/build")
cargo fuzz build "${options[@]}"

targets=("$@")
[ $# -gt 0 ] || mapfile -t targets < <(cargo fuzz list)
failed=()
for target in "${targets[@]}"; do
  seed "$target"
  cargo fuzz run "${options[@]}" "$target" "$work/corpus/$target" -- \
    -max_total_time="${FUZZ_SECONDS:-60}" -timeout=20 -rss_limit_mb=1024 -verbosity=0 -print_final_stats=1 || failed+=("$target")
done
if [ ${#failed[@]} -gt 0 ]; then
  echo "These fuzz targets failed: ${failed[*]}. Their inputs are in fuzz/artifacts." >&2
  exit 1
fi
