#!/usr/bin/env bash
# Fails where a generated file that is committed is not what the sources generate, or a link between pages leads nowhere.
set -euo pipefail
cd "$(dirname "$0")/.."
hack/links.sh
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
hack/project.sh
mkdir "$tmp/crds" "$tmp/reference"
# Selecting examples gives the dependencies the features that tests need, so they are not compiled again.
cargo build -q --workspace --bin crdgen --examples --locked
"${CARGO_TARGET_DIR:-target}/debug/crdgen" "$tmp/crds" "$tmp/reference"
# Pages written by hand stand beside the generated ones in docs/reference.
current=yes
diff -r "$tmp/crds" charts/lifeboat/templates/crds || current=no
for page in "$tmp"/reference/*; do
  diff "$page" "docs/reference/$(basename "$page")" || current=no
done
# Each binary has a test that compares its reference page with its command line.
for binary in lifeboat kubectl-lifeboat; do
  env -u LIFEBOAT_WRITE_REFERENCE cargo test -q --workspace --locked --bin $binary the_reference_page > "$tmp/log" 2>&1 &&
    grep -q '^test result: ok\. [1-9]' "$tmp/log" && continue
  cat "$tmp/log" >&2
  current=no
done
if [ "$current" = no ]; then
  echo "generated files are out of date: run 'make gen' and commit" >&2
  exit 1
fi
echo "generated files: current"
