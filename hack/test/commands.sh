# shellcheck shell=bash
# The commands that rows of e2e/suites.txt use. check.sh reads the same rows to see which tests they select.
static_binaries=$PWD/target/$(uname -m)-unknown-linux-gnu/release

# modules_filter MODULE…: the nextest filter for these modules of e2e/tests/e2e.
modules_filter() { (IFS='|'; echo "binary_id(lifeboat-e2e::e2e) & test(/^($*)::/)"); }

nextest() { hack/nextest.sh run --cargo-quiet --hide-progress-bar "$@"; }

# tests FILTER
tests() { nextest --status-level slow --filterset "$1"; }

# ignored FILTER: tests that are marked #[ignore] because they are slow or need more servers.
ignored() { nextest --run-ignored only --test-threads 1 --filterset "$1"; }

# e2e MODULE…: on the static binaries that ship.
e2e() { LIFEBOAT_BIN_DIR=$static_binaries nextest --filterset "$(modules_filter "$@")"; }

# on_cluster BINARIES COMMAND…: with images of these binaries, and without leaving a cluster behind.
on_cluster() {
  trap 'hack/cluster.sh down' EXIT
  LIFEBOAT_BIN_DIR=$1 hack/images.sh > /dev/null
  LIFEBOAT_BIN_DIR=$1 "${@:2}"
}

# journeys JOURNEY…: on the static binaries that ship.
journeys() { on_cluster "$static_binaries" hack/cluster.sh test "$@"; }
