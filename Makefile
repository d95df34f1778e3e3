# What to do with this tree. Each target first checks that the machine has
# what the target requires (.ci/setup); as root on Debian or Ubuntu it installs it.

SHELL       := /bin/bash
.SHELLFLAGS := -euo pipefail -c

GO       ?= go
TOOL     := $(GO) tool -modfile=tools/check.mod
# A count, not a time: go test may take the end of a time for a failure.
FUZZTIME ?= 5000x
ARGS     ?=
PARTS    ?=
RACE     ?=
TEST      = GO="$(GO)" RACE="$(RACE)" .ci/test

# .ci/setup installs programs from conda-forge here.
CONDA_TOOLS := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/reprosign

# The one program that requires cgo. Without cgo, patterns such as ./... leave it out.
PKCS11   := ./cmd/reprosign-pkcs11
BUILD_PKCS11 = CGO_ENABLED=1 $(GO) build -ldflags "-X main.version=$$(.ci/version)" -o bin/ $(PKCS11)

# Every target compiles the same machine code as make dist. So they test what is shipped, and share
# the build cache. Debug information takes a tenth of the compiler's time, and nothing here reads it.
export CGO_ENABLED := 0
export GOFLAGS     := $(shell $(GO) env GOFLAGS 2>/dev/null) -trimpath -gcflags=all=-dwarf=false

.PHONY: help
help: ## Show this list
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "%-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

# Without a terminal, nobody can press Ctrl-C to close the dashboard. ARGS come last, so they can override --once.
.PHONY: demo
demo: ## Run the whole signing cycle on this machine: make demo ARGS="…"
	@.ci/setup demo
	@echo "Compiling the programs that the demo runs. The first time, Go also downloads and compiles their libraries."
	@echo "That takes two to five minutes on two cores, and a few seconds from then on."
	@$(MAKE) --no-print-directory --silent static
	@flags=(--cache /var/tmp/reprosign-demo-$$UID); \
	if [[ ! -t 0 || ! -t 1 ]]; then \
		flags+=(--once); \
		$(if $(filter --once%,$(ARGS)),,echo "Without a terminal, the demo ends by itself. To keep its dashboard open, run: make demo ARGS=--once=false";) \
	fi; \
	exec bin/reprosign-demo "$${flags[@]}" $(ARGS)

.PHONY: build
build: static ## Build all programs into bin/; reprosign-pkcs11 only if there is a C compiler
	@if $$($(GO) env CC) -E -include dlfcn.h - </dev/null &>/dev/null; then \
		echo '$(BUILD_PKCS11)'; $(BUILD_PKCS11); \
	else echo "No C compiler with the headers of libc: reprosign-pkcs11 is not built. Only PKCS #11 devices need it."; fi

.PHONY: static
static:
	@.ci/setup build
	$(GO) build -ldflags "-X github.com/reprosign/reprosign/internal/service/about.version=$$(.ci/version)" -o bin/ ./cmd/...

.PHONY: dist
dist: ## Build packages, tarballs and a container image into dist/, for amd64 and arm64
	@.ci/setup dist
	@rm -rf dist
	@GO="$(GO)" .ci/dist dist

.PHONY: site
site: static ## Build the manual as a web site into site/
	@.ci/setup site
	@rm -rf site
	@GO="$(GO)" .ci/site bin site

.PHONY: image
image: ## As root: build the system for the signer's host into image/, without signing it
	@.ci/setup image
	@GO="$(GO)" .ci/image build image

.PHONY: sign-image
sign-image: ## As root: check and sign that system: make sign-image ROOT_HASH=HASH KEY=FILE CERTIFICATE=FILE
	@.ci/setup image
	@.ci/image sign image

# The linters and the compiler trade memory for time, up to a limit.
check: export GOGC       := 400
check: export GOMEMLIMIT := 6GiB

