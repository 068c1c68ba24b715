package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/node"
)

// maxGap bounds how long nothing is decided while a cluster changes its certificates: a change of
// leaders on a busy machine.
const maxGap = 5 * time.Second

// secured is a cluster of three nodes in this process.
type secured struct {
	t       *testing.T
	certs   string // where 'leased cert' writes to
	nodes   map[string]*node.Node
	configs map[string]node.Config
}

func newSecured(t *testing.T) *secured {
	s := &secured{t: t, certs: filepath.Join(t.TempDir(), "certs"), nodes: map[string]*node.Node{},
		configs: map[string]node.Config{}}
	s.issue("n1", "n2", "n3")
	var join []string
	for _, id := range []string{"n1", "n2", "n3"} {
		cfg := node.DefaultConfig()
		cfg.ID, cfg.DataDir, cfg.BootstrapExpect = id, filepath.Join(t.TempDir(), id), 3
		cfg.ListenAPI, cfg.ListenRaft, cfg.ListenGossip = freeAddress(t), freeAddress(t), freeAddress(t)
		cfg.Join = join
		join = append(join, cfg.ListenGossip)
		cfg.Logger = slog.New(slog.NewTextHandler(t.Output(),
			&slog.HandlerOptions{Level: slog.LevelWarn}))
		s.configs[id] = cfg
	}
	t.Cleanup(func() {
		for _, n := range s.nodes {
			n.Kill()
		}
	})
	return s
}

func freeAddress(t *testing.T) string {
	t.Helper()
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	return lis.Addr().String()
}

// issue makes certificates as an operator does.
func (s *secured) issue(hosts ...string) {
	s.t.Helper()
	r := leased(s.t, "", append([]string{"cert", "--out", s.certs}, hosts...)...)
	if r.code != exitOK {
		s.t.Fatalf("cert: %+v", r)
	}
}

func (s *secured) endpoints() (all []string) {
	for _, cfg := range s.configs {
		all = append(all, cfg.ListenAPI)
	}
	return all
}

// restart starts each node, one after the other, with a change of its configuration.
func (s *secured) restart(change func(*node.Config)) {
	s.t.Helper()
	for _, id := range []string{"n1", "n2", "n3"} {
		if n := s.nodes[id]; n != nil {
			if err := n.Stop(s.t.Context()); err != nil {
				s.t.Fatal(err)
			}
		}
		cfg := s.configs[id]
		change(&cfg)
		s.configs[id] = cfg
		n, err := node.Start(s.t.Context(), cfg)
		if err != nil {
			s.t.Fatal(err)
		}
		first := s.nodes[id] == nil
		s.nodes[id] = n
		if !first || id == "n3" {
			s.awaitWhole()
		}
	}
}

// awaitWhole waits until all nodes follow one leader, and gossip sees them.
func (s *secured) awaitWhole() {
	s.t.Helper()
	deadline := time.After(30 * time.Second)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		whole, applied := 0, map[uint64]bool{}
		for _, n := range s.nodes {
			st := n.Status()
			applied[st.Applied] = true
			for _, m := range st.Members {
				if m.Alive && m.Voter && st.Leader != "" {
					whole++
				}
			}
		}
		if whole == 9 && len(applied) == 1 {
			return
		}
		select {
		case <-tick.C:
		case <-deadline:
			s.t.Fatal("the cluster is not whole")
		}
	}
}

