# Benchmarks. The root Makefile includes this file.

# One workload writes up to 2.5 KB for each decision below TMPDIR, and deletes it afterwards. ONLY=
# matches LIMIT/PROTOCOL/FILES, such as bucket-1h/direct/one-clock. KEEP= is a directory in
# which the traces stay for later runs.
.PHONY: check-scale
check-scale: DECISIONS ?= 10000000
check-scale: ## measure the time and memory of leased trace check on DECISIONS= decisions; ONLY= selects
	go test ./test/properties/checkscale -run '^$$' -benchtime 1x -timeout 12h \
		-bench '^BenchmarkTraceCheck$$/$(or $(ONLY),.)' -scale.decisions $(DECISIONS) \
		-scale.dir '$(abspath $(KEEP))'

# About 30 minutes. Without ONLY= it writes bench/results.tsv, bench/README.md, docs/internals/benchmarks.md
# and the throughput chart. With ONLY= it prints the rows, or stores them if WRITE=1 is set too.
.PHONY: bench
bench: ## measure what bench/rows names, or what of it matches ONLY=, and make one table of it
	go run ./bench/table $(if $(ONLY),-only '$(ONLY)' $(if $(WRITE),-write),-write)

.PHONY: charts
charts: ## regenerate the charts, the benchmark pages and the README's table, without running benchmarks
	go run ./bench/table -render
	go test ./test/project/reference/algorithms -count=1 -rewrite
	WRITE=1 go test ./test/properties/efficiency -count=1 -run '^TestDocsMatchResults$$'

.PHONY: bench-go
bench-go: ## run the benchmarks BENCH= of all packages, COUNT= times
	go test -run '^$$' -bench '$(BENCH)' -benchmem -count $(COUNT) ./...

.PHONY: peers
peers: ## measure Redis, gubernator and etcd beside leased: minutes; BENCH= selects
	go -C bench/peers test -run '^$$' -bench '$(BENCH)' -skip '^BenchmarkLargeState$$' \
		-benchtime 1x -timeout 40m -v

.PHONY: bench-python
bench-python: $(PYTHON_SDKS) build ## measure the Python client beside limits and a script on Redis
	@if command -v micromamba >/dev/null; then
		micromamba install --yes --quiet --prefix "$(CURDIR)/bin/python" \
			--override-channels --channel conda-forge redis-py==7.4.0 redis-server
	else
		$(PYTHON_BIN)/python3 -m pip install --quiet redis==7.4.0
	fi
	$(SDK_ENV) PYTHONPATH=sdk/python/src python3 sdk/python/bench/compare.py

.PHONY: bench-agent
bench-agent: ## measure the agent's throughput, latency and memory beside an empty handler
	go test -tags integration ./test/e2e/frontends -run '^$$' -bench '$(BENCH)' -benchtime 1x -timeout 10m

.PHONY: bench-replay
bench-replay: REQUESTS ?= 10000000
bench-replay: ## measure leased replay on a log of REQUESTS= lines, with up to a million keys
	go test ./cmd/leased/internal/replay -run '^$$' -bench Replay -benchtime $(REQUESTS)x -timeout 20m

.PHONY: million-keys
million-keys: KEYS ?= 1000000
million-keys: ## send KEYS= keys through 20 processes, and report the nodes' memory and sessions
	go test ./cmd/leased/internal/bench -run '^$$' -bench '^BenchmarkMillionKeys$$' -benchtime 1x -timeout 30m \
		-keys $(KEYS)

# Needs Linux, about 10 GB of memory and 5 GB below TMPDIR.
.PHONY: large-state
large-state: ACCOUNTS ?= 10000000
large-state: ## fill three nodes with ACCOUNTS= accounts, then check and time every operation under load
	go -C bench/peers test -run '^$$' -bench '^BenchmarkLargeState$$' -benchtime 1x -timeout 30m -v \
		-large.keys $(ACCOUNTS)

.PHONY: bench-tenants
bench-tenants: KEYS ?= 1000000
bench-tenants: ## measure plan assignments, imports, key lists, usage history and backups at KEYS= keys
	go test ./fsm -run '^$$' -bench PlanAssignments -benchtime 1x
	go test ./fsm -run '^$$' -bench 'TopKeys|ListAllKeys|ScanUse|UsageGrants'
	go test -tags integration ./cmd/leased/internal/budgetcmd -run '^$$' -bench KeyImport -benchtime 1x
	go test ./cmd/leased/internal/clustercmd -run '^$$' -bench BackupAndRestore -benchtime 1x \
		-backup.accounts $(KEYS)
	go test ./cmd/leased/internal/bench -run '^$$' -bench UsageHistory -benchtime 1x -timeout 30m -keys $(KEYS)

# Needs valgrind. It counts the same whoever else runs on the machine.
.PHONY: bench-check
bench-check: ## fail if a key benchmark takes a tenth more instructions or allocations than bench/baseline.tsv says
	go run ./bench/baseline

.PHONY: bench-tools
bench-tools: ## run the integration tests of the programs that run benchmarks
	@.ci/integration ./bench/gotest ./bench/table

.PHONY: bench-baseline
bench-baseline: ## take bench/baseline.tsv anew
	go run ./bench/baseline -write

.PHONY: benchstat
benchstat: ## compare two saved outputs of bench-go: OLD= NEW=
	$(BENCHSTAT) $(OLD) $(NEW)
