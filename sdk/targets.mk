# The Python and TypeScript clients, and the SDKs of LLM providers. The root Makefile includes this file.

# Each installation ends by writing a stamp file, so an interrupted one is repeated.
NODE_SDKS := test/e2e/callers/node_modules/.installed
TYPESCRIPT_TOOLS := sdk/typescript/node_modules/.installed
PYTHON_SDKS := bin/python/.installed
PYTHON_BUILD_TOOLS := bin/python-build/.installed
PYTHON_BIN := $(CURDIR)/bin/python/bin

.PHONY: install-sdks
install-sdks: $(NODE_SDKS) $(TYPESCRIPT_TOOLS) $(PYTHON_SDKS) ## install the pinned LLM SDKs, frameworks and linters for Node and Python

$(NODE_SDKS) $(TYPESCRIPT_TOOLS): %/node_modules/.installed: %/package-lock.json
	npm --prefix $* ci --ignore-scripts --no-audit --no-fund
	touch $@

$(PYTHON_SDKS): test/e2e/callers/requirements.txt sdk/python/requirements-dev.txt
$(PYTHON_SDKS) $(PYTHON_BUILD_TOOLS): sdk/python/requirements-build.txt
	@rm -rf $(@D)
	if command -v micromamba >/dev/null; then
		micromamba create --yes --quiet --prefix "$(CURDIR)/$(@D)" \
			--override-channels --channel conda-forge python=3.11 pip $$(cat $^)
	else
		python3 -m venv $(@D)
		$(@D)/bin/python3 -m pip install --quiet $(addprefix --requirement=,$^)
	fi
	touch $@

.PHONY: node-sdks
node-sdks: $(NODE_SDKS) build ## call the gateway with Node's LLM SDKs, which npm installs
	$(SDK_ENV) go test -tags callers -count=1 -v -run '^Test(Node|Programs)$$' ./test/e2e/callers

.PHONY: sdk-fields
sdk-fields: $(NODE_SDKS) build ## check that the gateway classifies every request field of those SDKs
	$(SDK_ENV) go test -tags callers -count=1 -v -run '^TestRequestFields$$' ./test/e2e/callers

.PHONY: sdk-saturation
sdk-saturation: $(NODE_SDKS) build ## count a provider's 429s while 20 processes saturate its limit
	$(SDK_ENV) go test -tags callers -count=1 -v -run '^TestSaturation$$' ./test/e2e/callers

.PHONY: python-sdks
python-sdks: $(if $(PYTHON),,$(PYTHON_SDKS)) ## call it with Python's, and frameworks; PYTHON= has them installed, or pip installs them
	@export PYTHON="$(PYTHON)"
	if [[ -z $$PYTHON ]]; then
		PYTHON=$(CURDIR)/bin/python/bin/python3
		$$PYTHON -m pip install --quiet --requirement test/e2e/callers/requirements-nightly.txt
	fi
	go test -tags callers -count=1 -v -run '^TestPython$$' ./test/e2e/callers

# The environment of the clients' tests, which start agents.
SDK_ENV := LEASED_BIN="$(CURDIR)/bin/leased" PATH="$(PYTHON_BIN):$$PATH"
TYPESCRIPT_CLIENT := sdk/typescript/dist/index.js

$(TYPESCRIPT_CLIENT): $(TYPESCRIPT_TOOLS) $(wildcard sdk/typescript/src/* sdk/typescript/tsconfig.json sdk/typescript/build.mjs)
	npm --prefix sdk/typescript run --silent build || { rm -f $@; exit 1; }

.PHONY: sdk-python-lint
sdk-python-lint: $(PYTHON_SDKS) ## run ruff on all Python code, and mypy on the client
	@export $(SDK_ENV)
	cd sdk/python
	ruff check --config pyproject.toml . ../../test/e2e
	ruff format --config pyproject.toml --check . ../../test/e2e/sdkclients
	mypy --strict

.PHONY: sdk-python-test
sdk-python-test: $(PYTHON_SDKS) build ## test the Python client
	cd sdk/python && $(SDK_ENV) python3 -m pytest -q

.PHONY: sdk-python-frameworks
sdk-python-frameworks: $(PYTHON_SDKS) build ## test the limits storage with Flask-Limiter 4 and SlowAPI, which pip installs
	@export $(SDK_ENV) PYTHONPATH="$(CURDIR)/bin/frameworks"
	python3 -m pip install --quiet --upgrade --no-deps --target bin/frameworks \
		flask-limiter==4.1.1 slowapi==0.1.9
	cd sdk/python
	python3 -m pytest -q nightly tests/adapters/test_*limit*.py

.PHONY: sdk-typescript-lint
sdk-typescript-lint: $(TYPESCRIPT_CLIENT) ## run tsc on the TypeScript client, and ESLint on it and all JavaScript
	npm --prefix sdk/typescript run --silent lint
	sdk/typescript/node_modules/.bin/eslint --config sdk/typescript/eslint.config.mjs node test

.PHONY: sdk-typescript-test
sdk-typescript-test: $(TYPESCRIPT_CLIENT) build ## test the TypeScript client
	$(SDK_ENV) npm --prefix sdk/typescript test

.PHONY: sdk-scenarios
sdk-scenarios: $(PYTHON_SDKS) $(TYPESCRIPT_CLIENT) build ## run sdk/scenarios.json through both clients, and the outage table through all front ends
	$(SDK_ENV) go test -tags sdkclients -count=1 -p 1 -skip TestBatchJobs ./test/e2e/sdkclients ./test/e2e/outages

.PHONY: journey
journey: $(PYTHON_SDKS) $(TYPESCRIPT_CLIENT) ## follow the rollout guide behind nginx and Caddy, and in the manual's framework examples
	$(SDK_ENV) go test -tags integration,sdkclients -count=1 -timeout 5m -run '^TestJourney$$' ./test/e2e/frontends

.PHONY: sdk-batch
sdk-batch: $(PYTHON_SDKS) $(TYPESCRIPT_CLIENT) build ## run 100,000 waiting calls through both clients, with an agent restart
	$(SDK_ENV) go test -tags sdkclients -count=1 -timeout 1h -v -run TestBatchJobs ./test/e2e/sdkclients

.PHONY: packages-check
packages-check: $(PYTHON_SDKS) $(TYPESCRIPT_TOOLS) build ## install the wheels and npm packages without Go, and run the installation guide's examples
	cd sdk/python && $(SDK_ENV) python3 -m pytest -q -rP backend/tests

SDK_FLAGS := $(call unoptimized,github.com/openai github.com/anthropics google.golang.org/genai)

.PHONY: sdks
sdks: ## call a fake LLM provider through client/llm with the SDKs of OpenAI, Anthropic, Google and others
	$(LESS_GC) go -C test/e2e/sdks test $(SDK_FLAGS) -count=1 -timeout 10m ./...
