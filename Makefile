# Every check that guards this repository is a target here; `make ci` runs them all.
# Tools are pinned in tools/NAME.mod and built by `go tool` on first use.

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.ONESHELL:
.DEFAULT_GOAL := help

# How long fuzz and sim run, as a Go duration.
DURATION ?= 60s
# The simulation's seed. Without one, each run explores a new one and prints it.
SEED ?= $(shell date +%s)
# Which benchmarks, and how often each; benchstat wants at least 6 runs.
BENCH ?= .
COUNT ?= 1

# The shares of a full CI run; longer ones are for `make fuzz` and `make sim`.
# CI's seed is fixed, so a red run is the change's doing and not the seed's.
CI_FUZZ_DURATION := 5s
CI_SEED := 1
# A tenth of the planted bugs is hunted, by the commit's time, so that CI stays under half an hour.
CI_PART = $(shell echo $$(( $$(git log -1 --format=%ct 2>/dev/null || echo 0) % 10 + 1 )))
CI_JEPSEN_DURATION := 45s
CI_JEPSEN_RUNS2 := 1
CI_JEPSEN_HOURS2 := 0.5
DEMO_DURATION := 8s

# The pure core, and the share of its statements that its own tests must reach.
COVER_PACKAGES := core/budget budget lease sizing fsm
COVER_MIN := 90

# An archive without git history, and a repository without tags, still build.
VERSION = $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)

GOLANGCI := go tool -modfile=tools/golangci-lint.mod golangci-lint
BUF := go tool -modfile=tools/buf.mod buf
BENCHSTAT := go tool -modfile=tools/benchstat.mod benchstat

# What releases are for.
PLATFORMS := linux/amd64 linux/arm64 linux/386 linux/arm darwin/amd64 darwin/arm64 \
	windows/amd64 windows/arm64

# The wire types, the only generated code.
WIRE := transport/leasedv1

# seconds prints a Go duration as whole seconds, or fails.
seconds = awk -v d='$(1)' 'BEGIN { \
	unit["h"] = 3600; unit["m"] = 60; unit["s"] = 1; \
	for (s = d; match(s, /^[0-9]+[hms]/); s = substr(s, RLENGTH + 1)) \
		t += substr(s, 1, RLENGTH - 1) * unit[substr(s, RLENGTH, 1)]; \
	if (s != "" || t < 1) { print "bad duration: " d " (want 90s, 2m, 1h30m)" > "/dev/stderr"; exit 1 } \
	print t }'

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-15s %s\n", $$1, $$2 }' Makefile

.PHONY: build
build: ## build bin/leased
	go build -trimpath -ldflags "-X main.version=$(VERSION)" -o bin/leased ./cmd/leased

.PHONY: platforms
platforms: ## check that all packages compile on every platform of a release
	go run ./test/compat/platforms $(PLATFORMS)

.PHONY: release
release: ## archives for PLATFORMS=, Debian packages and checksums, in release/
	deploy/release.sh "$(VERSION)" $(PLATFORMS)

.PHONY: test
test: ## run the tests
	go test ./...

# The race detector changes what tests of memory, refusals and use count. Such a test is in a file
# that is built without it alone. The packages of make cover are run there.
.PHONY: figures
figures: ## run the tests that the race detector changes
	@go test -shuffle=on ./client ./spec/twin ./test/llm
	files=$$(grep -rl --include='*_test.go' '^//go:build .*!race' . | xargs grep -l '^func Test')
	tests=$$(sed -nE 's/^func (Test\w+)\(t \*testing\.T\).*/\1/p' $$files | paste -sd '|')
	go test -short -run "^($$tests)$$" $$(dirname $$files | sort -u)

