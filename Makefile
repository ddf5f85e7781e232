# The two commands of the README are `make demo` and `make test`; the rest are small habits.
SHELL := /bin/bash
.DEFAULT_GOAL := help

# `make dist TARGET=aarch64-unknown-linux-gnu` and the like make programs for other machines (hack/cross.sh).
TARGET  := $(shell uname -m)-unknown-linux-gnu
# What ships, and what `make test-all` runs: static, stripped.
PROFILE := release
DIST    := target/$(TARGET)/$(PROFILE)
# The minor version of Kubernetes that tests and the demo run on; hack/build-tools.sh has the choices.
ifdef KUBERNETES
export LIFEBOAT_KUBERNETES = $(KUBERNETES)
endif
# Where the scripts find what `make dist` built, whatever PROFILE is.
images release-programs cluster-test rebuild-test upgrade-test: export LIFEBOAT_BIN_DIR = $(abspath $(DIST))

.PHONY: help
help: ## lists these targets
	@grep -hE '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | sort | awk -F ':.*## ' '{printf "  make %-18s %s\n", $$1, $$2}'

.PHONY: deps
deps: ## installs the system packages for building and testing (Debian 12, as root)
	@hack/install-deps.sh

.PHONY: tools
tools: deps ## builds the components that tests use (kube-apiserver, etcd 3.5/3.6/3.7, versitygw, Helm …), once
	@hack/build-tools.sh

.PHONY: gen
gen: ## writes the generated files: CRDs, reference pages, the charts' schemas and READMEs, and values copied from Cargo.toml
	@cargo build -q --workspace --all-targets
	@target/debug/crdgen charts/lifeboat/templates/crds docs/reference
	@LIFEBOAT_WRITE_SCHEMA=1 cargo test -q --workspace --bin lifeboat schema_tests
	@LIFEBOAT_WRITE_REFERENCE=1 cargo test -q --workspace --bin lifeboat --bin kubectl-lifeboat the_reference_page
	@hack/project.sh --write
	@hack/build-tools.sh helm
	@hack/charts.sh --write

.PHONY: check
check: deps ## checks formatting, lints and vocabulary
	cargo fmt --all -- --check
	cargo clippy --workspace --all-targets --locked -- -D warnings
	@hack/lint-scripts.sh
	@hack/vale.sh

.PHONY: check-plugin
check-plugin: ## type-checks the plugin for macOS and Windows
	for target in aarch64-apple-darwin x86_64-pc-windows-gnu; do \
	  hack/cross.sh $$target check --locked -p lifeboat-plugin || exit 1; \
	done

.PHONY: unit
unit: ## runs unit and component tests
	@hack/test.sh quick unit

.PHONY: model
model: deps ## model-checks the restore protocol with larger bounds (about 40 minutes on two cores, 1 GiB; docs/restore-protocol.md)
	nice -n 10 hack/nextest.sh run --test beyond --run-ignored only --no-capture

.PHONY: fuzz
fuzz: deps ## fuzzes the parsers, each for FUZZ_SECONDS (default 60); FUZZ_TARGETS="snapshot location" runs some
	@hack/fuzz.sh $(FUZZ_TARGETS)

# The build script alone would not hear of a new commit.
dist bench: export LIFEBOAT_GIT_COMMIT := $(shell git rev-parse --short=12 HEAD 2> /dev/null)

DIST_PACKAGES := lifeboat-operator lifeboat-agent lifeboat-plugin

.PHONY: dist
dist: deps ## builds static binaries, with the commit in their version
	RUSTFLAGS="-C target-feature=+crt-static" hack/cross.sh $(TARGET) build --profile $(PROFILE) --locked $(addprefix -p ,$(DIST_PACKAGES))

.PHONY: images
images: dist ## builds the two images as reproducible archives in target/images
	@LIFEBOAT_TARGET=$(TARGET) hack/release.sh images

.PHONY: release-programs
release-programs: dist
	@LIFEBOAT_TARGET=$(TARGET) hack/release.sh programs

.PHONY: release
release: release-programs ## builds a release for this architecture in target/dist: images, binaries, charts, install.yaml, bill of materials, checksums
	@hack/release.sh manifests

.PHONY: release-test
release-test: tools release ## installs the files of `make release` through a registry and on kubeadm nodes, and takes a backup
	@hack/build-tools.sh crane
	cargo build --workspace --all-targets --locked
	@hack/release-test.sh
	@for file in target/dist/lifeboat-$$(hack/project.sh version).tgz target/dist/install.yaml; do \
	  LIFEBOAT_CHART=$$PWD/$$file hack/cluster.sh test healthy || exit 1; \
	done

