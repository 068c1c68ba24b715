//go:build callers

package callers

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/test/provider"
	"github.com/leased-io/leased/test/testcluster"
)

const (
	processes      = 20  // each has 10 callers
	budgetRequests = 200 // a minute
	// Each request of saturate.mjs uses requestTokens, of which responseTokens are its output. The
	// input is short, so that the error of its estimate plays no part.
	requestTokens, responseTokens = 5000, 4978
	responseTime                  = 200 * time.Millisecond
	firstBurst                    = 10 * time.Second
	twoWindows, threeWindows      = 110 * time.Second, 170 * time.Second
)

// saturation is a fleet that wants more than the provider's sliding limit.
type saturation struct {
	gateways int
	tokens   bool // the limits count tokens, and not requests
	limit    int  // the provider's, in requests a minute
	// connect is the longest time by which the requests of the first second arrive late.
	connect time.Duration
}

// TestSaturation has 20 Node.js processes start together, and checks how many of their requests the
// provider rejects in three windows. The scenarios run side by side, and start one after another.
func TestSaturation(t *testing.T) {
	binary := os.Getenv("LEASED_BIN")
	if binary == "" {
		binary = testcluster.Binary(t)
	}
	cluster := testcluster.New(t, testcluster.Config{Mode: testcluster.Subprocess,
		Command: func(string) []string { return []string{binary, "serve"} }})
	f := startFleet(t)
	var running sync.WaitGroup
	defer running.Wait()
	for name, s := range map[string]saturation{
		"equal-1-requests": {gateways: 1, limit: 200, connect: 1500 * time.Millisecond},
		"equal-3-tokens":   {gateways: 3, limit: 200, connect: 1500 * time.Millisecond, tokens: true},
		"below-1-requests": {gateways: 1, limit: 150},
		"below-3-tokens":   {gateways: 3, limit: 150, tokens: true},
	} {
		running.Go(func() {
			t.Run(name, func(t *testing.T) {
				s.run(t, f, binary, "gateway", "--endpoints", cluster.Endpoints()[0],
					"--budget", name, "--listen", "127.0.0.1:0", "--provider", "openai")
			})
		})
	}
}

func (s saturation) run(t *testing.T, f *fleet, gateway ...string) {
	limit, flag := provider.Limit{Requests: int64(s.limit)}, fmt.Sprint("--rpm=", budgetRequests)
	if s.tokens {
		limit = provider.Limit{Tokens: int64(s.limit) * requestTokens, CapAhead: true}
		flag = fmt.Sprint("--tpm=", budgetRequests*requestTokens)
	}
	p := provider.New(provider.Config{Limits: map[string]provider.Limit{"": limit},
		Answer: func(provider.Request) provider.Answer {
			return provider.Answer{Input: requestTokens - responseTokens, Output: responseTokens,
				Before: func(ctx context.Context, _ int) { wait(ctx, responseTime) }}
		}})
	upstream := httptest.NewServer(s.delayFirstSecond(p))
	t.Cleanup(upstream.Close)

	f.starting.Lock()
	started := sync.OnceFunc(f.starting.Unlock)
	defer started()
	var urls []string
	for range s.gateways {
		g := start(t, append(gateway, flag, "--upstream", upstream.URL)...)
		urls = append(urls, strings.Fields(g.await(t, "gateway is ready: "))[0])
	}
	for i, node := range f.nodes {
		fmt.Fprintln(node.stdin, t.Name(), urls[i%len(urls)])
	}
	time.AfterFunc(3*time.Second, started)

	wait(t.Context(), firstBurst)
	first := p.Report().Refused
	wait(t.Context(), twoWindows-firstBurst)
	t.Logf("two windows: %d served, %d rejected, %d of them in the first burst",
		p.Report().Calls, p.Report().Refused, first)
	wait(t.Context(), threeWindows-twoWindows)
	r, used := p.Report(), p.Utilization(s.limit)
	t.Logf("three windows: %d served, %d rejected (%.1f %%), %.1f %% used, %d SDK calls failed",
		r.Calls, r.Refused, 100*float64(r.Refused)/float64(r.Calls+r.Refused), 100*used, f.failed(t))
	if s.limit == budgetRequests && (r.Refused > r.Calls/50 || used < 0.97) {
		t.Error("want at most 2 % rejected, and 97 % used")
	}
	if r.Refused > (r.Calls+r.Refused)/10 {
		t.Error("want at most 10 % rejected")
	}
}

// fleet is the processes that run saturate.mjs for all scenarios.
type fleet struct {
	nodes    []process
	starting sync.Mutex // held while a scenario's first burst needs the CPUs

	mu       sync.Mutex
	failures map[string]int // of SDK calls, by the name of the test
}

func startFleet(t *testing.T) *fleet {
	f := &fleet{failures: map[string]int{}}
	for range processes {
		node := start(t, "node", "saturate.mjs")
		node.await(t, "ready")
		f.nodes = append(f.nodes, node)
		go func() { // until the process ends
			for node.stdout.Scan() {
				f.mu.Lock()
				f.failures[node.stdout.Text()]++
				f.mu.Unlock()
			}
		}()
	}
	return f
}

func (f *fleet) failed(t *testing.T) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.failures[t.Name()]
}

// delayFirstSecond stands in for the time that new connections take.
func (s saturation) delayFirstSecond(next http.Handler) http.Handler {
	first := sync.OnceValue(time.Now)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if time.Since(first()) < time.Second {
			wait(r.Context(), rand.N(s.connect+1))
		}
		next.ServeHTTP(w, r)
	})
}

// process is a program that runs until the end of its test.
type process struct {
	stdin  io.Writer
	stdout *bufio.Scanner
}

func start(t *testing.T, args ...string) process {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	stdin, _ := cmd.StdinPipe() // Start fails too if there are no more files
	stdout, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	return process{stdin, bufio.NewScanner(stdout)}
}

// await returns what follows text in the next line of output that has it.
func (p process) await(t *testing.T, text string) string {
	t.Helper()
	for p.stdout.Scan() {
		if _, rest, found := strings.Cut(p.stdout.Text(), text); found {
			return rest
		}
	}
	t.Fatalf("a process ended without printing %q", text)
	return ""
}

func wait(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
