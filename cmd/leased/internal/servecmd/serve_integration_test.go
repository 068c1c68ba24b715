//go:build integration

package servecmd

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/leased-io/leased/agent/localagent"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/provider"
)

// stopOnWait is a log that interrupts a node once it mentions --bootstrap-expect.
type stopOnWait context.CancelFunc

func (stop stopOnWait) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "--bootstrap-expect 1") {
		stop()
	}
	return len(line), nil
}

func TestServeSaysWhatItWaitsFor(t *testing.T) {
	ctx, stop := context.WithTimeout(t.Context(), 30*time.Second)
	defer stop()
	args := clitest.ServeArgs(t.TempDir(), "--bootstrap-expect", "0", "--log-level", "info")
	code := cli.Run(ctx, program, args, cli.Streams{Out: io.Discard, Err: stopOnWait(stop)})
	if code != cli.ExitOK || !errors.Is(ctx.Err(), context.Canceled) {
		t.Errorf("exit code %d, %v: the log does not mention --bootstrap-expect", code, ctx.Err())
	}
}

// wantNodeVersion checks that the node at an API address reports the root command's version.
func wantNodeVersion(t *testing.T, api string, options ...client.Option) {
	t.Helper()
	c, err := client.New([]string{api}, options...)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close(t.Context()) }()
	if s, err := c.Admin().Status(t.Context(), api); err != nil || s.Version != testVersion {
		t.Errorf("got the version %q, %v; want %q", s.Version, err, testVersion)
	}
}

// TestServe checks that a node locks its directory and port, and keeps its budgets across a
// restart.
func TestServe(t *testing.T) {
	dir := t.TempDir()
	s := program.Serve(t, dir)
	wantNodeVersion(t, s.Addrs[0])
	leased(t, "", "budget", "apply", "-f", "../../testdata/budgets.yaml").WantOut(t, ".*")
	leased(t, "", "budget", "delete", "llm").WantOut(t, ".*")
	leased(t, "", clitest.ServeArgs(dir, "--id", "n2")...).WantError(t, cli.ExitFailed,
		`start node: data directory `+dir+` is in use by another process: .*`)
	leased(t, "", clitest.ServeArgs(t.TempDir(), "--listen", s.Addrs[0])...).WantError(t,
		cli.ExitFailed, `start node: API address `+s.Addrs[0]+` is in use: choose another with --listen`)
	s.Stop(t)
	defer program.Serve(t, dir).Stop(t)
	leased(t, "", "budget", "list").WantOut(t, `BUDGET[^\n]*\ntenants[^\n]*\n`)
}

// TestSilentCollector checks that an unresponsive trace collector delays neither requests nor the
// shutdown.
func TestSilentCollector(t *testing.T) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	s := program.Serve(t, t.TempDir(), "--otlp-endpoint", lis.Addr().String())
	for range 3 {
		tracedWait(t, s.Addrs[0], sdktrace.NewTracerProvider())
	}
	s.Stop(t)
}

// TestGateway checks a standalone gateway: a graceful shutdown lets streams finish, and usage
// survives a restart.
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
	t.Setenv(localagent.StateDirEnv, t.TempDir())
	dir := filepath.Join(t.TempDir(), "node")
	start := func() *clitest.Daemon {
		return program.Start(t, `gateway is ready: (http://\S+) passes on to \S+, budget llm is at (\S+)`,
			"gateway", "--listen", "127.0.0.1:0", "--upstream", upstream.URL, "--rpm", "500",
			"--tpm", "30000", "--data-dir", dir)
	}
	g := start()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
		g.Addrs[0]+"/v1/chat/completions", strings.NewReader(`{"model":"m","stream":true}`))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	g.Interrupt()
	held <- struct{}{}
	if text, err := io.ReadAll(resp.Body); err != nil || !strings.Contains(string(text), "[DONE]") {
		t.Errorf("the stream ended with %v after %s", err, text)
	}
	g.Stop(t)

	g = start()
	wantNodeVersion(t, g.Addrs[1], client.WithTokenFile(filepath.Join(dir, "admin-token")))
	got := leased(t, "", "budget", "get", "llm", "--endpoints", g.Addrs[1])
	if !regexp.MustCompile(`llm +requests +sliding +500 +1m +[1-9]`).MatchString(got.Out) {
		t.Errorf("got %+v, want the usage from before the restart", got)
	}
	g.Stop(t)
}
