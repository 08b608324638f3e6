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
# The program of the packages is static, so these tags leave out all code that loads shared libraries.
# Everything else is compiled without flags, and shares its build cache with a plain go build or go test.
package release vulncheck previous: export GOFLAGS += -trimpath -tags=netgo,osusergo,sqlite_omit_load_extension
# Compilers, linkers, linters and simulations spend a third of their time collecting garbage, unless
# their heaps may grow. The tests that run alone or measure time keep Go's defaults.
ROOMY := build test integration-together race race-build vet lint previous lab sim-equal
$(ROOMY): export GOGC := 400
$(ROOMY): export GOMEMLIMIT := 2GiB

.PHONY: help
help:
	@grep -hE '^(##@ |[a-z-]+:.*## )' $(MAKEFILE_LIST) | sed -E 's/^##@ /\n/; s/^([a-z-]+):.*## /  \1\t/' | expand -t 20 | tail -n +2

##@ The three tiers of tests

# Cached results are not used, because the cache does not know the programs that a test builds. Many
# tests wait, so more packages run at once than there are processors.
.PHONY: test
test: compiler ## Run go test ./..., with only Go and a C compiler
	$(GO) test -count=1 -vet=off -p 4 ./...

.PHONY: test-integration
test-integration: deps ## As root on Debian, test with real proxies, sources, packages and more (ONLY=pattern)
ifdef ONLY
	@[ -n "$$(.ci/tagged integration -list; .ci/tagged alone -list)" ] || { echo "ONLY matches no folder or test of this tier" >&2; exit 2; }
	@.ci/stages 'make integration-together' 'make integration-alone'
else
	@.ci/stages 'idle make race-build sim-memory' 'make integration-together' 'make integration-alone' 'make sim-sqlite' 'make race-roles'
endif

.PHONY: test-idle
test-idle: cross-compiler ## As root on an idle machine, run all targets of the third tier: several hours
	@.ci/stages $(patsubst %,'make %',test-timing race test-release test-accidents test-incidents test-probes test-routes test-spot test-hosts test-week test-kubernetes soak claims)

# With more packages at once, two processors are so overloaded that handshakes can time out.
.PHONY: integration-together
integration-together: $(TOOLS)/gotestsum
	.ci/tagged integration -p 4 -timeout 30m

# Each of these tests needs about half a processor, so two run at once. Fifty nodes need both processors.
.PHONY: integration-alone
integration-alone: $(TOOLS)/gotestsum
	EXCEPT=FiftyHosts .ci/tagged alone -p 2 -parallel 1 -timeout 30m || status=$$?; \
	  if .ci/tagged alone -list | grep FiftyHosts >/dev/null; then ONLY=FiftyHosts .ci/tagged alone; fi; exit $${status:-0}

##@ The third tier, in parts (as root)

IDLE := $(GO) test -tags integration,idle -vet=off -count=1 -v

OWN_TARGET := e2e/(failure/incidents TestTheFirstLine|install/(hosts |kubecluster |packaged TestTheRelease)|traffic/((homefirst|routes) .*InTime|homefirst TestProbes|spot .*FiveTimes))
.PHONY: test-timing
test-timing: deps ## Run the tests that measure time, and have no target below (ONLY=pattern)
	@.ci/tagged idle -list | grep . >/dev/null || { echo "ONLY matches no folder or test of this tier" >&2; exit 2; }
	REPEAT='make test-timing' EXCEPT='$(OWN_TARGET)' .ci/tagged idle -p 1 -parallel 1 -timeout 1h

.PHONY: test-accidents
test-accidents: deps ## Play 31 accidents outside a region, and judge its requests and deploy times (ONLY=pattern)
	cd cmd/firebreak/e2e/traffic/homefirst && $(GO) test -tags integration,idle -vet=off -count=1 -timeout 1h -run 'InTime/$(ONLY)'

.PHONY: test-incidents
test-incidents: deps ## Play 20 incidents from the manual, and judge the first line of status and of the page (ONLY=pattern)
	$(IDLE) ./cmd/firebreak/e2e/failure/incidents -timeout 1h -parallel 3 -run 'TestTheFirstLine/$(ONLY)'

.PHONY: test-probes
test-probes: deps ## Cut a region's power, and stop Firebreak for 15 minutes, behind five proxies (ONLY=PowerCut, FOR=1m)
	$(IDLE) -timeout 1h -parallel 4 -run '^TestProbes.*$(ONLY)' ./cmd/firebreak/e2e/traffic/homefirst -outage $(or $(FOR),15m)

.PHONY: test-routes
test-routes: deps ## Time new routes beside 2,000 others at five proxies (ONLY=nginx, PRIVATE=1)
	$(IDLE) -timeout 30m -run 'InTime/$(ONLY)' ./cmd/firebreak/e2e/traffic/routes $(if $(PRIVATE),-private)

.PHONY: test-spot
test-spot: deps ## Replace each of seven short-lived hosts five times, and judge every request (ONLY=oldest or random)
	$(IDLE) -timeout 30m -run 'FiveTimes/$(ONLY)' ./cmd/firebreak/e2e/traffic/spot

