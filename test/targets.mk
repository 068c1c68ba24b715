# The steps of make ci and make nightly that run Go tests. The root Makefile includes this file.

DEMO_DURATION := 8s

# The pure core, and the share of its statements that its own tests must reach.
COVER_PACKAGES := budget internal/budgetfile lease fsm/...
COVER_MIN := 90

# seconds prints a Go duration as whole seconds, or fails.
seconds = awk -v d='$(1)' 'BEGIN { \
	unit["h"] = 3600; unit["m"] = 60; unit["s"] = 1; \
	for (s = d; match(s, /^[0-9]+[hms]/); s = substr(s, RLENGTH + 1)) \
		t += substr(s, 1, RLENGTH - 1) * unit[substr(s, RLENGTH, 1)]; \
	if (s != "" || t < 1) { print "bad duration: " d " (want 90s, 2m, 1h30m)" > "/dev/stderr"; exit 1 } \
	print t }'

.PHONY: sweeps
sweeps: ## run the simulations and property tests that make test leaves out, with fixed seeds
	$(GO_TEST) -timeout 1h $(addprefix ./,$(SWEEPS))

RACE := CGO_ENABLED=1 GORACE=atexit_sleep_ms=10
# -cpu 1 prevents a crash of the race detector (golang/go issue 78156). All timers of a synctest
# bubble share one detector context, and a goroutine that receives from an expired timer runs that
# timer on its own thread (runtime.timer.maybeRunChan). Two threads that do so at once corrupt the
# context. The detector tracks happens-before order, so it finds races without parallel execution.
RACE_TEST := $(RACE) $(GO_TEST) -race -cpu 1 -timeout 30m
# These tests simulate many requests or read long inputs. Only make race-all runs them under the
# detector, which slows them down tenfold.
LONG_UNDER_RACE := TestRetryAfterIsRight|TestFewArePending|TestDriftIsNoticed|TestPhases|TestWrongFilesOfAnySize|TestEveryCommandAcceptsEveryName
race_test = $(RACE_TEST) -skip '^($(LONG_UNDER_RACE))$$' $(addprefix ./,$(1))
# The directories that .ci/inputs lists for the current target.
INPUTS = $(shell sed -n 's/^$@ //p' .ci/inputs)

.PHONY: race
race: ## run the short tests of client, node and transport under the race detector
	@$(call race_test,client node transport) -short

# These run what make race skips: the subpackages, and the tests that call tier.Long.
.PHONY: race-client race-node
race-client race-node:
	@$(call race_test) -short $$(go list $(INPUTS:%=./%/...) | grep -vE '/leased/[a-z]+$$')
	files=$$(grep -rl --include='*_test.go' 'tier\.Long(' $(INPUTS))
	long=$$(awk -F '[ (]' '/^func /{ name = $$2 } /tier\.Long\(/{ print name }' $$files | paste -sd '|')
	$(call race_test) -run "^($$long)$$" $$(dirname $$files | sort -u | sed 's|^|./|')

.PHONY: race-agent race-cli race-gateway race-internal
race-agent race-cli race-gateway race-internal:
	@$(call race_test,$(INPUTS:%=%/...))

.PHONY: race-raft
race-raft: ## run the tests of fsm.FSM and one fault injection run under the race detector
	@replica=$$(sed -nE 's/^func (Test\w+).*/\1/p' fsm/replica*_test.go | paste -sd '|')
	$(RACE_TEST) -run "^($$replica|TestCluster)$$" ./fsm ./test/jepsen-lite/cluster

.PHONY: race-all
race-all: ## run all untagged tests under the race detector
	$(RACE_TEST) ./...

.PHONY: race-integration
race-integration: ## run the tests of make integration under the race detector
	@$(RACE) GOFLAGS="$$(go env GOFLAGS) -race" $(MAKE) --no-print-directory integration

# These nightly tests have a target of their own.
OWN_TARGET := TestAbuse|TestAlerts|TestEfficiency(OnProcesses)?|TestMutants|TestProof|TestSoak