.PHONY: check
check: ## Check formatting, lint, and look for dead code and changes of the Go API
	@.ci/setup check
	@out=$$($(TOOL) gofumpt -l .); test -z "$$out" || { echo "gofumpt would change:"; echo "$$out"; exit 1; }
	$(TOOL) golangci-lint run --allow-parallel-runners ./...
	@# -n names the tool without running it: with cgo, go would compile it again.
	@# With -trimpath, the cached output of cgo can name the files of another checkout.
	lint=$$($(TOOL) -n golangci-lint); CGO_ENABLED=1 GOFLAGS= $$lint run --allow-parallel-runners $(PKCS11)
	@deadcode=$$($(TOOL) -n deadcode); out=$$(CGO_ENABLED=1 $$deadcode $(PKCS11)); test -z "$$out" || { echo "$$out"; exit 1; }
	@# Examples that need a server are compiled but never run.
	@out=$$($(TOOL) deadcode -test -tags e2e,long,bench,image ./... | sed '/example_test\.go:.* unreachable func: Example[A-Za-z]*$$/d'); test -z "$$out" || { echo "$$out"; exit 1; }
	GO="$(GO)" .ci/api
	@# Debian's mypy comes first: it finds Debian's package cryptography.
	PATH="/usr/bin:$$PATH" mypy --strict --no-error-summary --cache-dir=/dev/null examples/python internal/source/project/rules
	PATH="/usr/bin:$$PATH" mypy --strict --no-error-summary --cache-dir=/dev/null --scripts-are-modules deploy/key-programs/*

# This is not part of check, which must work without micromamba.
.PHONY: check-workflows
check-workflows: ## Check the files in .github with actionlint and zizmor
	@.ci/setup workflows
	PATH="$$PATH:$(CONDA_TOOLS)/actionlint/bin" actionlint
	PATH="$$PATH:$(CONDA_TOOLS)/zizmor/bin" zizmor --offline --quiet --strict-collection --persona=pedantic .github

.PHONY: test
test: ## Run the unit tests and one signing cycle of each kind; RACE=1 adds the race detector
	@.ci/setup test
	@$(TEST) -timeout 10m ./...

# The tests in cycle run all parties in one process, so the detector sees most of their goroutines there.
.PHONY: test-race
test-race: ## Run the signing cycles and the tests of the signer and the log with the race detector
	@.ci/setup test
	@GO="$(GO)" RACE=all .ci/test -timeout 10m ./internal/test/cycle ./signer ./coordinator/sequencer

# Each test runs an installation, whose requests time out without CPU. So only one package runs for
# each core, with two tests at a time.
.PHONY: test-e2e
test-e2e: ## Test crashes, replicas, restores, the first guide and upgrades; RACE=1 as above
	@.ci/setup e2e
	@$(TEST) -p $$(nproc) -parallel 2 -timeout 1h -tags e2e -run '^TestE2E' $$(.ci/packages TestE2E)

.PHONY: test-long
test-long: ## Run the remaining tests, and every fuzz target for FUZZTIME; PARTS="guides fuzz" runs only these parts
	@GO="$(GO)" RACE="$(RACE)" FUZZTIME="$(FUZZTIME)" .ci/long $(PARTS)

.PHONY: test-image
test-image: ## As root: build the signer's image, and boot it in QEMU
	@.ci/setup test-image
	shellcheck -x $$(grep -rlE '^#(!| shellcheck shell)' deploy/image)
	@$(TEST) -v -timeout 3h -tags e2e,image -run '^TestImage' ./internal/test/image

.PHONY: test-portable
test-portable: ## As root: run the demo and the tests on a minimal Debian 13, as a user and as Docker's root
	.ci/portable

.PHONY: test-future
test-future: ## As root: run the tests with a clock that is 400 days ahead, then 5 years
	.ci/future 400 make test
	.ci/future 1826 make test

.PHONY: bench
bench: ## Measure: benchmarks, then the load tests (build tag bench)
	@.ci/setup bench
	$(GO) test -run '^$$' -bench . -benchmem $$(.ci/packages Benchmark)
	$(GO) test -tags e2e,bench -run '^TestBench' -v -p 1 -timeout 3h $$(.ci/packages TestBench)

.PHONY: screenshots
screenshots: static ## As root on Debian 12: make the manual's pictures of the dashboard
	@.ci/setup screenshots
	.ci/screenshots bin docs/guides

.PHONY: setup
setup: ## Install what any target needs
	@.ci/setup all