.PHONY: test-hosts
test-hosts: deps ## Follow the README on hosts with real systemd and Docker (ONLY=pattern, REBOOTS=10)
	@.ci/hosts-deps
	$(IDLE) -timeout 2h -run '$(ONLY)' -skip BadWeek ./cmd/firebreak/e2e/install/hosts

.PHONY: test-week
test-week: ## Play a bad week of overlapping incidents on such hosts, and judge every request (SEED=1, FOR=1h)
	@.ci/hosts-deps
	$(MAKE) package
	LAB=week $(IDLE) -timeout 0 -run BadWeek ./cmd/firebreak/e2e/install/hosts -seed $(or $(SEED),1) -for $(or $(FOR),1h)

.PHONY: test-kubernetes
test-kubernetes: downloads ## Follow the guides on a real Kubernetes cluster, and judge every request (ONLY=pattern)
	@.ci/kubernetes-deps
	$(IDLE) -timeout 1h -run '$(ONLY)' ./cmd/firebreak/e2e/install/kubecluster

.PHONY: test-release
test-release: release $(TOOLS)/versitygw ## On amd64, after make deps, test arm64, the images, a second build and go install (ONLY=pattern, COLD=1)
	$(IDLE) -timeout 2h -run 'TestTheRelease/$(ONLY)' ./cmd/firebreak/e2e/install/packaged

.PHONY: soak
soak: lab deps ## For 30 minutes, look for leaks, and run the long scenarios and fresh seeds (FOR=10m; SEED=n repeats a run)
	.ci/soak $(or $(FOR),30m) $(SEED)

# The commands of the page say go run too, so all share one program in the build cache.
.PHONY: claims
claims: compiler ## Run and check every command in docs/claims.md (SHORT=1, ONLY=word, CORROSION=program, REWRITE=1)
	$(GO) run ./cmd/lab claims $(if $(SHORT),-short) $(if $(REWRITE),-rewrite) -only '$(ONLY)'

##@ Build and run

.PHONY: compiler
compiler:
	@if [ "$$($(GO) env CGO_ENABLED)" != 1 ] || ! command -v $(firstword $(shell $(GO) env CC)) >/dev/null; then \
	  echo "A C compiler is needed, because SQLite is written in C. On Debian: apt-get install gcc libc6-dev" >&2; exit 1; fi

.PHONY: build
build: compiler ## Build bin/firebreak
	$(GO) build -ldflags '$(LDFLAGS)' -o bin/firebreak ./cmd/firebreak

.PHONY: lab
lab: compiler ## Build bin/lab: the simulator, the benchmarks and the claim checker
	$(GO) build -buildvcs=false -ldflags -w -o bin/lab ./cmd/lab

.PHONY: demo
demo: build ## Run a dev fleet with light traffic until Ctrl-C (EXIT_AFTER=20s: check the fleet after 20 s and exit)
	bin/firebreak dev --traffic 20/s $(if $(EXIT_AFTER),--exit-after $(EXIT_AFTER))

.PHONY: package
package: build $(TOOLS)/nfpm ## Build a tarball, a deb and an rpm of a static program for this machine in dist/
	deploy/package/build $(TOOLS)/nfpm '$(LDFLAGS)' dist

.PHONY: image
image: package ## On Debian, also build this machine's container image in dist/, as an archive for podman load or docker load
	deploy/package/image dist/firebreak-*.tar.gz
	cd dist && sha256sum firebreak* >SHA256SUMS

.PHONY: release vulncheck
release: cross-compiler vulncheck build $(TOOLS)/nfpm ## On Debian, build the packages and images for amd64 and arm64 in dist/release/, with the C library's source
	deploy/package/release $(TOOLS)/nfpm '$(LDFLAGS)'

.PHONY: cross-compiler
cross-compiler: compiler
	@for arch in amd64 arm64; do deploy/package/for-arch $$arch true; done

# govulncheck cannot read the library of a newer Go than its own, so an earlier build may not do.
vulncheck: ## Check that a release calls no Go code with a known vulnerability (VULNDB=url)
	$(GO) build -C internal/tools/vuln -o $(TOOLS)/ golang.org/x/vuln/cmd/govulncheck
	deploy/package/vulncheck $(TOOLS)/govulncheck

.PHONY: deps downloads programs
deps: ## As root on Debian, install and build everything that the integration tier uses
	@.ci/deps -check
	$(MAKE) -j2 --output-sync=recurse downloads programs
downloads:
	@.ci/deps
programs:
	$(MAKE) -j1 $(TOOLS)/gotestsum $(TOOLS)/versitygw $(TOOLS)/pebble $(TOOLS)/caddy $(TOOLS)/nfpm build previous package
	.ci/previous-deb $(TOOLS)/previous $(TOOLS)/nfpm

.PHONY: previous
previous: compiler ## Build the previous release from the git history into .tools/previous
	@.ci/previous $(TOOLS)/previous

.PHONY: clean
clean: ## Remove bin/, dist/ and .tools/
	rm -rf bin dist $(TOOLS)

##@ Checks and simulations

