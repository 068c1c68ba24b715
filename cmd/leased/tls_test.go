//go:build integration

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/test/testcluster"
)

// issue runs 'leased cert' with an output directory, and returns that directory.
func issue(t *testing.T, dir string, args ...string) string {
	t.Helper()
	if r := leased(t, "", append([]string{"cert", "--out", dir}, args...)...); r.Code != cli.ExitOK {
		t.Fatalf("cert: %+v", r)
	}
	return dir
}

// startTLS starts three nodes with certificates from 'leased cert', which are in pki.
func startTLS(t *testing.T, configure func(*node.Config)) (c *testcluster.Cluster, pki string) {
	t.Helper()
	pki = issue(t, t.TempDir(), "n1", "n2", "n3")
	return clitest.StartCluster(t, testcluster.Config{Mode: testcluster.Loopback, Nodes: 3,
		Configure: func(cfg *node.Config) {
			cfg.TLSDir = filepath.Join(pki, cfg.ID)
			configure(cfg)
		}}), pki
}

// TestChangeToTLS: a running cluster migrates from plaintext to TLS, and from one CA to the next,
// as docs/operations/tls.md describes. It commits writes at every step, also while a node is down.
func TestChangeToTLS(t *testing.T) {
	t.Parallel()
	pki := issue(t, t.TempDir(), "n1", "n2", "n3")
	var useTLS, optional bool
	s := testcluster.New(t, testcluster.Config{Mode: testcluster.Loopback, Nodes: 3,
		Configure: func(cfg *node.Config) {
			if useTLS {
				cfg.TLSDir, cfg.TLSOptional = filepath.Join(pki, cfg.ID), optional
			}
		}})
	operator := s.Admin()
	write := func(step, id string) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := operator.PutBudget(ctx, budget.Budget{Name: step + "-" + id,
			Limits: []budget.Limit{{Metric: "tokens", Amount: 10, Per: time.Hour}}})
		if err != nil {
			t.Fatalf("step %s, node %s: %v", step, id, err)
		}
	}
	rollingRestart := func(step string) {
		for _, id := range s.Running() {
			s.Stop(id)
			write(step+"-down", id)
			s.Start(id)
			s.WaitReady()
			write(step+"-up", id)
		}
	}
	useTLS, optional = true, true
	rollingRestart("optional")
	operator, optional = s.Admin(client.WithTLS(filepath.Join(pki, "client"))), false
	rollingRestart("required")

	// The next CA: everybody trusts both, then everybody gets a new certificate, then the old CA goes.
	everybody := []string{"n1", "n2", "n3", "client"}
	old := filepath.Join(pki, "ca")
	next := issue(t, t.TempDir(), "n1", "n2", "n3")
	reload := func(change func(dir, from string)) {
		for _, who := range everybody {
			change(filepath.Join(pki, who), filepath.Join(next, who))
			if who != "client" {
				s.Node(who).ReloadCertificates()
			}
		}
	}
	both := clitest.ReadFiles(t, filepath.Join(old, certs.CAFile),
		filepath.Join(next, "ca", certs.CAFile))
	reload(func(dir, _ string) { clitest.WriteFile(t, filepath.Join(dir, certs.CAFile), both) })
	reload(func(dir, from string) {
		for _, name := range []string{certs.KeyFile, certs.CertFile} {
			clitest.WriteFile(t, filepath.Join(dir, name), clitest.ReadFiles(t, filepath.Join(from, name)))
		}
	})
	reload(func(dir, from string) {
		clitest.WriteFile(t, filepath.Join(dir, certs.CAFile),
			clitest.ReadFiles(t, filepath.Join(from, certs.CAFile)))
	})
	rollingRestart("rotated") // so that all connections are new

	do := func(args ...string) clitest.Result {
		return leased(t, "", append(args, "--endpoints", strings.Join(s.Endpoints(), ","))...)
	}
	r := do("status", "--tls-dir", filepath.Join(next, "client"))
	if r.Code != cli.ExitOK ||
		strings.Contains(r.Out, "WARNING") || strings.Contains(r.Out, "no response") {
		t.Errorf("status: %+v", r)
	}
	do("status").WantError(t, cli.ExitUnavailable, "no connection to .*: the node requires TLS: .*")
	issue(t, pki, "--client", "client") // by the old CA
	do("budget", "list", "--tls-dir", filepath.Join(pki, "client")).WantError(t,
		cli.ExitUnavailable, "no connection to .*was issued by .*, which ca.crt does not have: .*")
}

