#!/usr/bin/env bash
# What decides whether a change is taken, in the order that fails fastest, with totals at the end. Called by `make test`.
set -uo pipefail
cd "$(dirname "$0")/.."
log=$(mktemp)
# shellcheck disable=SC2046 # a word a job
trap 'kill $(jobs -p) 2> /dev/null; rm -f "$log" "$log.dist"' EXIT
failed_stages=()
start=$SECONDS

# stage NAME COMMAND…: runs a command, keeps its output for the totals, remembers whether it failed.
stage() {
  local name=$1 began=$SECONDS
  shift
  echo "== $name"
  if "$@" 2>&1 | tee -a "$log"; then
    echo "== $name: ok, $((SECONDS - began)) s"
  else
    echo "== $name: FAILED, $((SECONDS - began)) s"
    failed_stages+=("$name")
    return 1
  fi
}

# must NAME COMMAND…: as stage; without it nothing after it makes sense.
must() {
  stage "$@" || { echo "stopped: $1 failed" >&2; exit 1; }
}

must "system packages" hack/install-deps.sh
# Static programs, which only the cluster tier installs. Until then the compiler has what everything else leaves of the processors.
# Not optimised: that would take a quarter of an hour more. `make cluster-test` installs the very build that ships.
static_programs=$PWD/target/$(uname -m)-unknown-linux-gnu/demo-programs
nice -n 19 make -s dist PROFILE=demo-programs DIST_PACKAGES="lifeboat-operator lifeboat-agent" > "$log.dist" 2>&1 &
dist=$!
must "real components" hack/build-tools.sh --quick
stage "formatting" cargo fmt --all -- --check
stage "lints" cargo clippy --workspace --all-targets --locked -- -D warnings
stage "generated files are current" hack/generated.sh
stage "charts" hack/charts.sh
stage "Argo CD" hack/argocd.sh
workflows() { hack/build-tools.sh actionlint && "${LIFEBOAT_TESTBED:-target/testbed}/bin/actionlint"; }
stage "workflows" workflows
# Not among the packages of the toolchain, and minutes to build: where somebody has it, it is asked.
if command -v cargo-deny > /dev/null; then
  stage "licences and sources of dependencies" make -s deny
else
  echo "== licences and sources of dependencies: left out, cargo-deny is not installed (cargo install cargo-deny --locked)"
fi
echo "== advisories on dependencies: left out, only GitHub's workflow has their database"
has_cluster_tier() { [ -d /sys/fs/cgroup/memory ] && [ "$(id -u)" = 0 ]; }
# Unit tests leave a third of the processors idle. Should this fail, the cluster tier does it again and says why.
if has_cluster_tier; then nice -n 19 hack/cluster/parts.sh > /dev/null 2>&1 & fi
# Everything but the process tier, the S3 conformance suite against a real server included.
stage "unit and component tests" cargo test --workspace --exclude lifeboat-e2e --exclude lifeboat-testbed --lib --bins --test '*' --locked --no-fail-fast

stage "examples" hack/examples.sh

# The process tier runs on the programs that are there already. These suites take longer than all others together, and do not fit in.
left_out=(faults sick_etcd sick_store slow_store situations catalog ownership restore_of_another masters_kublr masters_by_hand masters_apart)
stage "process tier" env LIFEBOAT_BIN_DIR="$PWD/target/debug" LIFEBOAT_LANES=3 LIFEBOAT_LEFT_OUT="${left_out[*]}" hack/process-tier.sh
wait "$dist"
built=$?
static_binaries() { cat "$log.dist"; return "$built"; }
must "static binaries" static_binaries
export LIFEBOAT_BIN_DIR=$static_programs
stage "image archives are reproducible" hack/images.sh --check
# Lifeboat installed on three masters of kubeadm, its first scheduled backup, and a whole restore; `make cluster-test` has the rest.
cluster_tier() {
  hack/images.sh > /dev/null && hack/cluster.sh test restore && return
  local ended=$?
  # One that went well was ended already; one that did not is left for people to look into, and here nobody does.
  hack/cluster.sh down
  return $ended
}
if has_cluster_tier; then
  stage "cluster tier" cluster_tier
else
  echo "== cluster tier: left out, it needs root and the controllers of cgroup v1 (docs/testing.md)"
fi

# cargo test prints one line a test program: "test result: ok. 12 passed; 0 failed; 1 ignored; …"
totals=$(awk '/^test result:/ {for (i = 1; i <= NF; i++) {if ($(i+1) ~ /^passed/) p += $i; if ($(i+1) ~ /^failed/) f += $i; if ($(i+1) ~ /^ignored/) s += $i}} END {printf "%d passed, %d failed, %d skipped", p, f, s}' "$log")
echo
echo "took $((SECONDS - start)) s"
[ ${#failed_stages[@]} -eq 0 ] || printf 'failed stage: %s\n' "${failed_stages[@]}"
echo "$totals"
[ ${#failed_stages[@]} -eq 0 ]
