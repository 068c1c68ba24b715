package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/node"
)

// TestCertDomains: without --cluster, a new or renewed node got the default domain and could not
// join the cluster of its CA.
func TestCertDomains(t *testing.T) {
	out := filepath.Join(t.TempDir(), "certs")
	run := func(args string) result {
		return leased(t, "", append([]string{"cert", "--out", out}, strings.Fields(args)...)...)
	}
	for _, step := range []struct{ remove, args, dir, want string }{
		{"", "p1 --cluster Prod", "p1", "prod"},
		{"p1", "p2", "p2", "prod"},          // from the record
		{"ca/clusters", "p3", "p3", "prod"}, // from p2, as with a CA of an earlier release
		{"", "--client web", "web", "prod"},
		{"", "s1 --cluster staging", "client", "prod, staging"},
		{"", "s1 p2", "s1", "staging"},
		{"", "s1 p2", "p2", "prod"},
		{"", "--client web", "web", "prod"},
		{"", "--client batch", "batch", "any"},
		{"", "--client batch --cluster staging", "batch", "staging"},
	} {
		if step.remove != "" {
			if err := os.RemoveAll(filepath.Join(out, step.remove)); err != nil {
				t.Fatal(err)
			}
		}
		r, dir := run(step.args), filepath.Join(out, step.dir)
		authority, err := certs.OpenAuthority(filepath.Join(out, caDir))
		if err != nil {
			t.Fatal(err)
		}
		node, client := authority.IssuedFor(dir)
		got := strings.Join(append(node, client...), ", ")
		row := regexp.MustCompile("(?m)^" + regexp.QuoteMeta(dir) + " .*  " + step.want + "$")
		if r.code != exitOK || got != strings.TrimSuffix(step.want, "any") || !row.MatchString(r.out) {
			t.Errorf("%s: %s is for %q, want %q: %+v", step.args, step.dir, got, step.want, r)
		}
	}
	wantError(t, run("x1"), exitUsage, `the CA serves several clusters \(prod, staging\): .*--cluster`)
}

// TestCertExpiryNote: the command announced a validity beyond that of the CA.
func TestCertExpiryNote(t *testing.T) {
	out := t.TempDir()
	authority, err := certs.NewAuthority(certValid / 12)
	if err == nil {
		err = authority.Save(filepath.Join(out, caDir))
	}
	if err != nil {
		t.Fatal(err)
	}
	want := authority.Ends().UTC().Format("until 2006-01-02, when their CA expires")
	if r := leased(t, "", "cert", "--out", out, "n1"); !strings.Contains(r.out, want) {
		t.Errorf("got %+v, want %q", r, want)
	}
}

// TestTokenAuth: with --tls-token-auth a CA and a token are enough at every node, but only while
// access control is in force.
func TestTokenAuth(t *testing.T) {
	s, onlyCA := newSecured(t), t.TempDir()
	s.restart(func(c *node.Config) { c.TLSDir, c.TLSTokenAuth = filepath.Join(s.certs, c.ID), true })
	writeFile(t, filepath.Join(onlyCA, certs.CAFile),
		readAll(t, filepath.Join(s.certs, caDir, certs.CAFile)))
	t.Setenv(endpointsEnv, strings.Join(s.endpoints(), ","))
	t.Setenv(tlsDirEnv, filepath.Join(s.certs, "client"))
	wantOut(t, leased(t, twoBudgets, "budget", "apply", "-f", "-"), ".*")
	file := tokenOf(t, t.TempDir(), "web")
	get := func(name string, args ...string) result {
		return leased(t, "", append([]string{"budget", "get", name, "--tls-dir", onlyCA}, args...)...)
	}
	const noRules = ".*only while access control is enabled.*"
	wantError(t, get("a"), exitNotAllowed, ".*needs a token.*")
	wantError(t, get("a", "--token-file", file), exitNotAllowed, noRules)

	wantOut(t, leased(t, strings.ReplaceAll(rightsOfWeb, "ops", "client"),
		"access", "apply", "-f", "-"), ".*")
	for _, endpoint := range s.endpoints() {
		as := []string{"--endpoints", endpoint, "--token-file", file, "--tls-cluster", "internal"}
		wantOut(t, get("a", as...), ".*")
		wantError(t, get("b", as...), exitNotAllowed, `.*client "web" may not see this budget`)
		wantError(t, get("a", "--endpoints", endpoint), exitNotAllowed, ".*needs a token.*")
	}
	wantError(t, get("a", "--token-file", file, "--tls-cluster", "prod"), exitUnavailable,
		".*member of another cluster.*")
	wantError(t, get("a", "--tls-system-ca"), exitUsage, ".*are mutually exclusive")
	wantError(t, leased(t, "", "budget", "get", "a", "--tls-system-ca"), exitUnavailable,
		".*the certificate of CN=n.*")

	c, err := client.New(s.endpoints(), client.WithTLS(onlyCA), client.WithTokenFile(file))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close(t.Context()) }()
	limiter, err := c.Limiter(t.Context(), "a")
	if err == nil {
		err = limiter.Wait(t.Context(), 1)
	}
	if err != nil {
		t.Errorf("a limiter with a token: %v", err)
	}

	wantOut(t, leased(t, "", "access", "disable", "--yes"), "")
	wantError(t, get("a", "--token-file", file), exitNotAllowed, noRules)
}
