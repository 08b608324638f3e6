# Two commands do everything on a fresh machine: `make demo` and `make test`.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help

TOOLS := $(CURDIR)/.tools
# The release number is in internal/fleet/release. The program appends this commit to it, as
# TIME.HASH. Without git, COMMIT is empty.
COMMIT = $(shell TZ=UTC git log -1 --no-show-signature --date=format-local:%Y%m%d%H%M%S --format=%cd.%H 2>/dev/null | cut -c-23)
DIRTY = $(if $(shell git --no-optional-locks status --porcelain 2>/dev/null),.dirty)
# -s -w strips the symbol table and the debugging information. Stack traces and profiles do not
# need them. For a debugger, use go build.
LDFLAGS = -s -w -X main.commit=$(COMMIT)$(DIRTY)
GO ?= go
# Programs and tests are compiled alike, so each package is compiled once. The tags leave out all
# code that loads shared libraries, which the static program of the packages cannot do.
COMPILE := -trimpath -tags=netgo,osusergo,sqlite_omit_load_extension
export GOFLAGS := $(COMPILE) $(filter-out $(COMPILE),$(GOFLAGS))
# No test gets a second try. The target vet checks everything once, so the tests need not. Packages
# that start fleets mostly wait, so more of them run at once than there are processors. With
# eight at once, two processors are so overloaded that handshakes can time out.
RESULTS := $(TOOLS)/results
TEST = $(TOOLS)/gotestsum --format pkgname --format-hide-empty-pkg --hide-summary skipped \
  --jsonfile $(RESULTS)/$@.json --packages="$(1)" -- -vet=off $(2)
# Property tests get the same seeds in every run. make soak gives them fresh ones.
export RAPID_SEED ?= 1

.PHONY: help
help: ## Print this help
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | sed 's/:.*## /\t/' | expand -t 14

.PHONY: compiler
compiler:
	@if [ "$$($(GO) env CGO_ENABLED)" != 1 ] || ! command -v $$($(GO) env CC | cut -d' ' -f1) >/dev/null; then \
	  echo "A C compiler is needed, because SQLite is written in C. On Debian: apt-get install gcc libc6-dev" >&2; exit 1; fi

.PHONY: build
build: compiler ## Build bin/firebreak
	$(GO) build -trimpath -ldflags '$(LDFLAGS)' -o bin/firebreak ./cmd/firebreak

.PHONY: lab
lab: compiler ## Build bin/lab: the simulator, the benchmarks and the claim checker
	$(GO) build -buildvcs=false -ldflags -w -o bin/lab ./cmd/lab

.PHONY: demo
demo: build ## Run a dev fleet with light traffic until Ctrl-C (EXIT_AFTER=20s: check the fleet after 20 s and exit)
	bin/firebreak dev --traffic 20/s $(if $(EXIT_AFTER),--exit-after $(EXIT_AFTER))

