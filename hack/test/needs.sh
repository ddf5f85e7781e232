# shellcheck shell=bash
# What a suite can need (the fourth column of e2e/suites.txt): whether this machine can provide it, and how it is prepared.

# missing_for NEEDS: prints the first thing that this machine lacks for them, if any.
missing_for() {
  local need
  for need in $1; do
    case $need in
      testbed | cluster | root) [ "$(id -u)" = 0 ] || { echo root; return; } ;;&
      cluster) [ -d /sys/fs/cgroup/memory ] || { echo "the controllers of cgroup v1 (docs/testing.md)"; return; } ;;
      history | released) git cat-file -e "$(hack/project.sh releases | head -n 1)^{commit}" 2> /dev/null || { echo "the Git history"; return; } ;;
      micromamba | stores | older | deny) command -v micromamba > /dev/null || { echo micromamba; return; } ;;&
      stores) command -v npm > /dev/null || { echo npm; return; } ;;
    esac
  done
}

prepare_one() {
  case $1 in
    - | root | history | micromamba) ;;
    build) hack/nextest.sh && cargo build --workspace --all-targets --locked ;;
    tools | testbed) hack/build-tools.sh ;;
    cluster) hack/build-tools.sh && hack/cluster/parts.sh ;;
    dist) make --no-print-directory dist ;;
    released) hack/released.sh ;;
    stores) hack/stores.sh install ;;
    older) hack/older-kubernetes.sh ;;
    deny) [ -x target/cargo-deny/bin/cargo-deny ] || hack/conda-forge.sh "$PWD/target/cargo-deny" --no-deps cargo-deny=0.19.0 ;;
    *) echo "e2e/suites.txt: unknown need $1" >&2; return 1 ;;
  esac
}

declare -A prepared

# prepare NEEDS: each at most once in a run, also if it fails.
prepare() {
  local need began
  for need in $1; do
    if [ -z "${prepared[$need]:-}" ]; then
      began=$SECONDS
      prepare_one "$need"
      prepared[$need]=$?
      ((SECONDS - began < 5)) || report "($need)" "$((SECONDS - began)) s to prepare"
    fi
    [ "${prepared[$need]}" = 0 ] || return 1
  done
}