.PHONY: race
# The race detector itself dies now and then in a package of synctest bubbles (golang/go issue
# 78156), by a check of its own or a fault in its C code, which begins a line: then nothing was
# tested, and the packages that it died in are run again. Most packages wait, or have one goroutine
# that works: twice as many run at a time as there are processors.
race: ## run the tests in random order under the race detector
	@out=$$(mktemp)
	trap 'rm -f "$$out"' EXIT
	packages=./...
	export CGO_ENABLED=1 GORACE=atexit_sleep_ms=10 # of a second, at the end of each package
	for try in 1 2 3; do
		if go test -race -shuffle=on -p "$$((2 * $$(getconf _NPROCESSORS_ONLN)))" $$packages 2>&1 | tee "$$out"; then
			exit 0
		fi
		packages=$$(awk '$$1 == "FAIL" && NF > 1 { print $$2 }' "$$out")
		died=$$(grep -c -e 'ThreadSanitizer: CHECK failed' -e '^SIGSEGV: segmentation violation' "$$out" || true)
		if grep -q -e '^ *--- FAIL' -e 'DATA RACE' "$$out" || ((died < $$(wc -w <<<"$$packages"))); then
			exit 1
		fi
		echo "race: the race detector died; once more:" $$packages
	done
	exit 1

.PHONY: lint
lint: ## run the linters, the import map among them
	$(GOLANGCI) run ./...
	$(BUF) lint

# go test ./... compares the same; this names what is new, too, and records it for a release.
.PHONY: api
api: ## fail if programs written against an earlier release may break; WRITE=1 records what is new
	go test ./test/compat/api -count=1 -v -run '^(TestExportedAPI|TestWire)$$' $(if $(WRITE),-write)

.PHONY: alerts
alerts: ## have promtool fire each alert of deploy/prometheus by made-up series, and none where all is well
	promtool test rules deploy/prometheus/alerts_test.yaml

.PHONY: alerts-live
alerts-live: ## have a Prometheus scrape real clusters, and fire each alert by something that goes wrong: a minute
	go test ./test/jepsen-lite/process -count=1 -timeout 9m -v -run '^TestAlerts$$' -process.alerts

.PHONY: page
page: ## look at a node's page in Chromium, on a phone and wide; pictures are in bin/page
	mkdir -p bin/page
	go test ./node/internal/page -count=1 -v -run '^TestPage(OfSome|BehindProxies)?$$' -browser -artifacts -outputdir $(CURDIR)/bin/page

.PHONY: node-sdks
node-sdks: ## call the gateway with Node's LLM SDKs, which npm installs
	npm --prefix test/callers ci --ignore-scripts --no-audit --no-fund
	go test -tags callers -count=1 -v -run '^TestNode$$' ./test/callers

.PHONY: python-sdks
python-sdks: ## call it with Python's, and frameworks; PYTHON= has them installed, or pip installs them
	@export PYTHON="$(PYTHON)"
	if [[ -z $$PYTHON ]]; then
		python3 -m venv bin/python
		bin/python/bin/pip install --quiet --requirement test/callers/requirements.txt
		PYTHON=$(CURDIR)/bin/python/bin/python3
	fi
	go test -tags callers -count=1 -v -run '^TestPython$$' ./test/callers

# The other modules come from this machine's module cache: nothing is asked of the network.
.PHONY: install-check
install-check: ## install the command, and build a program with the client, where there is no checkout
	go test ./test/compat/install -count=1 -timeout 20m -v -run '^TestInstall$$' -install

# It builds the earlier releases, which needs the repository's history.
RELEASES ?= 5ca54ca ad3b822
.PHONY: upgrade
upgrade: ## upgrade a cluster of each of RELEASES= node by node, roll it back, and upgrade it again, all under load
	@found=""
	for release in $(RELEASES); do
		if git cat-file -e "$$release^{commit}" 2>/dev/null; then
			found+=" $$release"
		else
			echo "upgrade: NOT CHECKED: commit $$release is not here; 'git fetch --unshallow' brings it"
		fi
	done
	[[ -n $$found ]] || exit 0
	go test ./test/compat/upgrade -count=1 -timeout 20m -v -run '^TestUpgrade$$' -upgrade.from="$$found"

.PHONY: fmt
fmt: ## format the code
	$(GOLANGCI) fmt

