package main

import (
	"bytes"
	"context"
	"flag"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/testcluster"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files")

// result is what a command line came to.
type result struct {
	code     exitCode
	out, err string
}

// leased runs a command line in this process.
func leased(t *testing.T, stdin string, args ...string) result {
	t.Helper()
	return leasedWithin(t.Context(), stdin, args...)
}

// leasedWithin is leased until ctx ends, as an interrupt ends it.
func leasedWithin(ctx context.Context, stdin string, args ...string) result {
	var out, err bytes.Buffer
	code := run(withClientOptions(ctx), args,
		streams{in: strings.NewReader(stdin), out: &out, err: &err})
	return result{code: code, out: out.String(), err: err.String()}
}

// wantError fails the test unless r printed nothing but one line on stderr, as wanted.
func wantError(t *testing.T, r result, code exitCode, pattern string) {
	t.Helper()
	if r.code != code {
		t.Errorf("exit code: got %d, want %d", r.code, code)
	}
	if r.out != "" {
		t.Errorf("stdout: %s", r.out)
	}
	if !regexp.MustCompile(`^leased: ` + pattern + `\n$`).MatchString(r.err) {
		t.Errorf("stderr: got  %swant leased: %s", r.err, pattern)
	}
}

// wantOut fails the test unless a command was done and printed what pattern describes.
func wantOut(t *testing.T, r result, pattern string) {
	t.Helper()
	if r.code != exitOK || r.err != "" || !regexp.MustCompile("(?s)^"+pattern+"$").MatchString(r.out) {
		t.Errorf("got %+v, want %s", r, pattern)
	}
}

// clientOptions apply to the commands of the current test. Like the environment, they are global,
// so a test that sets them cannot be parallel.
var clientOptions []client.Option

func withClientOptions(ctx context.Context) context.Context {
	return context.WithValue(ctx, clientOptionsKey{}, clientOptions)
}

func connectTo(t *testing.T, endpoints []string, options ...client.Option) {
	t.Setenv(endpointsEnv, strings.Join(endpoints, ","))
	clientOptions = options
	t.Cleanup(func() { clientOptions = nil })
}

// startCluster starts a cluster and points the commands at it.
func startCluster(t *testing.T, cfg testcluster.Config) *testcluster.Cluster {
	t.Helper()
	c := testcluster.New(t, cfg)
	connectTo(t, c.Endpoints(), append(c.ClientOptions(), client.TokenInPlainText())...)
	return c
}

// inCluster runs a test in virtual time, against a single in-memory node.
func inCluster(t *testing.T, test func(*testing.T, *testcluster.Cluster)) {
	synctest.Test(t, func(t *testing.T) { test(t, startCluster(t, testcluster.Config{})) })
}

// offline fails the test if a command tries to connect.
func offline(t *testing.T) {
	connectTo(t, nil, client.WithDialOptions(grpc.WithContextDialer(
		func(_ context.Context, address string) (net.Conn, error) {
			t.Errorf("a command connects to %s", address)
			return nil, net.ErrClosed
		})))
}

func sleep(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // in a synctest bubble, unless a real-time trace is recorded
}

func readAll(t *testing.T, paths ...string) (all []byte) {
	t.Helper()
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, data...)
	}
	return all
}

func writeFile(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}
