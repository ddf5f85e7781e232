#!/usr/bin/env bash
# The demo: `hack/demo.sh up` makes what is missing, brings up a real control plane with Lifeboat and leaves it running; `hack/demo.sh down`
# ends it. Called by `make demo` and `make demo-down`.
#
# BIN_DIR    programs that are built already, such as target/debug; default: builds what the demo needs and nothing else
set -euo pipefail
cd "$(dirname "$0")/.."
demo=$PWD/target/demo
pidfile=$demo/pid

# The recorded process, if it is still the demo (a pid alone may belong to somebody else by now).
running() { [ -f "$pidfile" ] && grep -qs lifeboat-demo "/proc/$(cat "$pidfile")/cmdline"; }

down() {
  if running; then
    local pid
    pid=$(cat "$pidfile")
    kill -TERM "$pid"
    for _ in $(seq 300); do [ -e "/proc/$pid" ] || break; sleep 0.1; done
    if [ -e "/proc/$pid" ]; then kill -KILL "$pid"; fi
    echo "the demo has ended"
  else
    echo "no demo is running"
  fi
  rm -rf "$demo"
}

say() { printf '\n[%s] %s\n' "$(date +%T)" "$*"; }

# minutes WORK: how long so many minutes of one processor take here, in words.
minutes() { echo "about $((($1 + $(nproc) - 1) / $(nproc))) minutes on $(nproc) processors"; }

# Whether all that the demo runs besides Lifeboat is in a directory.
has_components() {
  local program
  for program in kube-apiserver kube-controller-manager kubeadm kubectl helm versitygw 3.6/etcd; do [ -x "$1/bin/$program" ] || return 1; done
}

# Kubernetes, etcd, Helm and an S3 server: those that tests have built, else ready-made as far as they are to be had. What is left to
# compile is in `missing`.
prepare_components() {
  missing=()
  export LIFEBOAT_TESTBED=$PWD/target/testbed
  ! has_components "$LIFEBOAT_TESTBED" || return 0
  if ! command -v micromamba > /dev/null; then
    say "Kubernetes, etcd, Helm and an S3 server have to be compiled: $(minutes 14). With micromamba installed Kubernetes and Helm come ready-made."
    missing=(versitygw etcd-3.6 kubernetes helm)
    return
  fi
  LIFEBOAT_TESTBED=$PWD/target/demo-components
  ! has_components "$LIFEBOAT_TESTBED" || return 0
  say "Fetching Kubernetes and Helm from conda-forge"
  hack/build-tools.sh --quick kubernetes helm
  missing=(etcd-3.6 versitygw)
  # Not optimised, which compiles sooner: no test and no benchmark uses these.
  export LIFEBOAT_GCFLAGS="-N -l"
}

up() {
  [ "$(id -u)" = 0 ] || { echo "the demo makes network namespaces: run it as root" >&2; exit 1; }
  if running; then echo "a demo is running already; end it with: make demo-down" >&2; exit 1; fi
  rm -rf "$demo"
  local bin_dir=$PWD/target/demo-programs
  [ -z "${BIN_DIR:-}" ] || bin_dir=$(realpath "$BIN_DIR")
  [ -x "$bin_dir/lifeboat-demo" ] || echo "The first time this takes $(minutes 16), afterwards seconds."
  hack/install-deps.sh
  prepare_components
  # At once: while one compiler downloads or links, the other has the processors.
  mkdir -p target
  local log=$PWD/target/demo-components.log compiler=
  if [ ${#missing[@]} -gt 0 ]; then
    say "Compiling ${missing[*]} in the background; see $log"
    hack/build-tools.sh "${missing[@]}" > "$log" 2>&1 &
    compiler=$!
  fi
  if [ -z "${BIN_DIR:-}" ]; then
    [ -x "$bin_dir/lifeboat-demo" ] || say "Compiling Lifeboat"
    cargo build --locked --profile demo-programs --package lifeboat-agent --package lifeboat-operator --package lifeboat-plugin \
      --package lifeboat-e2e --bins
  fi
  if [ -n "$compiler" ] && ! wait "$compiler"; then
    tail -40 "$log" >&2
    exit 1
  fi
  say "Starting"
  mkdir -p "$demo"
  : > "$demo/log"
  LIFEBOAT_BIN_DIR=$bin_dir setsid nohup "$bin_dir/lifeboat-demo" --dir "$demo" --manifests "$demo/manifests" > "$demo/log" 2>&1 < /dev/null &
  echo $! > "$pidfile"
  # Until it has become that program.
  until running || ! kill -0 $! 2> /dev/null; do sleep 0.1; done
  local shown=0 lines
  for _ in $(seq 1800); do
    lines=$(wc -l < "$demo/log")
    if [ "$lines" -gt "$shown" ]; then tail -n +$((shown + 1)) "$demo/log" | grep -E '^[a-z]' || true; shown=$lines; fi
    [ -e "$demo/ready" ] && break
    if ! running; then
      echo "the demo ended early; the end of $demo/log:" >&2
      tail -40 "$demo/log" >&2
      exit 1
    fi
    sleep 0.1
  done
  [ -e "$demo/ready" ] || { echo "the demo is not up after three minutes; see $demo/log" >&2; exit 1; }
  cat <<TEXT

A control plane with three etcd members and an S3 server is running, and Lifeboat backs it up every minute.

  export KUBECONFIG=$demo/kubeconfig PATH=$LIFEBOAT_TESTBED/bin:$bin_dir:\$PATH

  kubectl lifeboat status                        # is all well?
  kubectl get etcdbs,etcdb,etcdbl,etcdm          # schedules, backups, locations, members
  cat $demo/manifests/schedule.yaml              # what was applied

Lose something, and bring it back:

  now=\$(date -u +%Y-%m-%dT%H:%M:%SZ); kubectl delete namespace shop
  kubectl lifeboat restore plan back --from-schedule every-minute --not-after \$now    # an EtcdRestore: what comes back, what is lost
  kubectl lifeboat restore approve back          # asks for the name, back
  kubectl lifeboat restore watch back            # the API is away for some seconds
  kubectl -n shop get configmaps

To take back one namespace and nothing else: docs/how-to/one-object.md

End it with: make demo-down
TEXT
}

case ${1:-} in
  up | down) "$1" ;;
  *) echo "usage: hack/demo.sh up|down" >&2; exit 2 ;;
esac