.PHONY: fmt-check
fmt-check: ## fail if the code is not formatted
	@if ! $(GOLANGCI) fmt --diff; then
		echo "fmt-check: not formatted as above; run: make fmt"
		exit 1
	fi

.PHONY: vet
vet: ## run go vet, also on the modules of the peers
	go vet ./...
	go -C bench/peers vet ./...
	go -C bench/peers/gubernator vet ./...

.PHONY: generate
generate: ## regenerate the wire types from their .proto
	$(BUF) generate

# make test fails if one of these files is stale.
.PHONY: docs
docs: ## regenerate docs/cli.md, docs/api.md and docs/budget.schema.json
	go test ./cmd/leased ./test/reference -count=1 \
		-run '^(TestCLIReference|TestAPIReference|TestSchemaFile)$$' -rewrite

# Needs curl, and the ports that the pages name.
.PHONY: tutorials
tutorials: ## run the commands of the tutorials and compare their output; WRITE=1 updates the output
	go test ./test/tutorial -count=1 -timeout 25m -v -run '^TestTutorials$$' \
		-tutorial.run $(if $(WRITE),-tutorial.write)

# Compared in a copy, so that it needs neither a clean work tree nor git. A file that
# is missing or left over on either side is a difference too.
.PHONY: generate-check
generate-check: ## fail if the wire types are not what their .proto generates
	@tmp=$$(mktemp -d)
	trap 'rm -rf "$$tmp"' EXIT
	mkdir "$$tmp/committed"
	cp $(WIRE)/*.pb.go "$$tmp/committed"
	$(BUF) generate --output "$$tmp/out"
	if ! diff -ru "$$tmp/committed" "$$tmp/out/$(WIRE)" >"$$tmp/diff"; then
		sed -n 1,40p "$$tmp/diff"
		echo "generate-check: $(WIRE) is stale; run: make generate"
		exit 1
	fi
	echo "generate-check: $(WIRE) is what its .proto generates"

# Each package is measured by its own tests alone: what another package's tests
# happen to reach is not checked by them.
.PHONY: cover
cover: ## fail if the pure core's own tests reach too little of it
	@mkdir -p coverage
	go test -shuffle=on -coverprofile=coverage/all.out $(COVER_PACKAGES:%=./%) |
		awk '{ print } \
			$$4 == "coverage:" { n++; if ($$5 + 0 < $(COVER_MIN)) short = short " " $$2 } \
			END { if (n != $(words $(COVER_PACKAGES)) || short != "") { \
				print "cover: below $(COVER_MIN) %:" short "; see: go tool cover -html=coverage/all.out"; \
				exit 1 } }'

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
			go test -c $$guided -o "$$tmp/fuzz.test" "./$$dir"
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

# Only packages with a TestSim are run: another one does not know the sim flags. The test
# binary's own limit leaves room for the healed phase and the checkers.
.PHONY: sim
sim: seed := $(SEED)
sim: ## simulate faults for DURATION= from SEED=, check every run
	@total=$$($(call seconds,$(DURATION)))
	log=$$(mktemp)
	trap 'rm -f "$$log"' EXIT
	echo "sim: make sim SEED=$(seed) DURATION=$(DURATION)"
	packages=$$(go test -list '^TestSim' ./test/jepsen-lite/... |
		awk '/^TestSim/ { found = 1 } /^ok/ { if (found) print $$2; found = 0 }')
	if [[ -n $$packages ]]; then
		go test $$packages -count=1 -timeout "$$((2 * total + 600))s" \
			-run TestSim -sim.seed=$(seed) -sim.duration=$(DURATION) -v | tee "$$log"
	fi
	if ! grep -q '^--- PASS: TestSim' "$$log"; then
		echo "sim: no TestSim ran; a run of none proves nothing"
		exit 1
	fi

# TLA2TOOLS_JAR names tla2tools.jar. On two cores all configurations take well over an hour.
.PHONY: tla
tla: ## run TLC on every configuration of spec/tla, or on CONFIG=
	@if [[ -z "$${TLA2TOOLS_JAR:-}" ]]; then
		echo "tla: TLA2TOOLS_JAR is not set: TLC was not run"
		exit 0
	fi
	spec/tla/check.sh $(CONFIG)

# Needs coqc; `go test` does not.
.PHONY: rocq
rocq: ## check the proofs for every fleet size, print their axioms (none), and break each rule
	@command -v coqc >/dev/null || { echo "rocq: coqc is not installed: apt-get install coq"; exit 1; }
	$(MAKE) --no-print-directory -C spec/rocq broken

.PHONY: proof
proof: ## explore every state of every model, and compare with TLC's counts: minutes, some GB
	go test ./spec/twin/explore -count=1 -timeout 60m -v -run '^TestProof$$' -explore.proof

# make race walks an even smaller scope, since the race detector makes a step ten times as slow.
.PHONY: lockstep-small
lockstep-small: ## walk the code along every edge of the model's graph, at a small scope
	go test ./test/jepsen-lite/lockstep -count=1 -v -run '^TestTour$$'

.PHONY: lockstep
lockstep: ## the same at every scope: minutes, some GB
	go test ./test/jepsen-lite/lockstep -count=1 -timeout 60m -v -run '^TestTour$$' -lockstep.full

# A build for each mutant: some minutes. make test compares the table with the code.
.PHONY: mutants
mutants: ## plant every bug, and show who catches it; ONLY=regexp some, WRITE=1 writes the table beside the code, FIRST=1 ends each hunt at its first catch, PART=1 to 10 plants a tenth of them
	go test ./test/jepsen-lite/mutants -count=1 -timeout 40m -v -run '^TestMutants$$' \
		-mutants.run -mutants.only='$(ONLY)' $(if $(WRITE),-mutants.write) $(if $(FIRST),-mutants.first) \
		$(if $(PART),-mutants.part=$(PART))

.PHONY: kinds
kinds: HOURS ?= 24
kinds: ## play each kind of limit under all faults for HOURS= virtual hours, from SEED= on
	go test ./test/jepsen-lite/kinds -count=1 -timeout 2h -v -run '^TestHours$$' \
		-kinds.hours=$(HOURS) $(if $(SEED),-kinds.seed=$(SEED))

.PHONY: utilisation
utilisation: ## how much of a budget 2 to 512 limiters use under threefold overload, and how fairly
	go test ./test/jepsen-lite/cluster -count=1 -v -run '^(TestUtilisation|TestSharing)' -cluster.crowds

# Ring 1 is simulated, 2 whole nodes in virtual time, 3 real processes; RING=all is one after the
# other. Rings 1 and 3 break things for DURATION= of real time, ring 2 in RUNS2= runs of HOURS2=
# virtual hours. ELECT= is how long ring 3's cluster may take to get well, on a machine that is
# shared. Reports go to OUT=, one directory a ring, and one page and one table of them all.
RUNS2 ?= 4
HOURS2 ?= 1
RING ?= all
OUT ?= artifacts/jepsen-$(SEED)
.PHONY: jepsen
jepsen: seed := $(SEED)
jepsen: ## break ring RING= for DURATION= from SEED=, check all that was recorded
	@echo "jepsen: make jepsen RING=$(RING) SEED=$(seed) DURATION=$(DURATION) RUNS2=$(RUNS2) HOURS2=$(HOURS2)"
	out=$(abspath $(OUT))
	case "$(RING)" in
	1|2|3) rings="$(RING)" ;;
	all) rings="1 2 3" ;;
	*) echo "jepsen: RING=$(RING): want 1, 2, 3 or all"; exit 2 ;;
	esac
	failed=""
	for ring in $$rings; do
		mkdir -p "$$out/ring$$ring"
		case $$ring in
		1) set -- ./test/jepsen-lite/sim -run '^TestSim$$' \
			-sim.seed=$(seed) -sim.duration=$(DURATION) -sim.out="$$out/ring1" ;;
		2) set -- ./test/jepsen-lite/cluster -run '^TestLong$$' \
			-cluster.seed=$(seed) -cluster.runs=$(RUNS2) -cluster.hours=$(HOURS2) -cluster.out="$$out/ring2" ;;
		3) set -- ./test/jepsen-lite/process -run '^TestCampaign$$' \
			-process.seed=$(seed) -process.duration=$(DURATION) -process.out="$$out/ring3" \
			$(if $(ELECT),-process.elect=$(ELECT)) ;;
		esac
		go test "$$1" -count=1 -timeout 5h -v "$${@:2}" || failed+=" $$ring"
	done
	go run ./test/jepsen-lite/report/merge -html "$$out/report.html" -table "$$out/report.md" \
		"$$out"/ring*/campaign.json
	echo "jepsen: $$out/report.html"
	if [[ -n $$failed ]]; then
		echo "jepsen: failed: ring$$failed"
		exit 1
	fi

