# What to do with this tree. Each target first checks that the machine has
# what the target requires (.ci/setup); as root on Debian or Ubuntu it installs it.

SHELL       := /bin/bash
.SHELLFLAGS := -euo pipefail -c

GO       ?= go
TOOL     := $(GO) tool -modfile=tools/check.mod
# A count, not a time: go test may take the end of a time for a failure.
FUZZTIME ?= 5000x
ARGS     ?=
RACE     ?=
# Tests of cmd that take minutes each, and one that mostly waits. They run beside the other long tests.
LONGEST  := LastsTenYears$$|^TestLongPackages$$|^TestLongRecentDebianPackages|^TestLongRealProjects
WAITING  := ForTenMinutes$$
LONG      = $(GO) test -tags long -vet=off -shuffle=on -timeout 70m
# Many tests wait for a server or a deadline, so more of them run at once than there are cores.
# Under the race detector the cores are busy without that.
OVERLAP   = -p $$(($$(nproc) + 1)) -parallel 4
# The race detector requires cgo. The programs that tests build do not.
# By default it also sleeps a second at the end of each test binary.
RACING    = -race -exec 'env CGO_ENABLED=0 GORACE=atexit_sleep_ms=0'

# The one program that requires cgo. Without cgo, patterns such as ./... leave it out.
PKCS11   := ./cmd/reprosign-pkcs11
BUILD_PKCS11 = CGO_ENABLED=1 $(GO) build -ldflags "-X main.version=$$(.ci/version)" -o bin/ $(PKCS11)

# Every target compiles as make dist does. So they test what is shipped, and share the build cache.
export CGO_ENABLED := 0
export GOFLAGS     := $(shell $(GO) env GOFLAGS 2>/dev/null) -trimpath

.PHONY: help
help: ## Show this list
	@sed -n 's/^\([a-z-]*\):.*## /\1\t/p' $(MAKEFILE_LIST) | column -t -s $$'\t'

.PHONY: demo
demo: static ## Run the whole signing cycle on this machine: make demo ARGS="…"
	@.ci/setup demo
	@exec bin/reprosign-demo --cache /var/tmp/reprosign-demo-$$UID $(ARGS)

.PHONY: build
build: static ## Build all programs into bin/; reprosign-pkcs11 only if there is a C compiler
	@if $$($(GO) env CC) -E -include dlfcn.h - </dev/null &>/dev/null; then \
		echo '$(BUILD_PKCS11)'; $(BUILD_PKCS11); \
	else echo "No C compiler with the headers of libc: reprosign-pkcs11 is not built. Only PKCS #11 devices need it."; fi

.PHONY: static
static:
	@.ci/setup build
	$(GO) build -ldflags "-X github.com/reprosign/reprosign/internal/program.version=$$(.ci/version)" -o bin/ ./cmd/...

.PHONY: dist
dist: ## Build packages, a tarball and a container image into dist/, for amd64 and arm64
	@.ci/setup dist
	@rm -rf dist
	@GO="$(GO)" .ci/dist dist

.PHONY: check
check: ## Check formatting, lint, and look for dead code and changed exported names
	@.ci/setup check
	@out=$$($(TOOL) gofumpt -l .); test -z "$$out" || { echo "gofumpt would change:"; echo "$$out"; exit 1; }
	$(GO) vet ./...
	$(GO) vet -tags long,bench ./...
	CGO_ENABLED=1 $(GO) vet $(PKCS11)
	@out=$$($(GO) fix -diff ./... 2>&1; CGO_ENABLED=1 $(GO) fix -diff $(PKCS11) 2>&1) || true; test -z "$$out" || { echo "go fix would change:"; echo "$$out"; exit 1; }
	$(TOOL) golangci-lint run --allow-parallel-runners ./...
	@# -n names the tool without running it: with cgo, go would compile it again.
	lint=$$($(TOOL) -n golangci-lint); CGO_ENABLED=1 $$lint run --allow-parallel-runners $(PKCS11)
	@deadcode=$$($(TOOL) -n deadcode); out=$$(CGO_ENABLED=1 $$deadcode $(PKCS11)); test -z "$$out" || { echo "$$out"; exit 1; }
	@# Examples that need a server are compiled but never run.
	@out=$$($(TOOL) deadcode -test -tags long,bench ./... | sed '/example_test\.go:.* unreachable func: Example$$/d'); test -z "$$out" || { echo "$$out"; exit 1; }
	GO="$(GO)" .ci/api
	@# Debian's mypy comes first: it finds Debian's package cryptography.
	PATH="/usr/bin:$$PATH" mypy --strict --no-error-summary --cache-dir=/dev/null examples/python internal/project/rules

.PHONY: test
test: ## Run the tests, in random order; RACE=1 adds the race detector
	@.ci/setup test
	@# make check runs vet. Fewer garbage collections save time in the linker.
	GOGC=400 $(if $(RACE),CGO_ENABLED=1) $(GO) test $(if $(RACE),$(RACING),$(OVERLAP)) -vet=off -shuffle=on -timeout 10m ./...

.PHONY: test-long
test-long: ## Run the long tests (build tag long), and every fuzz target for FUZZTIME
	@.ci/setup long
	@# The three parts below need the same packages, and would each compile them.
	$(GO) test -tags long -vet=off -run '^$$' ./internal/test/e2e >/dev/null
	$(LONG) -run '$(WAITING)' ./internal/test/e2e & waiting=$$!; \
	{ $(LONG) -parallel 2 -run '$(LONGEST)' ./internal/test/e2e && GO="$(GO)" .ci/fuzz $(FUZZTIME); } & longest=$$!; \
	status=0; $(LONG) -run '^TestLong' -skip '$(WAITING)|$(LONGEST)' $$(.ci/packages TestLong) || status=1; \
	wait $$waiting || status=1; wait $$longest || status=1; exit $$status

.PHONY: bench
bench: ## Measure: benchmarks, then the load tests (build tag bench)
	@.ci/setup bench
	$(GO) test -run '^$$' -bench . -benchmem ./...
	$(GO) test -tags bench -run '^TestBench' -v -p 1 -timeout 3h ./...

.PHONY: setup
setup: ## Install what any target needs
	@.ci/setup all
