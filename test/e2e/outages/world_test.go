//go:build sdkclients

package outages

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/test/e2e/sdkclients"
	"github.com/leased-io/leased/test/testcluster"
)

// Every budget allows amount requests, of which a limiter's share is share. No window ends during
// the test.
const (
	amount, share = 4, 2
	limits        = "keyed: true, limits: [{metric: requests, amount: 4, per: 30d}]"
)

// world is the processes of one scenario: a node behind a link, an agent and a gateway.
type world struct {
	t        *testing.T
	dir      string
	cluster  *testcluster.Cluster
	link     *link
	operator *admin.Client
	drivers  map[string]*sdkclients.Driver // by library
	// timeoutMS is the timeout of the libraries, and declares makes them define their budgets.
	timeoutMS int
	declares  bool
	// blind leaves the front ends without the definitions of their budgets.
	blind bool

	httpAddress, grpcAddress, gatewayAddress string
	agent                                    *exec.Cmd
	overloaded                               atomic.Bool
	relieve                                  func() // ends the overload
}

func newWorld(t *testing.T, drivers map[string]*sdkclients.Driver) *world {
	w := &world{t: t, dir: t.TempDir(), drivers: drivers, timeoutMS: 20_000,
		httpAddress: testcluster.ReserveAddress(t), grpcAddress: testcluster.ReserveAddress(t),
		gatewayAddress: testcluster.ReserveAddress(t)}
	w.cluster = testcluster.New(t, testcluster.Config{Mode: testcluster.Loopback,
		Configure: func(c *node.Config) {
			if w.link == nil {
				w.link = newLink(t, testcluster.ReserveAddress(t), c.ListenAPI)
			}
			c.AdvertiseAPI = w.link.address
		}})
	w.operator = w.cluster.Admin()
	return w
}

// budgetFile defines a budget FRONTEND/POLICY for each of the front ends and each policy.
func budgetFile(frontEnds ...string) string {
	text := "budgets:\n"
	for _, name := range frontEnds {
		for _, p := range policies {
			text += fmt.Sprintf("- {name: %s/%s, %s, %s}\n", name, p.name, limits, p.field)
		}
	}
	return text
}

func (w *world) parse(file string) []budget.Budget {
	budgets, err := budgetfile.Parse([]byte(file))
	must(w.t, err)
	return budgets
}

func (w *world) write(name, text string) string {
	path := filepath.Join(w.dir, name)
	must(w.t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(w.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (w *world) startAgent(flags ...string) {
	rules, limiters := "domain: d\ndescriptors:\n", "limiters:\n"
	for _, p := range policies {
		rules += fmt.Sprintf("- {key: %s, rate_limit: {unit: year, requests_per_unit: 4}}\n", p.name)
		limiters += fmt.Sprintf("  %s: {strategy: fixedWindow, limit: 4, period: 30d}\n", p.name)
	}
	flags = append(flags, "--http-listen", w.httpAddress, "--listen", w.grpcAddress)
	if !w.blind {
		flags = append(flags, "-f", w.write("agent.yaml", budgetFile(agentBudgets...)),
			"--envoy-config", filepath.Dir(w.write("envoy/d.yaml", rules)),
			"--throttlekit-config", w.write("throttlekit.yaml", limiters))
	}
	w.agent = w.start("agent", append(flags, "--stop-timeout", "300ms")...)
}

func (w *world) stopAgent(signal syscall.Signal) {
	must(w.t, w.agent.Process.Signal(signal))
	_ = w.agent.Wait() // a killed process reports an error
}

// applyPolicies sets the policies of the budgets that the agent derives from Envoy's rules and
// ThrottleKit's limiters, whose files cannot express them.
func (w *world) applyPolicies() {
	testcluster.Eventually(w.t, "the agent is ready", func() bool {
		status, _, _ := send(http.MethodGet, "http://"+w.httpAddress+"/readyz", "")
		return status == http.StatusOK
	})
	for _, b := range w.parse(budgetFile("rules")) {
		policy := strings.TrimPrefix(b.Name, "rules/")
		for _, derived := range []string{w.budgetOf("envoy", policy), w.budgetOf("throttlekit", policy)} {
			stored, err := w.operator.GetBudget(w.t.Context(), derived, "")
			must(w.t, err)
			stored.Budget.Rules = b.Rules
			_, err = w.operator.PutBudget(w.t.Context(), stored.Budget)
			must(w.t, err)
		}
	}
}

// budgetOf returns the name of a front end's budget for a policy.
func (w *world) budgetOf(frontEnd, policy string) string {
	if frontEnd != "envoy" {
		return frontEnd + "/" + policy
	}
	_, _, rules := send(http.MethodGet, "http://"+w.httpAddress+"/rlconfig", "")
	return regexp.MustCompile(`envoy/d/` + policy + `/[\w:]+`).FindString(rules)
}

func (w *world) startGateway() {
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"usage": {"prompt_tokens": 1, "completion_tokens": 1}}`)
	}))
	w.t.Cleanup(provider.Close)
	budgets := strings.ReplaceAll(budgetFile("gateway"), "keyed: true", `key: "{user}"`)
	config := fmt.Sprintf(`authentication: none
labels: {user: "header:X-Key"}
budgets: %s
deployments: [{name: provider, upstream: "%s/v1"}]
limits:
`, w.write("gateway-budgets.yaml", budgets), provider.URL)
	for _, p := range policies {
		config += fmt.Sprintf("- {budget: gateway/%[1]s, models: [%[1]s]}\n", p.name)
	}
	w.start("gateway", "--config", w.write("gateway.yaml", config), "--listen", w.gatewayAddress)
}

// start runs a command until the test ends, and waits until it listens.
func (w *world) start(command string, flags ...string) *exec.Cmd {
	binary := os.Getenv("LEASED_BIN")
	if binary == "" {
		binary = testcluster.Binary(w.t)
	}
	cmd := exec.Command(binary, append([]string{command, "--endpoints", w.link.address}, flags...)...)
	cmd.Env = []string{}
	line, _ := bufio.NewReader(sdkclients.Start(w.t, cmd)).ReadString('\n')
	if !strings.Contains(line, " is ready") {
		w.t.Fatalf("the %s did not start: %q", command, line)
	}
	return cmd
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
