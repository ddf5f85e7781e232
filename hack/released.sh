#!/usr/bin/env bash
# Builds the releases that upgrade tests start from, once and unoptimised. target/released/COMMIT has the sources and charts of each,
# its static binaries in bin/, and its images in target/images/.
set -euo pipefail
cd "$(dirname "$0")/.."
target=$(uname -m)-unknown-linux-gnu
# Shared, so that the dependencies are compiled once.
build=$PWD/target/released/build
export LIFEBOAT_TESTBED=${LIFEBOAT_TESTBED:-$PWD/target/testbed} LIFEBOAT_REGISTRY
LIFEBOAT_REGISTRY=$(hack/project.sh registry)
hack/build-tools.sh etcd-3.5 etcd-3.6 etcd-3.7

for commit in $(hack/project.sh releases); do
  sources=$PWD/target/released/$commit
  [ ! -e "$sources/.complete" ] || continue
  mkdir -p "$sources/bin"
  # With today's time, or cargo would take an earlier build in the shared directory for this one.
  git archive "$commit" | tar --extract --touch --directory "$sources"
  (
    cd "$sources"
    LIFEBOAT_GIT_COMMIT=$commit RUSTFLAGS="-C target-feature=+crt-static" cargo build --quiet --locked --target "$target" --target-dir "$build" \
      --package lifeboat-agent --package lifeboat-operator --config profile.dev.debug=false --config profile.dev.incremental=false \
      --config 'profile.dev.package."*".opt-level=0' --config profile.dev.package.lifeboat-protocol.opt-level=0
    cp "$build/$target/debug"/{lifeboat,lifeboat-operator} bin
    LIFEBOAT_BIN_DIR=$PWD/bin hack/images.sh > /dev/null
  )
  touch "$sources/.complete"
done
