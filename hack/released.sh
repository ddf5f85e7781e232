#!/usr/bin/env bash
# The last release as tests of upgrades need it, built once and unoptimised. In target/released: its sources and charts,
# its static programs in bin/, and their images in target/images/.
set -euo pipefail
cd "$(dirname "$0")/.."
commit=$(hack/project.sh released)
target=$(uname -m)-unknown-linux-gnu
export LIFEBOAT_TESTBED=${LIFEBOAT_TESTBED:-$PWD/target/testbed} LIFEBOAT_REGISTRY
LIFEBOAT_REGISTRY=$(hack/project.sh registry)
[ "$(cat target/released/commit 2> /dev/null)" != "$commit" ] || exit 0
mkdir -p target/released/bin
git archive "$commit" | tar --extract --directory target/released
cd target/released
LIFEBOAT_GIT_COMMIT=$commit RUSTFLAGS="-C target-feature=+crt-static" cargo build --quiet --locked --target "$target" \
  --package lifeboat-agent --package lifeboat-operator --config profile.dev.debug=false --config profile.dev.incremental=false \
  --config 'profile.dev.package."*".opt-level=0' --config profile.dev.package.lifeboat-protocol.opt-level=0
cp "target/$target/debug"/{lifeboat,lifeboat-operator} bin
LIFEBOAT_BIN_DIR=$PWD/bin hack/images.sh > /dev/null
echo "$commit" > commit
