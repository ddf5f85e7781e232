name: ci
on:
  push: {branches: [main]}
  pull_request:
  schedule: [{cron: "17 4 * * 1"}] # advisories appear while nothing changes here

permissions: {contents: read}

jobs:
  test:
    strategy:
      fail-fast: false
      # The second has the suites that the first leaves out.
      matrix: {command: [.ci/run, make e2e]}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    # The tests make network namespaces and mounts.
    container:
      image: rust:1.95.0-bookworm
      options: --privileged
    steps:
      # With the history: charts are compared with those of before.
      - uses: actions/checkout@v6
        with: {fetch-depth: 0}
      - uses: actions/setup-go@v6
        with: {go-version: "1.26", cache: false}
      - run: git config --global --add safe.directory "$PWD"
      - run: ${{ matrix.command }}

  dependencies:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v6
      # What `make deny` asks, and the advisories besides.
      - uses: EmbarkStudios/cargo-deny-action@v2
        with: {command: check}