// load asks the leader again and again until it is stopped, and returns the longest time without an
// answer.
func (s *secured) load(options ...client.Option) (stop func() time.Duration) {
	s.t.Helper()
	c, err := client.New(s.endpoints(), options...)
	if err != nil {
		s.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	longest := make(chan time.Duration)
	go func() {
		gap, last := time.Duration(0), time.Now()
		for ctx.Err() == nil {
			_, err := c.Admin().PutBudget(ctx, budget.Budget{Name: "llm", Limits: []budget.Limit{
				{Metric: "tokens", Kind: budget.KindWindow, Amount: 10, Per: time.Hour}}})
			if err == nil {
				last = time.Now()
			}
			gap = max(gap, time.Since(last))
		}
		_ = c.Close(context.Background()) //nolint:usetesting // the test's context may be over
		longest <- gap
	}()
	return func() time.Duration {
		cancel()
		return <-longest
	}
}

func (s *secured) check(what string, gap time.Duration) {
	s.t.Helper()
	s.t.Logf("%s: the longest time without an answer was %s", what, gap)
	if gap > maxGap {
		s.t.Errorf("%s: nothing was decided for %s", what, gap)
	}
}

// TestChangeToTLS: a running cluster goes from plain text to TLS, and from one CA to the next, as
// docs/tls.md says, and goes on deciding.
func TestChangeToTLS(t *testing.T) {
	s := newSecured(t)
	s.restart(func(*node.Config) {})
	tls := client.WithTLS(filepath.Join(s.certs, "client"))

	stop := s.load()
	s.restart(func(c *node.Config) { c.TLSDir, c.TLSOptional = filepath.Join(s.certs, c.ID), true })
	s.check("plain text to both", stop())
	stop = s.load(tls)
	s.restart(func(c *node.Config) { c.TLSOptional = false })

	// The next CA: everybody trusts both, then everybody gets a new certificate, then the old CA goes.
	everybody := []string{"n1", "n2", "n3", "client"}
	old := filepath.Join(s.certs, "ca")
	next := &secured{t: t, certs: filepath.Join(t.TempDir(), "next")}
	next.issue("n1", "n2", "n3")
	reload := func(change func(dir, from string)) {
		for _, who := range everybody {
			change(filepath.Join(s.certs, who), filepath.Join(next.certs, who))
			if n := s.nodes[who]; n != nil {
				n.ReloadCertificates()
			}
		}
	}
	both := readAll(t, filepath.Join(old, certs.CAFile), filepath.Join(next.certs, "ca", certs.CAFile))
	reload(func(dir, _ string) { writeFile(t, filepath.Join(dir, certs.CAFile), both) })
	reload(func(dir, from string) {
		for _, name := range []string{certs.KeyFile, certs.CertFile} {
			writeFile(t, filepath.Join(dir, name), readAll(t, filepath.Join(from, name)))
		}
	})
	reload(func(dir, from string) {
		writeFile(t, filepath.Join(dir, certs.CAFile), readAll(t, filepath.Join(from, certs.CAFile)))
	})
	s.restart(func(*node.Config) {}) // so that all connections are new
	s.check("both to TLS, and to another CA", stop())

	t.Setenv(endpointsEnv, strings.Join(s.endpoints(), ","))
	r := leased(t, "", "status", "--tls-dir", filepath.Join(next.certs, "client"))
	if r.code != exitOK ||
		strings.Contains(r.out, "WARNING") || strings.Contains(r.out, "no response") {
		t.Errorf("status: %+v", r)
	}
	wantError(t, leased(t, "", "status"), exitUnavailable,
		"no connection to .*: the node requires TLS: .*")
	s.issue("--client", "client") // by the old CA
	wantError(t, leased(t, "", "budget", "list", "--tls-dir", filepath.Join(s.certs, "client")),
		exitUnavailable, "no connection to .*was issued by .*, which ca.crt does not have: .*")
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

// TestCert: what is typed wrong is refused before anything is written.
func TestCert(t *testing.T) {
	out := filepath.Join(t.TempDir(), "certs")
	for _, tc := range []struct{ args, want string }{
		{"", "specify the hosts that run nodes, or a client: .*"},
		{"n1:7101", `host "n1:7101" is not allowed: want a name or an IP address, without a port`},
		{"https://n1", `host "https://n1" is not allowed: .*`},
		{"../n1", `host "../n1" is not allowed: .*`},
		{"n1 N1", `"N1" is listed twice .*`},
		{"ca", `"ca" is listed twice or reserved for the CA: .*`},
		{"n1 --client a/b", `--client "a/b" is not allowed: .*`},
		{"n1 --valid 0s", `--valid 0s is not allowed: .*`},
	} {
		args := append([]string{"cert", "--out", out}, strings.Fields(tc.args)...)
		wantError(t, leased(t, "", args...), exitUsage, tc.want)
	}
	if _, err := os.Stat(out); !os.IsNotExist(err) {
		t.Errorf("something was written: %v", err)
	}
	if r := leased(t, "", "cert", "--out", out, "n1.example,10.0.0.1", "::1"); r.code != exitOK {
		t.Fatalf("%+v", r)
	}
	if r := leased(t, "", "cert", "--out", out, "--client", "billing"); r.code != exitOK ||
		!strings.Contains(r.out, "signed the certificates") {
		t.Fatalf("%+v", r)
	}
	for name, mode := range map[string]os.FileMode{
		"ca/ca.key": 0o600, "n1.example/tls.key": 0o600, "billing/tls.key": 0o600,
		"ca": 0o700, "client": 0o700, "n1.example/tls.crt": 0o644,
	} {
		info, err := os.Stat(filepath.Join(out, name))
		if err != nil || info.Mode().Perm() != mode {
			t.Errorf("%s: got %s, %v, want %s", name, fmt.Sprint(info), err, mode)
		}
	}
}