.PHONY: random
random: seed := $(SEED)
random: ## run the tests of all tiers in random order from SEED=, including long searches and sweeps
	@echo "random: make random SEED=$(seed)"
	LEASED_TEST_SEED=$(seed) go test -tags $(TAGS) -count=1 -shuffle=$(seed) -p 1 -timeout 2h \
		-skip '^($(OWN_TARGET))$$' $(call except,$(OWN_STEP),-tags $(TAGS))

.PHONY: page
page: ## look at a node's page in Chromium, on a phone and wide; pictures are in bin/page
	mkdir -p bin/page
	go test -tags $(TAGS) ./node/internal/page -count=1 -v -run '^TestPage(OfKey|OfSome|BehindProxies)?$$' \
		-artifacts -outputdir $(CURDIR)/bin/page

# The other modules come from this machine's module cache. Only those of the last release may be
# downloaded.
.PHONY: install-check
install-check: ## without a checkout, install the command, build a program, and upgrade programs of the last release
	go test -tags integration ./test/compat/install -count=1 -timeout 20m -v

# It builds the last release of the changelog's table, which needs the repository's history.
LAST_RELEASE = $(shell sed -nE 's/^\| [0-9.]+ \| `([0-9a-f]+)` .*/\1/p' CHANGELOG.md | head -n 1)
.PHONY: upgrade
upgrade: ## upgrade a cluster of the last release node by node, roll it back, and upgrade it again, all under load
	@if ! git cat-file -e "$(LAST_RELEASE)^{commit}" 2>/dev/null; then
		echo "upgrade: NOT CHECKED: commit $(LAST_RELEASE) is not here; 'git fetch --unshallow' brings it"
		exit 0
	fi
	go test -tags integration ./test/compat/upgrade -count=1 -timeout 20m -v

# Needs curl, and the ports that the pages name.
.PHONY: tutorials
tutorials: install-sdks ## run the commands of the tutorials and compare their output; WRITE=1 updates the output; FRESH=1 runs the whole README in a fresh clone
	go test -tags integration ./test/e2e/tutorial -count=1 -timeout 25m -v -run '^TestTutorials$$' \
		$(if $(WRITE),-tutorial.write) $(if $(FRESH),-tutorial.fresh -timeout 60m)

