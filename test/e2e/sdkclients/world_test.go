//go:build sdkclients

package sdkclients

import (
	"bufio"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"testing"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/test/testcluster"
)

// world is three nodes with TLS and access control, and the agents that scenarios share.
type world struct {
	binary    string
	cluster   *testcluster.Cluster
	operator  *admin.Client
	endpoints map[string]string // URLs by name
}

func newWorld(t *testing.T) *world {
	w := &world{binary: os.Getenv("LEASED_BIN")}
	if w.binary == "" {
		w.binary = testcluster.Binary(t)
	}
	w.cluster = testcluster.New(t, testcluster.Config{Mode: testcluster.Subprocess, Nodes: 3,
		TLS: true, Command: func(string) []string { return []string{w.binary, "serve"} }})
	w.operator = w.cluster.Admin(client.WithToken("ops"))
	all := []access.Scope{{Budget: "*"}}
	policy := admin.Access{Clients: []access.Client{{Name: "agent", Lease: all, Change: all},
		{Name: "app", Lease: all, Change: all}, {Name: "ops", Operate: true},
		{Name: "other", Lease: []access.Scope{{Budget: "other"}}}}}
	for i, c := range policy.Clients {
		policy.Clients[i].Tokens = []access.TokenHash{access.HashToken(c.Name)}
	}
	// The cluster's helpers ask for its status without a token.
	policy.Clients = append(policy.Clients, access.Client{Name: "*", Read: all})
	_, err := w.operator.PutAccess(t.Context(), policy, false)
	must(t, err)

	// The path of t.TempDir can be too long for a socket.
	dir, err := os.MkdirTemp("", "leased")
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	socket, pki := filepath.Join(dir, "s"), w.cluster.CertDir("n1")
	w.endpoints = map[string]string{
		"tcp":  "http://" + w.startAgent(t, "127.0.0.1:0").address,
		"unix": "unix://" + w.startAgent(t, "unix:"+socket).address,
		"tls": "https://" + w.startAgent(t, "127.0.0.1:0",
			"--tls-cert", filepath.Join(pki, certs.CertFile),
			"--tls-key", filepath.Join(pki, certs.KeyFile)).address,
		"refused": "http://" + testcluster.ReserveAddress(t),
	}
	return w
}

func (w *world) startDriver(t *testing.T, l Library) *Driver {
	return StartDriver(t, l, "CA_FILE="+filepath.Join(w.cluster.CertDir("client"), certs.CAFile))
}

type agent struct {
	address string
	process *os.Process
}

var readyLine = regexp.MustCompile(`agent is ready: .*http (\S+),`)

func (w *world) startAgent(t *testing.T, listen string, flags ...string) agent {
	t.Helper()
	args := []string{"agent", "--http-listen", listen, "--listen", "127.0.0.1:0",
		"--stop-timeout", "300ms", "--tls-dir", w.cluster.CertDir("client")}
	for _, endpoint := range w.cluster.Endpoints() {
		args = append(args, "--endpoints", endpoint)
	}
	cmd := exec.Command(w.binary, append(args, flags...)...)
	cmd.Env = []string{"LEASED_TOKEN=agent"}
	line, _ := bufio.NewReader(Start(t, cmd)).ReadString('\n')
	ready := readyLine.FindStringSubmatch(line)
	if ready == nil {
		t.Fatalf("the agent did not start: %q", line)
	}
	return agent{ready[1], cmd.Process}
}

// startLossyProxy returns the URL of a proxy that loses the first response for each path, after the
// agent has processed the request.
func startLossyProxy(t *testing.T, agentURL string) string {
	target, err := url.Parse(agentURL)
	must(t, err)
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) },
		Transport: &http.Transport{DisableKeepAlives: true}}
	var seen sync.Map
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, repeated := seen.LoadOrStore(r.URL.Path, true); !repeated {
			proxy.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL
}
