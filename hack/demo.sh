#!/usr/bin/env bash
# The demo: `hack/demo.sh up` makes what is missing, brings up a real control plane with Lifeboat and leaves it running; `hack/demo.sh down`
# ends it. Called by `make demo` and `make demo-down`.
#
# BIN_DIR    programs that are built already, such as those of `make dist`; default: builds target/debug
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
    echo "the demo has stopped"
  else
    echo "no demo is running"
  fi
  rm -rf "$demo"
}

say() { printf '\n[%s] %s\n' "$(date +%T)" "$*"; }

up() {
  [ "$(id -u)" = 0 ] || { echo "the demo creates network namespaces: run it as root" >&2; exit 1; }
  if running; then echo "a demo is already running; stop it with: make demo-down" >&2; exit 1; fi
  rm -rf "$demo"
  local bin_dir log=$PWD/target/demo-components.log
  bin_dir=$(realpath --canonicalize-missing "${BIN_DIR:-target/debug}")
  export LIFEBOAT_TESTBED=$PWD/target/testbed
  [ -x "$bin_dir/lifeboat-demo" ] || echo "The first start takes about ten minutes on two cores. Later starts take seconds."
  command -v micromamba > /dev/null || echo "Without micromamba, Kubernetes and Helm are compiled once, which takes about 15 minutes more."
  hack/install-deps.sh
  mkdir -p target
  # Side by side: while one compiler downloads or links, the other has the processors.
  say "Preparing Kubernetes, etcd, Helm and an S3 server in the background; see $log"
  hack/build-tools.sh kubernetes helm etcd-3.6 versitygw > "$log" 2>&1 &
  local components=$!
  if [ -z "${BIN_DIR:-}" ]; then
    say "Compiling Lifeboat"
    # Selecting examples gives the dependencies the features that tests need, so `make test` does not compile them again.
    cargo build --locked --workspace --bins --examples
  fi
  wait "$components" || { tail -40 "$log" >&2; exit 1; }
  say "Starting"
  mkdir -p "$demo"
  : > "$demo/log"
  LIFEBOAT_BIN_DIR=$bin_dir setsid nohup "$bin_dir/lifeboat-demo" --dir "$demo" --manifests "$demo/manifests" > "$demo/log" 2>&1 < /dev/null &
  echo $! > "$pidfile"
  # Until it has become that program.
  until running || ! kill -0 $! 2> /dev/null; do sleep 0.1; done
  local shown=0 lines
  # No limit here: the demo exits by itself when its start makes no more progress.
  while true; do
    lines=$(wc -l < "$demo/log")
    if [ "$lines" -gt "$shown" ]; then tail -n +$((shown + 1)) "$demo/log" | grep -E '^[a-z]' || true; shown=$lines; fi
    [ -e "$demo/ready" ] && break
    if ! running; then
      echo "the demo exited during startup; the last lines of $demo/log:" >&2
      tail -40 "$demo/log" >&2
      exit 1
    fi
    sleep 0.1
  done
  cat <<TEXT

A control plane with three etcd members and an S3 server is running, and Lifeboat backs it up every minute.

  export KUBECONFIG=$demo/kubeconfig PATH=$LIFEBOAT_TESTBED/bin:$bin_dir:\$PATH

  kubectl lifeboat status                        # checks that backups are healthy
  kubectl lifeboat backup list
  cat $demo/manifests/schedule.yaml              # the schedule that was applied

Delete a namespace, then restore the cluster from the last backup before the deletion:

  now=\$(date -u +%Y-%m-%dT%H:%M:%SZ); kubectl delete namespace shop
  kubectl lifeboat restore create --at \$now      # shows the plan and asks; the API is down for a few seconds
  kubectl -n shop get configmaps

To recover one namespace without restoring the cluster, see docs/how-to/one-object.md.

To stop the demo: make demo-down
TEXT
}

case ${1:-} in
  up | down) "$1" ;;
  *) echo "usage: hack/demo.sh up|down" >&2; exit 2 ;;
esac
