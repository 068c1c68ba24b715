//go:build callers

// Package callers calls the gateway with the LLM SDKs for Node and Python. Run its tests with make
// node-sdks, make python-sdks, make sdk-fields and make sdk-saturation.
package callers

import (
	"cmp"
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
	"github.com/leased-io/leased/test/testcluster"
)

const tokensPerHour = 1_000_000

// answer does what the model's name says.
func answer(r provider.Request) provider.Answer {
	a := provider.Answer{Input: 100, Output: 50, Noise: true}
	switch r.Model {
	case "tool":
		a.Tool = `{"a":1}`
	case "long": // takes what is left of the budget
		a.Output = tokensPerHour
	case "packed":
		a.Gzip = true
	case "hangs":
		a.Before = func(ctx context.Context, _ int) { <-ctx.Done() }
	case "busy": // at the first try
		if r.Header.Get("X-Stainless-Retry-Count") == "0" {
			a = provider.Answer{Status: 429, Header: http.Header{"Retry-After-Ms": {"20"}}, Body: "{}"}
		}
	case "cut":
		a.Ending = provider.Cut
	case "overloaded":
		a = provider.Answer{Status: 529, Body: `{"type":"error","error":{"type":"overloaded_error"}}`}
	}
	return a
}

func TestNode(t *testing.T) { call(t, "node", "--test", "sdks.test.mjs") }

func TestPrograms(t *testing.T) { runWithCluster(t, "programs.test.mjs") }

func TestRequestFields(t *testing.T) { runWithCluster(t, "fields.test.mjs") }

// TestPython needs some or all packages of requirements-nightly.txt. PYTHON names the interpreter.
func TestPython(t *testing.T) {
	call(t, cmp.Or(os.Getenv("PYTHON"), "python3"), "sdks_test.py", "-v")
}

// call runs a program that calls a gateway at GATEWAY_URL.
func call(t *testing.T, name string, args ...string) {
	t.Helper()
	upstream := httptest.NewServer(provider.New(provider.Config{Answer: answer}))
	defer upstream.Close()
	coordinator := clienttest.NewCoordinator(budget.Budget{Name: "llm", Limits: []budget.Limit{
		{Metric: "requests", Amount: 500, Per: time.Hour},
		{Metric: "tokens", Amount: tokensPerHour, Per: time.Hour},
	}})
	defer coordinator.Close()
	config := gateway.DefaultConfig()
	config.Upstream, _ = url.Parse(upstream.URL)
	config.Provider, _ = dialect.Named("compatible")
	var err error
	config.Client = coordinator.Client()
	if config.Limiter, err = config.Client.Limiter(t.Context(), "llm"); err != nil {
		t.Fatal(err)
	}
	g, err := gateway.New(config)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(g)
	defer server.Close()
	run(t, []string{"GATEWAY_URL=" + server.URL}, name, args...)
}

// runWithCluster runs a Node test that starts its own gateway with gateway.mjs.
func runWithCluster(t *testing.T, file string) {
	t.Helper()
	binary := os.Getenv("LEASED_BIN")
	if binary == "" {
		binary = testcluster.Binary(t)
	}
	cluster := testcluster.New(t, testcluster.Config{Mode: testcluster.Subprocess,
		Command: func(string) []string { return []string{binary, "serve"} }})
	run(t, []string{"LEASED_BIN=" + binary, "LEASED_ENDPOINTS=" + cluster.Endpoints()[0]},
		"node", "--test-reporter=spec", file)
}

// run runs a test program with further environment variables, and logs its output.
func run(t *testing.T, env []string, name string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Error(err)
	}
}