# It takes a quarter of a processor. Levels are judged of what lives for ten minutes.
# ELECT= is as for jepsen.
.PHONY: soak
soak: seed := $(SEED)
soak: ## have a cluster live for DURATION= under a low load while all is renewed, replaced and restarted
	@echo "soak: make soak DURATION=$(DURATION) SEED=$(seed)"
	out=$(abspath artifacts/soak-$(seed))
	mkdir -p "$$out"
	go test ./test/jepsen-lite/process -count=1 -timeout 5h -v -run '^TestSoak$$' \
		-process.soak -process.seed=$(seed) -process.duration=$(DURATION) -process.out="$$out" \
		$(if $(ELECT),-process.elect=$(ELECT))
	echo "soak: $$out/soak.txt"

# Each program runs for DURATION= beside one that behaves well.
.PHONY: abuse
abuse: ## have programs misbehave for DURATION= each (ONLY= some), and measure what another one gets
	go test ./test/abuse -count=1 -timeout 60m -v -run '^TestAbuse$$' \
		-abuse.duration=$(DURATION) -abuse.only='$(ONLY)'

.PHONY: report
report: ## one page and one table of CAMPAIGNS= (campaign.json files) in OUT=
	@mkdir -p "$(OUT)"
	go run ./test/jepsen-lite/report/merge -html "$(OUT)/report.html" -table "$(OUT)/report.md" \
		$(CAMPAIGNS)

