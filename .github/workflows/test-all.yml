# `make test-all` on the oldest and the newest supported Kubernetes: every night, and before a release.
name: test-all
on:
  schedule: [{cron: "43 1 * * *"}]
  workflow_dispatch:
  workflow_call:
    inputs:
      release: {type: boolean, default: false, description: A suite that cannot run fails the job.}

permissions: {contents: read}

jobs:
  test-all:
    strategy:
      fail-fast: false
      matrix:
        kubernetes: ["1.32", "1.37"]
        shard: [1, 2, 3, 4, 5, 6]
    uses: ./.github/workflows/suites.yml
    with:
      cache: all-${{ matrix.kubernetes }}
      command: >-
        LIFEBOAT_KUBERNETES=${{ matrix.kubernetes }}
        hack/test.sh all --shard ${{ matrix.shard }}/6 ${{ inputs.release && '--release' || '--again' }}
