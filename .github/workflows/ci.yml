name: ci
on:
  push: {branches: [main]}
  pull_request:
  schedule: [{cron: "17 4 * * 1"}] # advisories appear while nothing changes here

permissions: {contents: read}

jobs:
  test:
    uses: ./.github/workflows/suites.yml
    with: {command: .ci/run, cache: quick}

  dependencies:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v6
      # What `make deny` asks, and the advisories besides.
      - uses: EmbarkStudios/cargo-deny-action@v2
        with: {command: check}
