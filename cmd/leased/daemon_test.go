//go:build integration

package main

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/leased-io/leased/test/provider"
)

// daemonRun is a long-running command in this process.
type daemonRun struct {
	addrs []string // from its ready line
	stop  context.CancelFunc
	done  chan result
}

// startDaemon runs a command and waits for its ready line. The pattern's groups become addrs.
func startDaemon(t *testing.T, ready string, args ...string) *daemonRun {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	d := &daemonRun{stop: stop, done: make(chan result, 1)}
	out, in := io.Pipe()
	go func() {
		var stderr strings.Builder
		code := run(ctx, args, streams{out: in, err: &stderr})
		_ = in.Close()
		d.done <- result{code: code, err: stderr.String()}
	}()
	line, _ := bufio.NewReader(out).ReadString('\n')
	match := regexp.MustCompile("^leased: " + ready + "\n$").FindStringSubmatch(line)
	if match == nil {
		stop()
		t.Fatalf("got %q, %+v", line, <-d.done)
	}
	d.addrs = match[1:]
	return d
}

// end shuts the command down gracefully.
func (d *daemonRun) end(t *testing.T) {
	t.Helper()
	d.stop()
	wantOut(t, <-d.done, "")
}

func serveArgs(dir string, more ...string) []string {
	return append([]string{"serve", "--id", "n1", "--data-dir", dir, "--bootstrap-expect", "1",
		"--listen", "127.0.0.1:0", "--raft-listen", "127.0.0.1:0",
		"--gossip-listen", "127.0.0.1:0", "--log-level", "error"}, more...)
}

// startServe runs a single-node cluster and points the commands at it.
func startServe(t *testing.T, dir string, args ...string) *daemonRun {
	t.Helper()
	d := startDaemon(t, `node n1 is ready: api (\S+), raft \S+, gossip \S+, leader n1`,
		serveArgs(dir, args...)...)
	connectTo(t, d.addrs)
	return d
}

// TestServe: a node owns its directory and its port, and keeps its budgets across a restart.
func TestServe(t *testing.T) {
	dir := t.TempDir()
	s := startServe(t, dir)
	wantOut(t, leased(t, "", "budget", "apply", "-f", "testdata/budgets.yaml"), ".*")
	wantOut(t, leased(t, "", "budget", "delete", "llm"), ".*")
	wantError(t, leased(t, "", serveArgs(dir, "--id", "n2")...), exitFailed,
		`start node: data directory `+dir+` is in use by another process: .*`)
	wantError(t, leased(t, "", serveArgs(t.TempDir(), "--listen", s.addrs[0])...), exitFailed,
		`start node: API address `+s.addrs[0]+` is in use: choose another with --listen`)
	s.end(t)
	defer startServe(t, dir).end(t)
	wantOut(t, leased(t, "", "budget", "list"), `BUDGET[^\n]*\ntenants[^\n]*\n`)
}

// TestSilentCollector: a collector that accepts connections and never responds delays nothing.
func TestSilentCollector(t *testing.T) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	s := startServe(t, t.TempDir(), "--otlp-endpoint", lis.Addr().String())
	for range 3 {
		waitTraced(t, s.addrs[0], sdktrace.NewTracerProvider())
	}
	s.end(t)
}

// TestGateway: one command is enough, its budget outlives it, and a stop in order lets streams end.
func TestGateway(t *testing.T) {
	held := make(chan struct{})
	upstream := httptest.NewServer(provider.New(provider.Config{
		Answer: func(provider.Request) provider.Answer {
			return provider.Answer{Input: 100, Output: 50, Before: func(ctx context.Context, event int) {
				if event == 1 {
					select {
					case <-held:
					case <-ctx.Done():
					}
				}
			}}
		},
	}))
	defer upstream.Close()
	dir := filepath.Join(t.TempDir(), "node")
	start := func() *daemonRun {
		return startDaemon(t, `gateway is ready: (http://\S+) passes on to \S+, budget llm is at (\S+)`,
			"gateway", "--listen", "127.0.0.1:0", "--upstream", upstream.URL, "--rpm", "500",
			"--tpm", "30000", "--data-dir", dir)
	}
	g := start()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
		g.addrs[0]+"/v1/chat/completions", strings.NewReader(`{"model":"m","stream":true}`))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	g.stop()
	held <- struct{}{}
	if text, err := io.ReadAll(resp.Body); err != nil || !strings.Contains(string(text), "[DONE]") {
		t.Errorf("the stream has ended with %v behind %s", err, text)
	}
	g.end(t)

	g = start()
	got := leased(t, "", "budget", "get", "llm", "--endpoints", g.addrs[1])
	if !regexp.MustCompile(`llm +requests +sliding, 10 slots +500 +1m +[1-9]`).MatchString(got.out) {
		t.Errorf("got %+v, want a budget of which something was used before the restart", got)
	}
	g.end(t)
}