.PHONY: check static
check: static test ## Run the static checks and make test
static: fmt-check tidy-check generate-check vet lint ## Check format, go.mod and generated code, and run vet and lint with all build tags

# The run without tags finds code that only tagged tests use.
ALL_TAGS := integration,alone,idle

.PHONY: fmt-check
fmt-check:
	@out=$$(git ls-files '*.go' | grep -v '\.pb\.go$$' | xargs gofmt -l); \
	  if [ -n "$$out" ]; then echo "gofmt would change:"; echo "$$out"; exit 1; fi

.PHONY: vet
vet:
	$(GO) vet ./...
	$(GO) vet -tags $(ALL_TAGS) ./...
	$(GO) vet -tags integration,idle ./...

.PHONY: lint
lint: $(TOOLS)/staticcheck
	$(TOOLS)/staticcheck ./...
	$(TOOLS)/staticcheck -tags $(ALL_TAGS) ./...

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

.PHONY: race race-roles race-build
race: $(TOOLS)/gotestsum ## As root, after make deps, run the short tests of concurrent packages under the race detector (ONLY=folder)
	.ci/gotest 'make race' "$$(.ci/concurrent)" -tags integration -race -short -p 4 -timeout 20m
# The tests of these packages run a whole role, client or fleet in one process, so the detector also
# watches the packages below them.
race-roles race-build: export ONLY := ^(region|global|router|router/edge|router/catalog|internal/client|internal/dev/session|cmd/firebreak/internal/run)[ ]
race-roles: race ## Run only the tests of whole roles under the race detector, as the integration tier does
# Compiles the tests of race-roles into the build cache, and neither links nor runs them.
race-build:
	$(GO) list -tags integration -race -test -export $$(.ci/concurrent) >/dev/null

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

# Real databases limit the time of a statement, so these seeds never run at idle priority.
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
	@lab='$(SIMULATE) -once' race='$(GO) test -race -vet=off -count=1 -timeout 0 -v ./internal/lab/sim/kernel -run PrintTheirTraces'; \
	for how in "GOMAXPROCS=1 $$lab" "GOMAXPROCS=2 $$lab" "GOMAXPROCS=2 $$race"; do \
	  out=$$(env $$how -seeds $(SIM_EQUAL)) || { echo "$$out"; exit 1; }; \
	  got=$$(grep -oE '[0-9]+ events|traces [0-9a-f]+' <<< "$$out" | xargs); \
	  echo "$$how -seeds $(SIM_EQUAL): $$got"; \
	  if [ "$$got" != "$${first:=$$got}" ]; then echo "the simulator is not deterministic: the same seeds gave different traces"; exit 1; fi; \
	done

.PHONY: mutants
mutants: ## Disable each replication rule in turn, and check that the simulator detects it
	$(GO) test -count=1 -v -timeout 30m -run TestMutants ./internal/lab/sim -mutant-seeds 2000 | grep -v --line-buffered '^=== '

.PHONY: sim-long
sim-long: lab ## Run long simulations with new seeds and up to 256 nodes (SIM_LONG=1h for each of three stages)
	$(SIMULATE) -seed $$(date +%s) -seeds 1000000 -for $(SIM_LONG) -must-hit
	$(SIMULATE) -seed $$(date +%s) -seeds 1000000 -for $(SIM_LONG) -sqlite -once
	$(SIMULATE) -seed $$(date +%s) -seeds 1000000 -for $(SIM_LONG) -regions 1 -nodes 256 -globals -1 -actions 300
	$(GO) test -count=1 -timeout 0 ./internal/lab/sim/bordersim -run Seeds -seed $$(date +%s) -seeds 20000
	$(SIMULATE) -contain all -seeds 200

SEEDED = $$($(GO) list -tags integration -f '{{.ImportPath}} {{.TestImports}} {{.XTestImports}}' ./... | grep '/testkit/seeded[] ]' | cut -d' ' -f1)
.PHONY: properties
properties: ## As root, after make deps, run the packages that have property tests with other seeds (SEED=n)
	FIRST_SEED=$(SEED) $(GO) test -tags integration -count=1 -vet=off -p 4 -timeout 30m $(SEEDED)

.PHONY: fuzz
fuzz: compiler ## Run each fuzz test with new inputs for 20 seconds: about an hour (FOR=1m, ONLY=pattern)
	@.ci/fuzz $(or $(FOR),20s)

.PHONY: bench
bench: lab ## Measure against the targets, within 10 minutes, and print a verdict for each figure (ONLY=path,proxy, PROGRAM=/usr/bin/firebreak)
	bin/lab bench $(if $(ONLY),-only '$(ONLY)') $(if $(PROGRAM),-program '$(PROGRAM)')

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

# The newest Caddy. Built as a tool, it does not know its own version.
CADDY := github.com/caddyserver/caddy/v2
$(TOOLS)/caddy: internal/tools/caddy/go.mod
	@mkdir -p $(TOOLS)
	rm -f $@
	$(GO) build -C internal/tools/caddy -o $@ \
	  -ldflags "-s -w -X $(CADDY).CustomVersion=$$($(GO) list -C internal/tools/caddy -m -f '{{.Version}}' $(CADDY))" $(CADDY)/cmd/caddy