# Each entry of COVER_PACKAGES is measured by its own tests alone: the tests of other packages may
# execute its code, but do not check it.
.PHONY: cover
cover: ## fail if the pure core's own tests reach too little of it
	@mkdir -p coverage
	failed=""
	for packages in $(COVER_PACKAGES); do
		profile=coverage/$${packages//[\/.]/}.out
		$(LESS_GC) go test $(REPEAT) -timeout 1h -coverpkg="./$$packages" -coverprofile="$$profile" \
			"./$$packages" || failed+=" $$packages"
		percent=$$(go tool cover -func="$$profile" | awk 'END { print $$NF }')
		echo "cover: $$packages $$percent; see: go tool cover -html=$$profile"
		(($${percent%.*} >= $(COVER_MIN))) || failed+=" $$packages"
	done
	[[ -z $$failed ]] || { echo "cover: failed, or below $(COVER_MIN) %:$$failed"; exit 1; }

# What coverage tells guides the fuzzing, but it takes a build of its own, of all that a target needs.
# A share of seconds is over before that pays. A fuzzer fails now and then because its own time is
# over, and has found nothing (golang/go issue 75804): that is no failure.
.PHONY: fuzz
fuzz: ## fuzz every target for an equal share of DURATION=
	@total=$$($(call seconds,$(DURATION)))
	targets=$$(grep -roE --include='*_test.go' '^func Fuzz[[:alnum:]]+' . |
		sed 's|^./||; s|/[^/]*:func | |' | sort || true)
	if [[ -z $$targets ]]; then
		echo "fuzz: no fuzz targets found; a run of none proves nothing"
		exit 1
	fi
	count=$$(wc -l <<<"$$targets")
	share=$$((total / count > 0 ? total / count : 1))
	guided=""
	((share < 10)) || guided=-fuzz=.
	corpus=$$(go env GOCACHE)/fuzz/$$(go list -m)
	built="" failed=""
	tmp=$$(mktemp -d)
	trap 'rm -rf "$$tmp"' EXIT
	while read -r dir name; do
		echo "fuzz: $$dir $$name for $${share}s, seed corpus $$dir/testdata/fuzz/$$name"
		if [[ $$dir != "$$built" ]]; then
			go test -c -tags $(TAGS) $$guided -o "$$tmp/fuzz.test" "./$$dir"
			built=$$dir
		fi
		(cd "$$dir" && "$$tmp/fuzz.test" -test.run '^$$' -test.fuzz "^$$name\$$" \
			-test.fuzztime "$${share}s" -test.fuzzcachedir "$$corpus/$$dir" </dev/null) 2>&1 |
			tee "$$tmp/out" || grep -qx '    context deadline exceeded' "$$tmp/out" ||
			failed+=" $$dir.$$name"
	done <<<"$$targets"
	if [[ -n $$failed ]]; then
		echo "fuzz: failed:$$failed"
		exit 1
	fi

.PHONY: spend
spend: seed := $(SEED)
spend: ## compare recorded spend with a fake provider's bill, in SEEDS= (1,000) simulations from SEED=
	LEASED_TEST_SEED=$(seed) go test ./test/properties/spend -count=1 -cpu 1 -timeout 1h \
		-run '^TestSimulation$$' -spend.seeds $(or $(SEEDS),1000)

# The test reads its settings from the environment: see test/properties/efficiency/README.md. It runs in its own
# directory, where go test prints each line at once.
.PHONY: efficiency
efficiency: ## compare leased with an exact counter; CELLS= or ONLY= select, SEEDS=, REAL=1, WRITE=1
	@go -C test/properties/efficiency test -count=1 -timeout 3h $(if $(CPUS),-cpu $(CPUS)) \
		$(if $(REAL),-tags $(TAGS) -run '^TestEfficiencyOnProcesses$$',-tags nightly -run '^TestEfficiency$$')

# The seed is fixed, because the targets bound means, which a minute of random arrivals can miss.
.PHONY: regions
regions: ## what remote regions serve at 80 and 200 ms, and through cuts of their links
	@LEASED_TEST_SEED=1 go -C test/properties/regions test -count=1 -timeout 1h -regions.full

.PHONY: utilisation
utilisation: ## how much of a budget 2 to 400 limiters use under threefold overload, and how fairly
	go test -tags $(TAGS) ./test/properties/efficiency -count=1 -timeout 1h -v \
		-run '^(TestUtilisation|TestSharing)' -efficiency.full

# Each program runs for DURATION= beside one that behaves well.
.PHONY: abuse
abuse: ## have programs misbehave for DURATION= each (ONLY= some), and measure what another one gets
	go test -tags $(TAGS) ./test/e2e/abuse -count=1 -timeout 60m -v -run '^TestAbuse$$' \
		-abuse.duration=$(DURATION) -abuse.only='$(ONLY)'

# The exit code decides. The time limit turns a hang into a failure.
.PHONY: demo-check
demo-check: ## run the demo briefly and fail if it fails
	@out=$$(mktemp)
	trap 'rm -f "$$out"' EXIT
	code=0
	timeout 300 go run ./cmd/leased demo --duration $(DEMO_DURATION) --output json \
		>"$$out" || code=$$?
	tail -n 40 "$$out"
	if [[ $$code -ne 0 || ! -s $$out ]]; then
		echo "demo-check: exit code $$code, $$(wc -c <"$$out") bytes of output"
		exit 1
	fi
	echo "demo-check: ok"

# Later steps share these packages, and would each compile them if they ran at the same time.
.PHONY: compile
compile:
	$(COMPILE) ./...
	$(COMPILE) -tags integration ./...