# A build for each bug and ring. All of them take most of an hour.
.PHONY: discriminate
discriminate: ## have the rings of the fault campaigns look for planted bugs (ONLY= some); WRITE=1 writes the table
	go test ./test/jepsen-lite/discriminate -count=1 -timeout 3h -v -run '^TestDiscriminate$$' \
		-discriminate.run -discriminate.only='$(ONLY)' $(if $(WRITE),-discriminate.write)

.PHONY: discriminate-small
discriminate-small: ## have rings 1 and 2 look for two planted bugs
	go test ./test/jepsen-lite/discriminate -count=1 -timeout 10m -v -run '^TestDiscriminate$$' \
		-discriminate.run -discriminate.rings=12 -discriminate.bound=20s \
		-discriminate.only='^(clock-at-wall|epoch-ignored)$$'

.PHONY: check-long
check-long: ## have the trace checker check 100,000,000 events, and print what lived on its heap: minutes
	go test ./spec/twin -run '^$$' -bench '^BenchmarkCheckHeap$$' -benchtime 1x -timeout 30m \
		-check.long

.PHONY: failover
failover: KILLS ?= 50
failover: LOSS ?= kill
failover: ## take KILLS= leaders away by LOSS=kill|hang|cut|stop|stall, and measure how long nothing is granted
	go test ./test/jepsen-lite/process -count=1 -timeout 1h -v -run '^TestCampaign$$' \
		-process.kills=$(KILLS) -process.loss=$(LOSS)

# How many schedules linear runs.
RUNS ?= 300
.PHONY: linear
linear: seed := $(SEED)
linear: ## judge RUNS= recorded histories of clients from SEED=: are they linearizable?
	@echo "linear: make linear SEED=$(seed) RUNS=$(RUNS)"
	go test ./test/jepsen-lite/cluster -count=1 -timeout 60m -v -run '^TestLinearizable$$' \
		-artifacts -cluster.seed=$(seed) -cluster.runs=$(RUNS)

