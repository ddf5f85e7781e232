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
help: ## what there is
	@grep -hE '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | sort | awk -F ':.*## ' '{printf "  make %-12s %s\n", $$1, $$2}'

.PHONY: deps
deps: ## system packages that build and tests need (Debian 12, root)
	@hack/install-deps.sh

.PHONY: tools
tools: deps ## the real components (kube-apiserver, etcd 3.5/3.6/3.7, versitygw, helm …), built once
	@hack/build-tools.sh

.PHONY: gen
gen: ## writes the generated files (CRDs, reference tables, the charts' schemas and READMEs), and what repeats Cargo.toml
	@cargo build -q --workspace --all-targets
	@target/debug/crdgen charts/lifeboat/templates/crds docs/reference
	@LIFEBOAT_WRITE_SCHEMA=1 cargo test -q --workspace --bin lifeboat schema_tests
	@LIFEBOAT_WRITE_REFERENCE=1 cargo test -q --workspace --bin kubectl-lifeboat reference
	@hack/project.sh --write
	@hack/build-tools.sh helm
	@hack/charts.sh --write

.PHONY: check
check: deps ## formatting and lints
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
unit: ## unit and component tests
	@hack/test.sh quick unit

.PHONY: model
model: deps ## the restore protocol explored beyond the default bounds (about 40 minutes of two cores, 1 GiB; docs/restore-protocol.md)
	nice -n 10 hack/nextest.sh run --test beyond --run-ignored only --no-capture

.PHONY: fuzz
fuzz: deps ## fuzzes the parsers, each for FUZZ_SECONDS (default 60); FUZZ_TARGETS="snapshot location" runs some
	@hack/fuzz.sh $(FUZZ_TARGETS)

# The build script alone would not hear of a new commit.
dist bench: export LIFEBOAT_GIT_COMMIT := $(shell git rev-parse --short=12 HEAD 2> /dev/null)

DIST_PACKAGES := lifeboat-operator lifeboat-agent lifeboat-plugin

.PHONY: dist
dist: deps ## static binaries, with the commit in their version
	RUSTFLAGS="-C target-feature=+crt-static" hack/cross.sh $(TARGET) build --profile $(PROFILE) --locked $(addprefix -p ,$(DIST_PACKAGES))

.PHONY: images
images: dist ## the two images as reproducible archives in target/images
	@LIFEBOAT_TARGET=$(TARGET) hack/release.sh images

.PHONY: release-programs
release-programs: dist
	@LIFEBOAT_TARGET=$(TARGET) hack/release.sh programs

.PHONY: release
release: release-programs ## the files of a release, in target/dist: images and programs for machines like this one, charts, install.yaml, list of parts, checksums
	@hack/release.sh manifests

.PHONY: release-test
release-test: tools release ## installs from the files of `make release`, through a registry and on real masters, and backs up with them
	@hack/build-tools.sh crane
	cargo build --workspace --all-targets --locked
	@hack/release-test.sh
	@for file in target/dist/lifeboat-$$(hack/project.sh version).tgz target/dist/install.yaml; do \
	  LIFEBOAT_CHART=$$PWD/$$file hack/cluster.sh test healthy || exit 1; \
	done

.PHONY: cargo-install-test
cargo-install-test: tools ## `cargo install --git` of the last commit; what it installs backs up and recovers a namespace
	cargo install --locked --git file://$(CURDIR) --profile $(PROFILE) --target-dir target/installing --root target/installed --force $(DIST_PACKAGES)
	LIFEBOAT_BIN_DIR=$(abspath target/installed/bin) hack/scenario.sh scheduled_backup:: recover_namespace::

.PHONY: arm64-test
arm64-test: tools ## builds programs and images for arm64, and backs up with them under emulation
	$(MAKE) release-programs TARGET=aarch64-unknown-linux-gnu
	@hack/arm64-test.sh

.PHONY: publish
publish: release-programs ## images and charts into a registry of yours: REGISTRY=registry.internal/lifeboat
	@hack/release.sh charts
	@LIFEBOAT_REGISTRY=$(REGISTRY) hack/release.sh publish

.PHONY: test
test: ## lints, unit tests, and one real run of each thing that users rely on; SUITES="unit …" runs some
	@hack/test.sh quick $(SUITES)

.PHONY: test-all
test-all: ## all other suites, except those that have passed on this code; takes SUITES, SHARD=1/4 and KUBERNETES=1.32
	@hack/test.sh all $(if $(SHARD),--shard $(SHARD)) $(SUITES)

.PHONY: test-status
test-status: ## the commit on which each suite of test-all last passed
	@hack/test.sh status

.PHONY: scenario
scenario: tools ## the process-tier tests whose names contain NAME, on the development build
	@$(if $(NAME),hack/scenario.sh $(NAME),$(error name a test or a module of e2e/tests/e2e: make scenario NAME=retention::))

.PHONY: restore-matrix
restore-matrix: ## restores with a fault at every step; writes docs/verification.md
	@hack/test.sh all --again matrix
	@hack/verification.sh page

.PHONY: examples
examples: tools ## install.yaml and each file of examples/ applied to a real API server
	cargo build --workspace --all-targets --locked
	@hack/examples.sh

.PHONY: argocd
argocd: deps ## the health and the action that examples/gitops/argocd-cm.yaml gives Argo CD, run by Lua
	@hack/build-tools.sh helm
	@hack/argocd.sh

.PHONY: stores
stores: tools ## MinIO, SeaweedFS, Garage, Ceph and the emulators of Azure and Google Cloud put to the conformance suite and to a backup; writes docs/reference/stores.md
	@hack/stores.sh

.PHONY: bench
bench: tools dist ## Lifeboat beside the stock tools, medians of one run (about 50 minutes); BENCH_ARGS="--help" says more
	RUSTFLAGS="-C target-feature=+crt-static" cargo build -q --release --locked --target $(TARGET) \
	  -p lifeboat-operator -p lifeboat-agent -p lifeboat-bench
	LIFEBOAT_BIN_DIR=$(abspath $(DIST)) $(DIST)/lifeboat-bench $(BENCH_ARGS)

.PHONY: demo
demo: ## a real control plane with Lifeboat at work; left running
	@hack/demo.sh up

.PHONY: demo-down
demo-down: ## ends the demo
	@hack/demo.sh down

.PHONY: dashboard
dashboard: ## what each panel of the dashboard for Grafana would show of the demo that runs
	@hack/dashboard.sh

.PHONY: cluster-up
cluster-up: tools images ## three masters that kubeadm set up, under systemd on this host (cluster tier; docs/testing.md)
	@hack/cluster.sh up

.PHONY: cluster-down
cluster-down: ## ends the cluster and removes its disks
	@hack/cluster.sh down

.PHONY: cluster-test
cluster-test: tools images ## Lifeboat installed by Helm on a new cluster, and its journeys; JOURNEYS="backup …" runs some
	@hack/cluster.sh test $(JOURNEYS)

.PHONY: rebuild-test
rebuild-test: tools images ## all masters are lost, and `lifeboat rebuild` builds new ones: under old and new names, killed at every step, from files
	cargo build --workspace --all-targets --locked
	@hack/cluster/rebuild-test.sh

.PHONY: upgrade-test
upgrade-test: tools images ## from the last release to today's programs on real masters: while a schedule runs, a restore, a member's re-initialisation
	@hack/cluster/upgrade-test.sh

.PHONY: deny
deny: ## licences and sources of dependencies
	cargo deny --locked check licenses bans sources
