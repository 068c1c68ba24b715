# Code generation and static checks. The root Makefile includes this file.

# The wire types, the only generated code.
WIRE := transport/leasedv1 agent/throttlekitv1

.PHONY: screenshots
screenshots: build ## capture the screenshots in docs/images from a real cluster; needs Chromium and tmux
	tools/screenshots.sh bin/leased docs/images

.PHONY: fmt-check
fmt-check: ## fail if a Go file of any module or platform is not formatted; lint checks import order
	@files=$$(git ls-files '*.go' | xargs gofmt -l)
	if [[ -n $$files ]]; then
		echo "fmt-check: not formatted; run make fmt:" $$files
		exit 1
	fi

.PHONY: shellcheck
shellcheck: ## run ShellCheck on the shell scripts
	shellcheck --severity=warning $$(git grep -lE '^#!/.*sh$$' -- '*.sh' .ci deploy/debian)

.PHONY: vet
vet: ## run go vet, also on the fixture generator and the modules of the peers
	go vet -tags $(TAGS) ./...
	go vet ./test/compat/data/testdata/make
	go -C tools/image vet ./...
	go -C bench/peers vet ./...
	go -C bench/peers/gubernator vet ./...

.PHONY: generate
generate: ## regenerate the wire types from their .proto
	$(BUF) generate

# Compared in a copy, so that it needs neither a clean work tree nor git. A file that
# is missing or left over on either side is a difference too.
.PHONY: generate-check
generate-check: ## fail if the wire types are not what their .proto generates
	@tmp=$$(mktemp -d)
	trap 'rm -rf "$$tmp"' EXIT
	mkdir "$$tmp/committed"
	tar -c $(addsuffix /*.pb.go,$(WIRE)) | tar -x -C "$$tmp/committed"
	$(BUF) generate --output "$$tmp/out"
	if ! diff -ru "$$tmp/committed" "$$tmp/out" >"$$tmp/diff"; then
		sed -n 1,40p "$$tmp/diff"
		echo "generate-check: the wire types are stale; run: make generate"
		exit 1
	fi
	echo "generate-check: the wire types are what their .proto generates"

# Building the linters is slow on a new machine; as a step of its own it is not
# mistaken for slow linting.
.PHONY: tools
tools: ## build the tools and print their versions
	$(GOLANGCI) version
	$(BUF) --version
	$(call tool,protoc-gen-go,google.golang.org/protobuf/cmd/protoc-gen-go) --version
	$(call tool,protoc-gen-go-grpc,google.golang.org/grpc/cmd/protoc-gen-go-grpc) --version