# Two groups of stages share the machine. The tests in the foreground have timeouts, and often
# wait. The background only computes. It gets a processor only while the foreground wants none.
TIMES := $(TOOLS)/times
.PHONY: test foreground background
test: ## Run everything that CI runs: install test dependencies, run all tests, and list those that were skipped
	@rm -rf $(RESULTS) $(TIMES) && mkdir -p $(RESULTS) $(TIMES)
	@.ci/stages $(TIMES)/at-first form-check deps && $(MAKE) -j2 foreground background || status=$$?; \
	  tail -v -n +1 $(TIMES)/* | sed 's|$(TIMES)/||'; echo "make test took $$SECONDS s"; \
	  [ -z "$${status:-}" ] || exit $$status
	@$(GO) run ./cmd/lab/skipped $(RESULTS)/*
foreground:
	@.ci/stages $(TIMES)/$@ go-test alone sim-sqlite race+claims-short+package-test
background:
	@chrt --idle 0 .ci/stages $(TIMES)/$@ race-build vet lint sim-memory

# Compilers, linters and simulations spend a third of their time collecting garbage, unless their
# heaps may grow. The timing-sensitive tests, the claims and the package keep Go's defaults.
ROOMY := go-test check race race-build vet lint previous lab sim-equal
$(ROOMY): export GOGC := 400
$(ROOMY): export GOMEMLIMIT := 2GiB

# The packages that wait longest come first, so that no processor is idle at the end. Cached results
# are not used, because the cache does not know the programs that a test builds or runs.
.PHONY: go-test
go-test: $(TOOLS)/gotestsum
	$(call TEST,./cmd/... ./internal/ops/join ./router ./region ./region/compat ./...,-p 4 -count=1 -timeout 30m)

# Each of these tests needs about half a processor, so two run at once.
.PHONY: alone
alone: export ALONE := 1
alone: $(TOOLS)/gotestsum ## Run the timing-sensitive tests, two at a time (keep the machine otherwise idle)
	@.ci/callers tests alone.Require >/dev/null
	$(call TEST,$$(.ci/callers packages alone.Require),-p 2 -parallel 1 -count=1 -timeout 30m -run "$$(.ci/callers tests alone.Require)")

.PHONY: deps downloads programs
deps: ## Install the test dependencies (Debian packages only when run as root)
	$(MAKE) -j2 --output-sync=recurse downloads programs
downloads:
	@.ci/deps
programs:
	$(MAKE) -j1 $(TOOLS)/versitygw $(TOOLS)/pebble previous

.PHONY: previous
previous: compiler ## Build the previous release from the git history into .tools/previous
	@.ci/previous $(TOOLS)/previous

.PHONY: check
check: static $(TOOLS)/gotestsum ## Run the quick checks: format, vet, lint, go.mod, generated code and short tests
	$(call TEST,./...,-p 6 -short -timeout 5m)

.PHONY: static form-check
static: form-check vet lint
form-check: fmt-check tidy-check generate-check

.PHONY: fmt-check
fmt-check:
	@out=$$(git ls-files '*.go' | grep -v '\.pb\.go$$' | xargs gofmt -l); \
	  if [ -n "$$out" ]; then echo "gofmt would change:"; echo "$$out"; exit 1; fi

.PHONY: vet
vet:
	$(GO) vet ./...

.PHONY: lint
lint: $(TOOLS)/staticcheck
	$(TOOLS)/staticcheck ./...

.PHONY: tidy-check
tidy-check:
	$(GO) mod tidy -diff

.PHONY: generate
generate: $(TOOLS)/stamp ## Lint the proto files, then regenerate their Go code and checksums
	cd proto && $(TOOLS)/buf lint && PATH="$(TOOLS):$$PATH" $(TOOLS)/buf generate
	cd proto && find . -type f ! -name checksums | LC_ALL=C sort | xargs sha256sum >checksums

# Building buf takes longer than most tests, so only make generate runs it.
.PHONY: generate-check
generate-check:
	@cd proto && find . -type f ! -name checksums | LC_ALL=C sort | xargs sha256sum | cmp -s - checksums || \
	  { echo "files in proto/ have changed since the code was last generated: run make generate" >&2; exit 1; }

$(TOOLS)/staticcheck: TOOL := honnef.co/go/tools/cmd/staticcheck
$(TOOLS)/gotestsum: TOOL := gotest.tools/gotestsum
$(TOOLS)/staticcheck $(TOOLS)/gotestsum: internal/tools/go.mod
	@mkdir -p $(TOOLS)
	$(GO) build -C internal/tools -o $@ $(TOOL)

$(TOOLS)/stamp: internal/tools/go.mod internal/tools/go.sum go.mod
	@mkdir -p $(TOOLS)
	$(GO) build -C internal/tools -o $(TOOLS)/ github.com/bufbuild/buf/cmd/buf google.golang.org/grpc/cmd/protoc-gen-go-grpc
	$(GO) build -o $(TOOLS)/ google.golang.org/protobuf/cmd/protoc-gen-go
	@touch $@

# The race detector of Go 1.26 can crash when two threads fire timers of one synctest bubble
# (go.dev/issue/78156). One processor would avoid the crash, but it hides races. So the go command
# downloads a release that has the fix.
RACE_TOOLCHAIN := GOTOOLCHAIN=go1.27.3
RACED = $$(.ci/concurrent)
.PHONY: race race-build
race: $(TOOLS)/gotestsum ## Run the short tests of concurrent packages under the race detector
	$(RACE_TOOLCHAIN) $(call TEST,$(RACED),-p 4 -race -short -count=1 -timeout 20m)
# Compiles these tests into the build cache, and neither links nor runs them.
race-build:
	$(RACE_TOOLCHAIN) $(GO) list -race -test -export $(RACED) >/dev/null

# To replay one seed: make sim SEED=157 (and SIM='-nodes 128 …' as the failure says).
SIMULATE := bin/lab sim
SIM_LONG ?= 1h
SIM_EQUAL ?= 30

.PHONY: sim
sim: lab ## Simulate replication: 1,000 seeds on small clusters, each twice, and one on 128 nodes (SEED=n replays a seed)
ifdef SEED
	$(SIMULATE) -v $(SIM) -seed $(SEED)
else
	$(MAKE) -o lab sim-sqlite sim-memory
endif

# Real databases limit the time of a statement, so make test runs these seeds in the foreground.
.PHONY: sim-sqlite sim-memory
sim-sqlite: lab
	$(SIMULATE) -seeds 1 -sqlite
	$(SIMULATE) -seed 5005 -seeds 6 -sqlite -once
sim-memory: lab sim-equal
	$(SIMULATE) -regions 1 -nodes 128 -globals -1 -actions 200 -once
	$(SIMULATE) -seeds 1000 -must-hit
	$(SIMULATE) -contain all -seeds 5

.PHONY: sim-churn
sim-churn: ## Simulate 25,000 hosts that pass through a region of 50, and check that the costs level off
	$(GO) test -count=1 -timeout 0 -v ./internal/lab/sim/churn -run LevelOff -hosts 25000

.PHONY: sim-equal
sim-equal: lab ## Check that the simulator is deterministic on one CPU, on two, and under the race detector
	@lab='$(SIMULATE) -once' race='$(RACE_TOOLCHAIN) $(GO) test -race -vet=off -count=1 -timeout 0 -v ./internal/lab/sim/kernel -run PrintTheirTraces'; \
	for how in "GOMAXPROCS=1 $$lab" "GOMAXPROCS=2 $$lab" "GOMAXPROCS=2 $$race"; do \
	  out=$$(env $$how -seeds $(SIM_EQUAL)) || { echo "$$out"; exit 1; }; \
	  got=$$(grep -oE '[0-9]+ events|traces [0-9a-f]+' <<< "$$out" | xargs); \
	  echo "$$how -seeds $(SIM_EQUAL): $$got"; \
	  if [ "$$got" != "$${first:=$$got}" ]; then echo "the simulator is not deterministic: the same seeds gave different traces"; exit 1; fi; \
	done

SEEDED := 'seeded\.[A-Za-z]+|rapid\.Check'
.PHONY: properties
properties: export FIRST_SEED := $(SEED)
properties: export RAPID_SEED := $(or $(SEED),1)
properties: $(TOOLS)/gotestsum ## Run only the property tests (SEED=n gives them other seeds)
	@.ci/callers tests $(SEEDED) >/dev/null
	@$(call TEST,$$(.ci/callers packages $(SEEDED)),-count=1 -timeout 30m -run "$$(.ci/callers tests $(SEEDED))")

.PHONY: soak
soak: lab deps $(TOOLS)/gotestsum ## As root, for 30 minutes, look for leaks, and run the long scenarios and fresh seeds (FOR=10m; SEED=n repeats a run)
	.ci/soak $(or $(FOR),30m) $(SEED)

# The commands of the page say go run too, so all share one program in the build cache.
.PHONY: claims
claims: compiler ## Run and check every command in docs/claims.md (SHORT=1, ONLY=word, CORROSION=program, REWRITE=1)
	$(GO) run ./cmd/lab claims $(if $(SHORT),-short) $(if $(REWRITE),-rewrite) -only '$(ONLY)'

# The same as a test, so that three claims run at once. The target alone has the
# timing-sensitive claims.
.PHONY: claims-short
claims-short: export CLAIMS := 1
claims-short: $(TOOLS)/gotestsum
	$(call TEST,./internal/lab/claims,-count=1 -parallel 3 -timeout 30m -run ShortForm)

.PHONY: package
package: build $(TOOLS)/nfpm ## Build a tarball, a deb and an rpm of a static program for this machine in dist/
	deploy/package/build $(TOOLS)/nfpm '$(LDFLAGS)' dist

# Go 1.26 has known vulnerabilities in code that the program calls.
release vulncheck test-release: export GOTOOLCHAIN := go1.27.3
.PHONY: release vulncheck test-release
release: cross-compiler vulncheck build $(TOOLS)/nfpm ## On Debian, build the packages and images for amd64 and arm64 in dist/release/
	deploy/package/release $(TOOLS)/nfpm '$(LDFLAGS)'

.PHONY: cross-compiler
cross-compiler: compiler
	@for arch in amd64 arm64; do deploy/package/for-arch $$arch true; done

# govulncheck cannot read the library of a newer Go than its own, so an earlier build may not do.
vulncheck: ## Check that a release calls no Go code with a known vulnerability (VULNDB=url)
	$(GO) build -C internal/tools/vuln -o $(TOOLS)/ golang.org/x/vuln/cmd/govulncheck
	deploy/package/vulncheck $(TOOLS)/govulncheck

test-release: export RELEASED := 1
test-release: export NEED_ALL := 1
test-release: release $(TOOLS)/versitygw ## As root on amd64, after make deps, test arm64, the images, a second build and go install (ONLY=pattern, COLD=1)
	$(GO) test -vet=off -count=1 -v -timeout 2h -run 'TestTheRelease/$(ONLY)' ./cmd/firebreak/e2e/packaged

.PHONY: package-test
package-test: export PACKAGED := 1
package-test: package $(TOOLS)/versitygw $(TOOLS)/gotestsum
	$(call TEST,./cmd/firebreak/e2e/packaged,-count=1 -timeout 30m)

.PHONY: test-hosts
test-hosts: export HOSTS := 1
test-hosts: export NEED_ALL := 1
test-hosts: ## As root, follow the README on hosts with real systemd and Docker (ONLY=pattern, REBOOTS=10)
	@.ci/hosts-deps
	$(MAKE) downloads $(TOOLS)/pebble previous package
	.ci/previous-deb $(TOOLS)/previous $(TOOLS)/nfpm
	$(GO) test -vet=off -count=1 -v -timeout 2h -run '$(ONLY)' ./cmd/firebreak/e2e/hosts

.PHONY: test-week
test-week: ## As root, play a bad week of overlapping incidents on such hosts, and judge every request (SEED=1, FOR=1h)
	@.ci/hosts-deps
	$(MAKE) package
	HOSTS=1 LAB=week $(GO) test -vet=off -count=1 -v -timeout 0 -run BadWeek ./cmd/firebreak/e2e/hosts -week -seed $(or $(SEED),1) -for $(or $(FOR),1h)

.PHONY: test-kubernetes
test-kubernetes: export KUBERNETES := 1
test-kubernetes: export NEED_ALL := 1
test-kubernetes: downloads ## As root, on an idle machine, follow the guides on a real Kubernetes cluster, and judge every request (ONLY=pattern)
	@.ci/kubernetes-deps
	$(GO) test -vet=off -count=1 -v -timeout 1h -run '$(ONLY)' ./cmd/firebreak/e2e/kubernetes

.PHONY: test-accidents
test-accidents: export ACCIDENTS := 1
test-accidents: export NEED_ALL := 1
test-accidents: ## As root, after make deps, play 20 accidents outside a region, and judge its requests and deploy times (ONLY=pattern)
	cd cmd/firebreak/e2e/home && $(GO) test -vet=off -count=1 -timeout 30m -run 'InTime/$(ONLY)'

.PHONY: test-routes
test-routes: export NEED_ALL := 1
test-routes: ## After make deps, on an idle machine, time new routes beside 2,000 others at five proxies (ONLY=nginx, PRIVATE=1)
	$(GO) test -vet=off -count=1 -v -timeout 30m -run 'InTime/$(ONLY)' ./cmd/firebreak/e2e/routes -others 2000 $(if $(PRIVATE),-private)

.PHONY: test-spot
test-spot: export SPOT := 1
test-spot: export NEED_ALL := 1
test-spot: ## After make deps, replace each of seven short-lived hosts five times, and judge every request (ONLY=oldest or random)
	$(GO) test -vet=off -count=1 -v -timeout 30m -run 'FiveTimes/$(ONLY)' ./cmd/firebreak/e2e/spot

$(TOOLS)/nfpm: internal/tools/nfpm/go.mod
	@mkdir -p $(TOOLS)
	$(GO) build -C internal/tools/nfpm -o $@ github.com/goreleaser/nfpm/v2/cmd/nfpm

# An S3 server, for the tests of checkpoints.
$(TOOLS)/versitygw: internal/tools/s3/go.mod
	@mkdir -p $(TOOLS)
	$(GO) build -C internal/tools/s3 -ldflags '-s -w' -o $@ github.com/versity/versitygw/cmd/versitygw

# An ACME server, for the tests of certificates.
$(TOOLS)/pebble: internal/tools/pebble/go.mod
	@mkdir -p $(TOOLS)
	$(GO) build -C internal/tools/pebble -ldflags '-s -w' -o $@ github.com/letsencrypt/pebble/v2/cmd/pebble

.PHONY: mutants
mutants: ## Disable each replication rule in turn, and check that the simulator detects it
	$(GO) test -count=1 -v -timeout 30m -run TestMutants ./internal/lab/sim -mutant-seeds 2000 | grep -v --line-buffered '^=== '

.PHONY: sim-long
sim-long: lab ## Run long simulations with new seeds and up to 256 nodes (SIM_LONG=1h for each of three stages)
	$(SIMULATE) -seed $$(date +%s) -seeds 1000000 -for $(SIM_LONG) -must-hit
	$(SIMULATE) -seed $$(date +%s) -seeds 1000000 -for $(SIM_LONG) -sqlite -once
	$(SIMULATE) -seed $$(date +%s) -seeds 1000000 -for $(SIM_LONG) -regions 1 -nodes 256 -globals -1 -actions 300
	$(GO) test -count=1 -timeout 0 ./internal/lab/sim/proxies -run Seeds -seed $$(date +%s) -seeds 20000
	$(SIMULATE) -contain all -seeds 200

.PHONY: bench
bench: lab ## Measure against the targets, within 10 minutes, and print a verdict for each figure (ONLY=path,proxy, PROGRAM=/usr/bin/firebreak)
	bin/lab bench $(if $(ONLY),-only '$(ONLY)') $(if $(PROGRAM),-program '$(PROGRAM)')

.PHONY: clean
clean: ## Remove bin/, dist/ and .tools/
	rm -rf bin dist $(TOOLS)
