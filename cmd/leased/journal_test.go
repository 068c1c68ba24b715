//go:build integration && linux && !race

package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

// writeDollarGateway writes the files of a gateway whose requests cost $1 of a budget that fails
// open, and returns the path of its configuration.
func writeDollarGateway(t *testing.T) string {
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"usage": {"prompt_tokens": 0, "completion_tokens": 1000}}`)
	}))
	t.Cleanup(provider.Close)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"budgets.yaml": "budgets: [{name: spend, degraded: open, limits: [{amount: $50, per: 1d}]}]",
		"prices.yaml":  "prices: [{model: m, input: 1, output: 1000}]",
		"gateway.yaml": fmt.Sprintf(`{listen: "127.0.0.1:0", authentication: none, prices: prices.yaml,
  budgets: budgets.yaml, deployments: [{name: a, upstream: %q, budget: spend}]}`, provider.URL),
	} {
		clitest.WriteFile(t, filepath.Join(dir, name), []byte(text))
	}
	return filepath.Join(dir, "gateway.yaml")
}

// gatewayProcess is a gateway whose environment has only a home directory.
type gatewayProcess struct {
	cmd *exec.Cmd
	url string
	log bytes.Buffer // complete after kill
}

func startGatewayProcess(t *testing.T, home, config, endpoint string) *gatewayProcess {
	t.Helper()
	g := &gatewayProcess{cmd: exec.CommandContext(t.Context(), os.Args[0], "gateway",
		"--config", config, "--endpoints", endpoint)}
	g.cmd.Env, g.cmd.Stderr = []string{asLeased + "=1", "HOME=" + home}, &g.log
	out, err := g.cmd.StdoutPipe()
	if err == nil {
		err = g.cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(g.kill)
	line, _ := bufio.NewReader(out).ReadString('\n')
	if g.url = regexp.MustCompile(`http://\S+`).FindString(line); g.url == "" {
		g.kill()
		t.Fatalf("the gateway did not start: %s", &g.log)
	}
	return g
}

func (g *gatewayProcess) kill() {
	_ = g.cmd.Process.Kill() // it may have ended already
	_ = g.cmd.Wait()
}

func (g *gatewayProcess) spendDollar(t *testing.T) {
	t.Helper()
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, g.url+"/v1/chat/completions",
		strings.NewReader(`{"model": "m", "max_completion_tokens": 1000}`))
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK {
		t.Fatalf("got %s: %s", resp.Status, body)
	}
}

// hasCommittedSpend reads a copy of a journal, because its gateway has locked the file.
func hasCommittedSpend(t *testing.T, path string) (found bool) {
	clitest.WriteFile(t, path+".copy", clitest.ReadFiles(t, path))
	db, err := bbolt.Open(path+".copy", 0o600, nil)
	if err != nil {
		return false
	}
	defer db.Close()
	_ = db.View(func(tx *bbolt.Tx) error {
		_, reports := tx.Bucket([]byte("spend-v1")).Cursor().First()
		found = bytes.Contains(reports, []byte(`"Spent":1000000`))
		return nil
	})
	return found
}

// Spend that failed open was lost at a restart, unless the gateway had --spend-journal.
func TestSpendSurvivesKillByDefault(t *testing.T) {
	cluster := clitest.StartCluster(t, testcluster.Config{Mode: testcluster.Loopback})
	home, config, node := t.TempDir(), writeDollarGateway(t), cluster.Leader()
	start := func() *gatewayProcess {
		return startGatewayProcess(t, home, config, cluster.Endpoint(node))
	}
	gateways := []*gatewayProcess{start(), start()}
	cluster.Stop(node)
	for i, g := range gateways {
		g.spendDollar(t)
		path := fmt.Sprintf("%s/.local/state/leased/spend-journal/%d.db", home, i)
		testcluster.Eventually(t, "the journal has the spend", func() bool {
			return hasCommittedSpend(t, path)
		})
		g.kill()
	}
	cluster.Start(node)
	cluster.WaitReady()
	start()
	testcluster.Eventually(t, "one gateway has reported the spend of both", func() bool {
		return strings.Contains(leased(t, "", "usage", "spend", "--sum").Out, "$2.00")
	})
}

func TestGatewayStartsWithoutStateDirectory(t *testing.T) {
	cluster := testcluster.New(t, testcluster.Config{Mode: testcluster.Loopback})
	config := writeDollarGateway(t)
	for _, home := range []string{"", config} { // not even root can create a directory in a file
		g := startGatewayProcess(t, home, config, cluster.Endpoints()[0])
		g.spendDollar(t)
		g.kill()
		if !strings.Contains(g.log.String(), "the gateway has no spend journal") {
			t.Errorf("HOME=%s: got the log %s, want a warning", home, &g.log)
		}
	}
}
