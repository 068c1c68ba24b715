# The checks have three tiers: make test, make ci and make nightly. See docs/internals/testing.md.
# Tools are pinned in tools/NAME.mod and built on first use.

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.ONESHELL:
.DEFAULT_GOAL := help

# How long fuzz and sim run, as a Go duration.
DURATION ?= 60s
# The seed of the nightly targets. Without one, each run picks a new one and prints it.
SEED ?= $(shell date +%s)
# How many schedules sim-runs and linear run.
RUNS ?= 300
# Which benchmarks, and how often each; benchstat wants at least 6 runs.
BENCH ?= .
COUNT ?= 1

# The build tags of the integration and nightly tests.
TAGS := integration,nightly

# An archive without git history, and a repository without tags, still build.
VERSION = $(shell deploy/version.sh)

# go tool ignores the build flags in GOFLAGS, so it would compile the standard library a second time
# in CI. go run does not, and also caches the executable.
tool = $(LESS_GC) go run -modfile=tools/$(1).mod $(3) $(2)
GOLANGCI = $(call tool,golangci-lint,github.com/golangci/golangci-lint/v2/cmd/golangci-lint)
BUF = $(call tool,buf,github.com/bufbuild/buf/cmd/buf,$(call unoptimized,github.com))
BENCHSTAT = $(call tool,benchstat,golang.org/x/perf/cmd/benchstat)

# The compiler, the linters and the untagged tests trade memory for CPU time.
LESS_GC := GOGC=400 GOMEMLIMIT=3GiB
# COMPILE compiles packages and their tests into the build cache, without linking.
COMPILE := $(LESS_GC) go list -export -deps -test >/dev/null
# Linking takes longer than most tests, and less time without symbols. make lint runs go vet.
# go test repeats only the tests whose code or files have changed, unless CI_ALL=1 is set.
REPEAT := $(if $(CI_ALL),-count=1)
GO_TEST := $(LESS_GC) go test -ldflags='-s -w' -vet=off $(REPEAT)
# unoptimized turns optimization off below the given import paths. It is for large dependencies that
# take minutes to compile and run for seconds.
unoptimized = $(foreach path,$(1),-gcflags='$(path)/...=-N -l -dwarf=false')

# except lists all packages but those in the given directories; dir/... includes subdirectories.
except = $(filter-out $(addprefix github.com/leased-io/leased/,$(1:%/...=%) $(subst ...,%,$(1))),\
	$(shell go list $(2) ./...))

# The other targets. Their recipes run in this directory. sdk defines prerequisites of later files.
include $(addsuffix /targets.mk,sdk bench deploy spec test test/jepsen-lite tools)

# The targets that a contributor needs first.
FIRST_TARGETS := demo build test integration fmt lint docs ci mutants nightly

.PHONY: help
help: ## list the main targets; ALL=1 lists all
	@for target in $(if $(ALL),'[a-z-]+',$(FIRST_TARGETS)); do
		awk -F ':.*## ' "/^$$target:.*## /"' { printf "  %-19s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)
	done
	$(if $(ALL),,echo "make help ALL=1 lists all targets. docs/internals/testing.md describes the checks.")

.PHONY: build
build: ## build bin/leased
	go build -trimpath -ldflags "-X main.version=$(VERSION)" -o bin/leased ./cmd/leased

# These packages take long to compile and run, and are left to make sweeps.
SWEEPS := spec/twin/explore test/jepsen-lite/... \
	$(addprefix test/properties/,efficiency llm regions spend verdicts)

# The tests in these directories take long to compile and link, and fill the build cache.
# Without LONG=1, make test runs a directory only if it has uncommitted changes.
HEAVY := agent bench cmd gateway node/daemon node/internal spec/twin/timeline \
	$(addprefix internal/,keycsv trafficlog) \
	$(addprefix client/,admin admission clienttest internal/scenarios llm metrics middleware wallet) \
	$(addprefix test/,compat e2e mutants project/reference properties provider)
UNCHANGED = $(foreach dir,$(HEAVY),$(if $(shell git status --porcelain $(dir) 2>/dev/null),,$(dir)))

# Packages already run in parallel, and tests in virtual time use less CPU time on one thread.
.PHONY: test
test: skipped = $(if $(LONG),,$(UNCHANGED))
test: ## tier 1: run the fast tests, which need only Go; LONG=1 adds the long ones; EXCEPT= skips directories
	@$(GO_TEST) $(if $(LONG),,-short -cpu 1) \
		$(call except,$(SWEEPS) $(EXCEPT) $(addsuffix /...,$(skipped)))
	$(if $(LONG),,echo "make test LONG=1 adds the long tests, and these unchanged directories:" $(skipped))

