# A tag vX.Y.Z publishes the release of that version: every file is made by hack/release.sh, as `make release` makes it anywhere.
#
# Secrets REGISTRY_USER and REGISTRY_PASSWORD are for the registry that Cargo.toml names; GitHub's own needs none.
name: release
on:
  push: {tags: ["v*"]}

permissions: {contents: read}

jobs:
  test:
    uses: ./.github/workflows/suites.yml
    with: {command: hack/test.sh quick --release, cache: quick}

  test-all:
    uses: ./.github/workflows/test-all.yml
    with: {release: true}

  # The images and what they hold, each on a machine of its kind.
  linux:
    strategy:
      matrix: {runner: [ubuntu-24.04, ubuntu-24.04-arm]}
    runs-on: ${{ matrix.runner }}
    container: rust:1.95.0-bookworm
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with: {go-version: "1.26", cache: false}
      - run: git config --global --add safe.directory "$PWD"
      - run: make release-programs
      - uses: actions/upload-artifact@v7
        with: {name: "${{ matrix.runner }}", path: target/dist, if-no-files-found: error}

  plugin:
    strategy:
      matrix: {runner: [macos-15, macos-15-intel, windows-2025, windows-11-arm]}
    runs-on: ${{ matrix.runner }}
    defaults: {run: {shell: bash}}
    steps:
      # Scripts are read as they are written.
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v6
      - run: cargo build --release --locked --package lifeboat-plugin
      - run: LIFEBOAT_BIN_DIR=target/release hack/release.sh plugin
      - uses: actions/upload-artifact@v7
        with: {name: "${{ matrix.runner }}", path: target/dist, if-no-files-found: error}

  publish:
    needs: [test, test-all, linux, plugin]
    runs-on: ubuntu-24.04
    permissions:
      contents: write # the release
      packages: write # images and charts
      id-token: write # signatures by the identity of this workflow, without a key
    steps:
      - uses: actions/checkout@v6
      - run: test "$GITHUB_REF_NAME" = "v$(hack/project.sh version)"
      - uses: actions/setup-go@v6
        with: {go-version: "1.26", cache: false}
      - uses: sigstore/cosign-installer@v4.1.2
      - id: syft
        uses: anchore/sbom-action/download-syft@v0
      - run: dirname '${{ steps.syft.outputs.cmd }}' >> "$GITHUB_PATH"
      - uses: actions/download-artifact@v7
        with: {path: target/dist, merge-multiple: true}
      - run: hack/release.sh manifests
      - run: hack/build-tools.sh crane
      - env:
          REGISTRY_USER: ${{ secrets.REGISTRY_USER || github.actor }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD || github.token }}
        run: |
          registry=$(hack/project.sh registry)
          target/testbed/bin/crane auth login "${registry%%/*}" --username "$REGISTRY_USER" --password-stdin <<< "$REGISTRY_PASSWORD"
          hack/release.sh publish
      - env: {GH_TOKEN: "${{ github.token }}"}
        run: |
          notes="What an administrator must know: $(hack/project.sh repository)/blob/$GITHUB_REF_NAME/CHANGELOG.md"
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "Lifeboat ${GITHUB_REF_NAME#v}" --notes "$notes" target/dist/*
