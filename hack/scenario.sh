#!/usr/bin/env bash
# Builds the binaries and runs the process-tier tests whose names contain one of the arguments. Called by `make scenario`.
#
#   hack/scenario.sh [NEXTEST-ARGUMENT…] NAME…
#
# LIFEBOAT_BIN_DIR    the binaries under test; default: target/debug
set -euo pipefail
cd "$(dirname "$0")/.."
cargo build --workspace --locked --bin lifeboat --bin lifeboat-operator --bin kubectl-lifeboat --test e2e
exec hack/nextest.sh run --test e2e "$@"