# These packages have integration tests with a target, and a CI step, of their own.
OWN_STEP := bench/gotest bench/table test/compat/install test/compat/upgrade test/project/helm \
	test/e2e/tutorial

.PHONY: integration
integration: ## run the tests with real clusters and subprocesses; PACKAGES= selects
	@.ci/integration $(or $(PACKAGES),$(call except,$(OWN_STEP),-tags integration))

.PHONY: lint
lint: ## run the linters, including go vet
	$(GOLANGCI) run --build-tags '$(TAGS),sdkclients,callers' ./...
	$(BUF) lint

.PHONY: fmt
fmt: ## format the code
	$(GOLANGCI) fmt

# make test LONG=1 fails if one of these files is stale.
.PHONY: docs
docs: ## regenerate the reference pages and the budget file schema
	go test ./cmd/leased ./test/project/reference ./test/e2e/outages -count=1 \
		-run '^(TestCLIReference|TestAPIReference|TestSchemaFile|TestManualShowsTheTable)$$' -rewrite
	go test ./node/internal/metricsdoc -count=1 -rewrite

.PHONY: mutants
mutants: ## check that the tests catch every mutant; ONLY=regexp selects
	go test -tags nightly ./test/mutants -count=1 -timeout 1h -v -run '^TestMutants$$/$(ONLY)'

.PHONY: demo
demo: ## run a cluster and a fleet on this machine, and check the trace
	go run ./cmd/leased demo

# Each line is a stage; see .ci/steps. .ci/inputs lists the steps that run only after a change. In a
# stage, the longest steps come first. Only steps that do not depend on machine speed share the CPUs
# with a compiler. The steps from integration on mostly wait, so background stages use their idle
# time. Background steps must tolerate long pauses, and sync no files, because Raft nodes wait for
# the disk. sdk-scenarios and jepsen-sample tell slow nodes from outages, and sdks compiles, so each
# runs alone.
CI_STAGES = \
	compile,install-sdks,tools \
	build,sdk-typescript-lint \
	'lint,cover,generate-check,fmt-check,alerts,platforms SAMPLE=1&' \
	'test LONG=1 EXCEPT=$$(COVER_PACKAGES),race,sweeps,$(CI_RACE),$(CI_BUILDS)' \
	'sdk-python-lint,shellcheck,rocq&' \
	'integration,tutorials,sdk-python-test,sdk-typescript-test,upgrade' \
	sdk-scenarios \
	helm,journey,node-sdks,demo-check \
	sdks \
	jepsen-sample
CI_RACE := race-client,race-node,race-raft,race-cli,race-agent,race-gateway,race-internal
CI_BUILDS := bench-check,bench-tools,install-check,packages-check

# -trimpath makes the build cache independent of directories, so that install-check and the last
# release reuse the compiled dependencies. No step needs debug information, and lint runs go vet.
CI_GOFLAGS := -trimpath -gcflags=all=-dwarf=false -ldflags=-w -vet=off

.PHONY: ci
ci: ## tier 2: run every check that a change must pass; STEPS= selects targets; CI_ALL=1 skips none
	@unset LEASED_TEST_SEED
	GOFLAGS="$$(go env GOFLAGS) $(CI_GOFLAGS)" MAKE=$(MAKE) .ci/steps ci $(CI_STAGES)

NIGHTLY_STAGES := \
	'ci STEPS=' \
	random \
	race-all \
	race-integration \
	vet \
	platforms \
	'fuzz DURATION=20m' \
	mutants \
	'jepsen DURATION=5m' \
	jepsen-seeds \
	linear \
	'sim-runs RUNS=2000' \
	sim-regional \
	spend \
	utilisation \
	efficiency \
	regions \
	'check-scale DECISIONS=1000000' \
	large-state \
	proof \
	'abuse DURATION=20s' \
	'bench-agent BENCH=Overload' \
	python-sdks \
	sdk-fields \
	sdk-saturation \
	sdk-python-frameworks \
	'sdk-python-test LEASED_ALL_PAIRS=1' \
	'sdk-typescript-test LEASED_ALL_PAIRS=1' \
	sdk-batch \
	traefik \
	helm-live \
	alerts-live \
	'soak DURATION=1h'

.PHONY: nightly
nightly: seed := $(SEED)
nightly: ## tier 3: run random searches and long tests; takes SEED= and STEPS=
	@echo "nightly: make nightly SEED=$(seed)"
	CI_ALL=1 SEED=$(seed) LEASED_TEST_SEED=$(seed) MAKE=$(MAKE) .ci/steps nightly $(NIGHTLY_STAGES)
