# Fault injection. The root Makefile includes this file.

# The test binary's time limit leaves room for the healed phase and the checkers.
.PHONY: sim
sim: seed := $(SEED)
sim: ## simulate faults for DURATION= from SEED=, check every run
	@total=$$($(call seconds,$(DURATION)))
	log=$$(mktemp)
	trap 'rm -f "$$log"' EXIT
	echo "sim: make sim SEED=$(seed) DURATION=$(DURATION)"
	go test ./test/jepsen-lite/sim -count=1 -timeout "$$((2 * total + 600))s" \
		-run TestSim -sim.seed=$(seed) -sim.duration=$(DURATION) -v | tee "$$log"
	if ! grep -q '^--- PASS: TestSim' "$$log"; then
		echo "sim: no TestSim ran; a run of none proves nothing"
		exit 1
	fi

.PHONY: sim-runs
sim-runs: seed := $(SEED)
sim-runs: ## simulate RUNS= runs from SEED=, count the checker's verdicts, and keep the traces of failures
	go test ./test/jepsen-lite/sim -count=1 -timeout 2h -v -run '^TestSim$$' -sim.seed=$(seed) \
		-sim.runs=$(RUNS) -sim.continue -sim.keep=$(abspath artifacts/sim)

.PHONY: sim-regional
sim-regional: seed := $(SEED)
sim-regional: ## simulate regional budgets under WAN cuts and edits, in SEEDS= (10,000) runs from SEED=
	go test ./test/jepsen-lite/sim -count=1 -timeout 1h -v -run '^TestSim$$' -sim.seed=$(seed) \
		-sim.generator=regional -sim.unrecorded -sim.runs=$(or $(SEEDS),10000)
	go test -tags nightly ./test/jepsen-lite/cluster -count=1 -timeout 1h -v -run '^TestRegional$$' \
		-cluster.seed=$(seed) -cluster.runs=20

# Test level 1 is a simulation, 2 runs whole nodes in virtual time, and 3 real processes. Levels 1
# and 3 run for DURATION= of real time, and level 2 makes RUNS2= runs of HOURS2= virtual hours.
# ELECT= is how long level 3 may take to recover on a busy machine. Its traces and logs go to OUT=.
RUNS2 ?= 4
HOURS2 ?= 1
LEVEL ?= all
OUT ?= artifacts/jepsen-$(SEED)
.PHONY: jepsen
jepsen: seed := $(SEED)
jepsen: ## inject faults at test level LEVEL= for DURATION= from SEED=, and check the records
	@echo "jepsen: make jepsen LEVEL=$(LEVEL) SEED=$(seed) DURATION=$(DURATION) RUNS2=$(RUNS2) HOURS2=$(HOURS2)"
	case "$(LEVEL)" in
	1|2|3) levels="$(LEVEL)" ;;
	all) levels="1 2 3" ;;
	*) echo "jepsen: LEVEL=$(LEVEL): want 1, 2, 3 or all"; exit 2 ;;
	esac
	failed=""
	for level in $$levels; do
		case $$level in
		1) set -- ./test/jepsen-lite/sim -run '^TestSim$$' \
			-sim.seed=$(seed) -sim.duration=$(DURATION) ;;
		2) set -- ./test/jepsen-lite/cluster -run '^TestLong$$' \
			-cluster.seed=$(seed) -cluster.runs=$(RUNS2) -cluster.hours=$(HOURS2) ;;
		3) set -- ./test/jepsen-lite/process -run '^TestCampaign$$' \
			-process.seed=$(seed) -process.duration=$(DURATION) -process.out="$(abspath $(OUT))" \
			$(if $(ELECT),-process.elect=$(ELECT)) ;;
		esac
		go test -tags $(TAGS) "$$1" -count=1 -timeout 5h -v "$${@:2}" || failed+=" $$level"
	done
	if [[ -n $$failed ]]; then
		echo "jepsen: failed: level$$failed"
		exit 1
	fi

.PHONY: jepsen-sample
jepsen-sample: ## run short samples of the nightly fault injection, to check the harnesses themselves
	go test -tags $(TAGS) ./test/jepsen-lite/cluster ./test/jepsen-lite/process -p 1 -count=1 \
		-run '^(TestCalendar|TestCampaign|TestDamagedLog)$$'

.PHONY: jepsen-seeds
jepsen-seeds: seed := $(SEED)
jepsen-seeds: ## run 20 short in-process fault injection runs from SEED=
	go test -tags $(TAGS) ./test/jepsen-lite/cluster -count=1 -timeout 30m -v \
		-run '^(TestCluster|TestCalendar)$$' -cluster.seed=$(seed) -cluster.runs=20

# The soak takes half a core. It checks resource growth in processes that run at least ten minutes.
# ELECT= is as for jepsen.
.PHONY: soak
soak: seed := $(SEED)
soak: ## have a cluster live for DURATION= under a low load while all is renewed, replaced and restarted
	@echo "soak: make soak DURATION=$(DURATION) SEED=$(seed)"
	out=$(abspath artifacts/soak-$(seed))
	mkdir -p "$$out"
	go test -tags $(TAGS) ./test/jepsen-lite/process -count=1 -timeout 5h -v -run '^TestSoak$$' \
		-process.seed=$(seed) -process.duration=$(DURATION) -process.out="$$out" \
		$(if $(ELECT),-process.elect=$(ELECT))
	echo "soak: $$out/soak.txt"

.PHONY: failover
failover: KILLS ?= 50
failover: LOSS ?= kill
failover: ## take KILLS= leaders away by LOSS=kill|hang|cut|stop|stall, and measure how long nothing is granted
	go test -tags $(TAGS) ./test/jepsen-lite/process -count=1 -timeout 1h -v -run '^TestCampaign$$' \
		-process.kills=$(KILLS) -process.loss=$(LOSS)

.PHONY: linear
linear: seed := $(SEED)
linear: ## check RUNS= histories of strict counters and edits from SEED= for linearizability
	@echo "linear: make linear SEED=$(seed) RUNS=$(RUNS)"
	go test ./test/jepsen-lite/cluster -count=1 -timeout 60m -v -run '^TestLinearizable$$' \
		-artifacts -cluster.seed=$(seed) -cluster.runs=$(RUNS)