.PHONY: demo
demo: ## start a cluster and a fleet on this machine, and watch the bound hold
	go run ./cmd/leased demo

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

# Ten minutes at most. Without ONLY= it writes bench/results.tsv, bench/README.md, docs/benchmarks.md
# and the throughput chart; otherwise it prints the rows.
.PHONY: bench
bench: ## measure what bench/rows names, or what of it matches ONLY=, and make one table of it
	go run ./bench/table $(if $(ONLY),-only '$(ONLY)',-write)

.PHONY: charts
charts: ## regenerate the charts in docs/images and the benchmark pages, without running benchmarks
	go run ./bench/table -render
	go test ./test/reference/algorithms -count=1 -rewrite

.PHONY: bench-go
bench-go: ## run the benchmarks BENCH= of all packages, COUNT= times
	go test -run '^$$' -bench '$(BENCH)' -benchmem -count $(COUNT) ./...

# They take minutes to compile the first time.
.PHONY: sdks
sdks: ## call a fake LLM provider through client/llm with the SDKs of OpenAI, Anthropic, Google and others
	go -C test/sdks test -count=1 -timeout 10m -v ./...

.PHONY: peers
peers: ## measure Redis, gubernator and etcd beside leased: a minute
	go -C bench/peers test -run '^$$' -bench . -benchtime 1x -timeout 10m -v

# Needs valgrind. It counts the same whoever else runs on the machine.
.PHONY: bench-check
bench-check: ## fail if a key benchmark takes a tenth more instructions or allocations than bench/baseline.tsv says
	go run ./bench/baseline

.PHONY: bench-baseline
bench-baseline: ## take bench/baseline.tsv anew
	go run ./bench/baseline -write

.PHONY: benchstat
benchstat: ## compare two saved outputs of bench-go: OLD= NEW=
	$(BENCHSTAT) $(OLD) $(NEW)

# Building the linters is slow on a new machine; as a step of its own it is not
# mistaken for slow linting.
.PHONY: tools
tools: ## build the tools and print their versions
	$(GOLANGCI) version
	$(BUF) --version
	go tool -modfile=tools/protoc-gen-go.mod protoc-gen-go --version
	go tool -modfile=tools/protoc-gen-go-grpc.mod protoc-gen-go-grpc --version

# Every step runs, even after a failure, and the summary names those that failed. Steps that leave a core
# idle run beside each other: make -j2 prints each whole when it ends.
.PHONY: ci
ci: ## run every check, as CI does
	@steps=(
		tools
		vet
		"-j2 -O lint fmt-check api upgrade install-check platforms alerts generate-check"
		race
		"-j2 -O rocq figures cover tutorials"
		"fuzz DURATION=$(CI_FUZZ_DURATION)"
		"jepsen SEED=$(CI_SEED) DURATION=$(CI_JEPSEN_DURATION) RUNS2=$(CI_JEPSEN_RUNS2) HOURS2=$(CI_JEPSEN_HOURS2) ELECT=60s"
		"-j2 -O linear discriminate-small bench-check SEED=$(CI_SEED) RUNS=100"
		"mutants FIRST=1 PART=$(CI_PART)"
		demo-check
	)
	summary="" verdict=ok
	SECONDS=0
	for i in "$${!steps[@]}"; do
		step=$${steps[i]}
		began=$$SECONDS
		echo "=== ci $$((i + 1))/$${#steps[@]}: make $$step"
		result=ok
		# The step is several words: a target and its variables.
		$(MAKE) --no-print-directory --keep-going $$step || result=FAILED verdict=FAILED
		line=$$(printf '%-6s %4ds  make %s' "$$result" "$$((SECONDS - began))" "$$step")
		echo "=== ci $$((i + 1))/$${#steps[@]}: $$line"
		summary+="  $$line"$$'\n'
	done
	printf '=== ci: %s in %ds\n%s' "$$verdict" "$$SECONDS" "$$summary"
	[[ $$verdict == ok ]]