.PHONY: cargo-install-test
cargo-install-test: tools ## installs the last commit with `cargo install --git`, takes a backup and recovers a namespace
	cargo install --locked --git file://$(CURDIR) --profile $(PROFILE) --target-dir target/installing --root target/installed --force $(DIST_PACKAGES)
	LIFEBOAT_BIN_DIR=$(abspath target/installed/bin) hack/scenario.sh scheduled_backup:: recover_namespace::

.PHONY: arm64-test
arm64-test: tools ## builds binaries and images for arm64, and takes a backup with them under emulation
	$(MAKE) release-programs TARGET=aarch64-unknown-linux-gnu
	@hack/arm64-test.sh

.PHONY: publish
publish: release-programs ## pushes images and charts to your registry: REGISTRY=registry.internal/lifeboat
	@hack/release.sh charts
	@LIFEBOAT_REGISTRY=$(REGISTRY) hack/release.sh publish

.PHONY: test
test: ## runs lints, unit tests, and one real run of each main feature; SUITES="unit …" selects suites
	@hack/test.sh quick $(SUITES)

.PHONY: test-all
test-all: ## runs all other suites, except those that have passed on this code; takes SUITES, SHARD=1/4 and KUBERNETES=1.32
	@hack/test.sh all $(if $(SHARD),--shard $(SHARD)) $(SUITES)

.PHONY: test-status
test-status: ## shows the commit on which each suite of test-all last passed
	@hack/test.sh status

.PHONY: scenario
scenario: tools ## runs the process-tier tests whose names contain NAME, on the development build
	@$(if $(NAME),hack/scenario.sh $(NAME),$(error name a test or a module of e2e/tests/e2e: make scenario NAME=retention::))

.PHONY: restore-matrix
restore-matrix: ## tests restores with a fault at every step; writes docs/verification.md
	@hack/test.sh all --again matrix
	@hack/verification.sh page

.PHONY: examples
examples: tools ## applies install.yaml and each file in examples/ to a real API server
	cargo build --workspace --all-targets --locked
	@hack/examples.sh

.PHONY: argocd
argocd: deps ## tests the health checks and the action in examples/gitops/argocd-cm.yaml with Lua
	@hack/build-tools.sh helm
	@hack/argocd.sh

.PHONY: stores
stores: tools ## tests MinIO, SeaweedFS, Garage, Ceph and the Azure and Google Cloud emulators; writes docs/reference/stores.md
	@hack/stores.sh

.PHONY: bench
bench: tools dist ## compares Lifeboat with etcd's own tools (about 50 minutes); BENCH_ARGS="--help" lists the options
	RUSTFLAGS="-C target-feature=+crt-static" cargo build -q --release --locked --target $(TARGET) \
	  -p lifeboat-operator -p lifeboat-agent -p lifeboat-bench
	LIFEBOAT_BIN_DIR=$(abspath $(DIST)) $(DIST)/lifeboat-bench $(BENCH_ARGS)

.PHONY: demo
demo: ## starts a real control plane with Lifeboat, and leaves it running
	@hack/demo.sh up

.PHONY: demo-down
demo-down: ## stops the demo
	@hack/demo.sh down

.PHONY: dashboard
dashboard: ## shows the data of each Grafana panel for the running demo
	@hack/dashboard.sh

.PHONY: cluster-up
cluster-up: tools images ## starts three kubeadm control-plane nodes under systemd on this host (docs/testing.md)
	@hack/cluster.sh up

.PHONY: cluster-down
cluster-down: ## stops the cluster and deletes its disks
	@hack/cluster.sh down

.PHONY: cluster-test
cluster-test: tools images ## installs Lifeboat with Helm on a new cluster, and runs the journeys; JOURNEYS="backup …" selects journeys
	@hack/cluster.sh test $(JOURNEYS)

.PHONY: rebuild-test
rebuild-test: tools images ## tests `lifeboat rebuild` after the loss of all control-plane nodes: old and new names, kills at every step, files
	cargo build --workspace --all-targets --locked
	@hack/cluster/rebuild-test.sh

.PHONY: upgrade-test
upgrade-test: tools images ## tests upgrades from each release on kubeadm nodes, during a schedule, a restore and a member repair
	@hack/cluster/upgrade-test.sh

.PHONY: deny
deny: ## checks the licences and sources of dependencies
	cargo deny --locked check licenses bans sources
