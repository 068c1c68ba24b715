# Releases, the container image, the Helm chart and the alerts. The root Makefile includes this file.

# What releases are for.
PLATFORMS := linux/amd64 linux/arm64 linux/386 linux/arm darwin/amd64 darwin/arm64 \
	windows/amd64 windows/arm64

.PHONY: platforms
platforms: ## check that all packages compile on every platform of a release; SAMPLE=1 takes each OS and CPU once
	$(LESS_GC) go run ./test/compat/platforms \
		$(if $(SAMPLE),linux/386 linux/arm darwin/arm64 windows/amd64,$(PLATFORMS))

.PHONY: release
release: $(if $(filter none,$(CLIENTS)),,$(PYTHON_BUILD_TOOLS)) ## archives, images, wheels, npm and Debian packages for PLATFORMS=, and checksums, in release/
	PATH="$(CURDIR)/$(dir $(PYTHON_BUILD_TOOLS))bin:$$PATH" deploy/release.sh "$(VERSION)" $(PLATFORMS)

.PHONY: image
image: ARCH ?= $(shell go env GOARCH)
image: IMAGE ?= localhost/leased:$(shell sed -n 's/^appVersion: "\(.*\)"/\1/p' deploy/helm/leased/Chart.yaml)
image: ## write the container image bin/leased-image.tar without Docker; takes ARCH= and IMAGE=
	@CGO_ENABLED=0 GOOS=linux GOARCH=$(ARCH) go build -trimpath -buildvcs=false \
		-ldflags "-s -w -X main.version=$(VERSION)" -o bin/image/leased ./cmd/leased
	go -C tools/image run . -binary "$(CURDIR)/bin/image/leased" -arch $(ARCH) -tag "$(IMAGE)" \
		-o "$(CURDIR)/bin/leased-image.tar"
	echo "image: bin/leased-image.tar has $(IMAGE) for linux/$(ARCH)"

.PHONY: alerts
alerts: ## have promtool fire each alert of deploy/prometheus by made-up series, and none where all is well
	promtool test rules deploy/prometheus/alerts_test.yaml

.PHONY: alerts-live
alerts-live: ## have a Prometheus scrape real clusters, and fire each alert by something that goes wrong: a minute
	go test -tags $(TAGS) ./test/jepsen-lite/process -count=1 -timeout 9m -v -run '^TestAlerts$$'

.PHONY: traefik
traefik: ## run the example configuration for Traefik, which must be on the PATH
	go test -tags $(TAGS),sdkclients ./test/e2e/frontends -count=1 -timeout 5m -run '^TestTraefik$$'

HELM_VERSION := 4.2.0
KUBERNETES_VERSION := 1.34.3
HELM := bin/helm-$(HELM_VERSION)
CONTROL_PLANE := bin/kubernetes-$(KUBERNETES_VERSION)
CONDA_CREATE := micromamba create --yes --quiet --override-channels --channel conda-forge
HELM_TEST := PATH="$(CURDIR)/$(HELM)/bin:$(CURDIR)/$(CONTROL_PLANE)/bin:$$PATH" go test ./test/project/helm -count=1

.PHONY: install-helm
install-helm: $(HELM)/.installed

$(HELM)/.installed:
	@rm -rf $(@D)
	if command -v micromamba >/dev/null; then
		$(CONDA_CREATE) --prefix "$(CURDIR)/$(@D)" kubernetes-helm=$(HELM_VERSION)
	elif [[ $$(helm version --short 2>/dev/null) == v4.* ]]; then
		exit 0
	else
		GOBIN="$(CURDIR)/$(@D)/bin" go install helm.sh/helm/v4/cmd/helm@v$(HELM_VERSION)
	fi
	touch $@

$(CONTROL_PLANE)/.installed:
	@rm -rf $(@D)
	if command -v micromamba >/dev/null; then
		$(CONDA_CREATE) --prefix "$(CURDIR)/$(@D)" kubernetes-{server,client}=$(KUBERNETES_VERSION) etcd=3.4.16
		touch $@
	elif ! hash etcd kube-apiserver kube-controller-manager kubectl; then
		echo "helm-live: install micromamba, or put these programs on the PATH" >&2
		exit 1
	fi

.PHONY: manifests
manifests: install-helm ## regenerate deploy/kubernetes.yaml, and the chart's alerts, dashboard and budget schema
	$(HELM_TEST) -tags integration -run '^TestGeneratedFiles$$' -rewrite

.PHONY: helm
helm: install-helm ## lint and render the Helm chart, and run its containers as processes
	$(HELM_TEST) -tags integration -parallel 4

.PHONY: helm-live
helm-live: install-helm $(CONTROL_PLANE)/.installed ## install, upgrade and roll back the chart on a real API server; test the image archive
	$(HELM_TEST) -tags $(TAGS) -timeout 20m -v -run '^TestAPIServer$$'
	go -C tools/image test -count=1 .