// TestAccessByCertificate: the name in a certificate counts at each node of a cluster, also where
// that passes the call on. A member's certificate opens what everybody is locked out of.
func TestAccessByCertificate(t *testing.T) {
	s, pki := startTLS(t, func(c *node.Config) { c.ListenHTTP = "127.0.0.1:0" })
	issue(t, pki, "--client", "web")
	by := func(who string) []string { return []string{"--tls-dir", filepath.Join(pki, who)} }
	do := func(who, stdin string, args ...string) clitest.Result {
		return leased(t, stdin, append(args, by(who)...)...)
	}
	do("client", twoBudgets, "budget", "apply", "-f", "-").WantOut(t, ".*")
	do("client", strings.ReplaceAll(rightsOfWeb, "ops", "client"),
		"access", "apply", "-f", "-").WantOut(t, ".*")
	s.WaitReady()
	for _, endpoint := range s.Endpoints() {
		do("web", "", "budget", "get", "a", "--endpoints", endpoint).WantOut(t, ".*")
		do("web", "", "budget", "get", "b", "--endpoints", endpoint).WantError(t, cli.ExitNotAllowed,
			`.*client "web" lacks the permission to see this budget`)
		do("client", "", "budget", "get", "b", "--endpoints", endpoint).WantOut(t, ".*")
	}
	do("n2", "", "access", "disable", "--yes").WantOut(t, "")
	do("web", "", "budget", "get", "b").WantOut(t, ".*")
	do("client", strings.ReplaceAll(rightsOfWeb, "ops", "client"),
		"access", "apply", "-f", "-").WantOut(t, ".*")
	s.WaitReady()
	for path, want := range map[string]int{"/": 200, "/livez": 200, "/metrics": 200,
		"/overview.json": http.StatusUnauthorized} {
		resp, err := http.Get("http://" + s.Node("n1").HTTPAddr() + path)
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("%s: got %s: %.80s", path, resp.Status, text)
		}
	}
	for _, id := range []string{"n1", "n2", "n3"} { // followers pass the name on to the leader
		d := overviewFor(t, s.Node(id).HTTPAddr(), filepath.Join(pki, "web"))
		if d.Client != "web" || d.Total.Budgets != 1 || d.DenialsError != "" {
			t.Errorf("the web UI of %s shows %+v", id, d)
		}
	}
}

// overviewFor returns what a node's web UI shows a browser with the certificate in a directory.
func overviewFor(t *testing.T, address, dir string) (d overview.Document) {
	t.Helper()
	own, err := tls.LoadX509KeyPair(filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key"))
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{Certificates: []tls.Certificate{own}, RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(clitest.ReadFiles(t, filepath.Join(dir, "ca.crt")))
	browser := http.Client{Transport: &http.Transport{TLSClientConfig: config}}
	defer browser.CloseIdleConnections()
	resp, err := browser.Get("https://" + address + "/overview.json")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&d); err != nil {
		t.Fatalf("got %s: %v", resp.Status, err)
	}
	return d
}

// TestUntrustedClientCertificate: the error describes a certificate that has no host names.
func TestUntrustedClientCertificate(t *testing.T) {
	_, pki := startTLS(t, func(*node.Config) {})
	dir := filepath.Join(issue(t, t.TempDir(), "n1"), "client")
	clitest.WriteFile(t, filepath.Join(dir, certs.CAFile),
		clitest.ReadFiles(t, filepath.Join(pki, "ca", certs.CAFile)))
	leased(t, "", "status", "--tls-dir", dir).WantError(t, cli.ExitUnavailable,
		`.*rejected this side's certificate \(of CN=client, for no host name, until .*`)
}

// TestTokenAuth: with --tls-token-auth a CA and a token are enough at every node, but only while
// access control is in force.
func TestTokenAuth(t *testing.T) {
	s, pki := startTLS(t, func(c *node.Config) { c.TLSTokenAuth = true })
	onlyCA := t.TempDir()
	clitest.WriteFile(t, filepath.Join(onlyCA, certs.CAFile),
		clitest.ReadFiles(t, filepath.Join(pki, "ca", certs.CAFile)))
	t.Setenv(cli.TLSDirEnv, filepath.Join(pki, "client"))
	leased(t, twoBudgets, "budget", "apply", "-f", "-").WantOut(t, ".*")
	file := program.NewToken(t, t.TempDir(), "web")
	get := func(name string, args ...string) clitest.Result {
		return leased(t, "", append([]string{"budget", "get", name, "--tls-dir", onlyCA}, args...)...)
	}
	const noRules = ".*only while access control is enabled.*"
	get("a").WantError(t, cli.ExitNotAllowed, ".*needs a token.*")
	get("a", "--token-file", file).WantError(t, cli.ExitNotAllowed, noRules)

	leased(t, strings.ReplaceAll(rightsOfWeb, "ops", "client"),
		"access", "apply", "-f", "-").WantOut(t, ".*")
	s.WaitReady()
	for _, endpoint := range s.Endpoints() {
		as := []string{"--endpoints", endpoint, "--token-file", file, "--tls-cluster", "internal"}
		get("a", as...).WantOut(t, ".*")
		get("b", as...).WantError(t, cli.ExitNotAllowed,
			`.*client "web" lacks the permission to see this budget`)
		get("a", "--endpoints", endpoint).WantError(t, cli.ExitNotAllowed, ".*needs a token.*")
	}
	get("a", "--token-file", file, "--tls-cluster", "prod").WantError(t, cli.ExitUnavailable,
		".*member of another cluster.*")
	get("a", "--tls-system-ca").WantError(t, cli.ExitUsage, ".*are mutually exclusive")
	leased(t, "", "budget", "get", "a", "--tls-system-ca").WantError(t, cli.ExitUnavailable,
		".*the certificate of CN=n.*")

	c := s.Client(client.WithTLS(onlyCA), client.WithTokenFile(file))
	limiter, err := c.Limiter(t.Context(), "a")
	if err == nil {
		err = limiter.Wait(t.Context(), 1)
	}
	if err != nil {
		t.Errorf("a limiter with a token: %v", err)
	}

	leased(t, "", "access", "disable", "--yes").WantOut(t, "")
	get("a", "--token-file", file).WantError(t, cli.ExitNotAllowed, noRules)
}
