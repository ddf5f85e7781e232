# Runs one command of the tests with caches, on Debian 12 as root.
name: suites
on:
  workflow_call:
    inputs:
      command: {type: string, required: true}
      cache: {type: string, required: true, description: Jobs that build the same things share this name.}

permissions: {contents: read}

jobs:
  run:
    # The cluster tier needs cgroup v1, which GitHub's own runners lack: name a runner that has it in this variable.
    runs-on: ${{ vars.TEST_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 360
    # The tests make network namespaces and mounts.
    container:
      image: rust:1.95.0-bookworm
      options: --privileged
    env: {CARGO_INCREMENTAL: "0"}
    steps:
      # With the history: upgrades start from the releases.
      - uses: actions/checkout@v6
        with: {fetch-depth: 0}
      - run: git config --global --add safe.directory "$PWD"
      - uses: actions/setup-go@v6
        with: {go-version: "1.26", cache: false}
      - uses: actions/setup-node@v6
        with: {node-version: "22"}
      - uses: mamba-org/setup-micromamba@v2
        with: {init-shell: none, generate-run-shell: false}
      - uses: Swatinem/rust-cache@v2
        with: {shared-key: "${{ inputs.cache }}", cache-on-failure: true}
      # After the cache of cargo, so that it is saved before that one prunes target/.
      - uses: actions/cache@v5
        with:
          path: |
            target/testbed/store
            target/released/*/.complete
            target/released/*/bin
            target/released/*/charts
            target/released/*/target/images
          key: components-${{ inputs.cache }}-${{ hashFiles('e2e/testbed/tools/**', 'hack/build-tools.sh', 'hack/project.sh') }}
      - run: ${{ inputs.command }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ job.check_run_id }}
          path: |
            target/test-logs
            target/testbed/beds/*/logs
