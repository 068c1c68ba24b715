package accesscmd

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/internal/certs"
)

// TestCertDomains checks that, without --cluster, a new or renewed node gets the domain of its CA's
// cluster. It could not join with the default domain.
func TestCertDomains(t *testing.T) {
	out := filepath.Join(t.TempDir(), "certs")
	run := func(args string) clitest.Result {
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
		if r.Code != cli.ExitOK || got != strings.TrimSuffix(step.want, "any") ||
			!row.MatchString(r.Out) {
			t.Errorf("%s: %s is for %q, want %q: %+v", step.args, step.dir, got, step.want, r)
		}
	}
	run("x1").WantError(t, cli.ExitUsage,
		`the CA serves several clusters \(prod, staging\): .*--cluster`)
}

// TestCertExpiryNote checks that the reported validity never exceeds that of the CA.
func TestCertExpiryNote(t *testing.T) {
	out := t.TempDir()
	authority, err := certs.NewAuthority(defaultCertValidity / 12)
	if err == nil {
		err = authority.Save(filepath.Join(out, caDir))
	}
	if err != nil {
		t.Fatal(err)
	}
	want := authority.Ends().UTC().Format("until 2006-01-02, when their CA expires")
	if r := leased(t, "", "cert", "--out", out, "n1"); !strings.Contains(r.Out, want) {
		t.Errorf("got %+v, want %q", r, want)
	}
}

// TestCert checks that invalid arguments write nothing, and the permissions of the written files.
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
		leased(t, "", args...).WantError(t, cli.ExitUsage, tc.want)
	}
	if _, err := os.Stat(out); !os.IsNotExist(err) {
		t.Errorf("something was written: %v", err)
	}
	if r := leased(t, "", "cert", "--out", out, "n1.example,10.0.0.1", "::1"); r.Code != cli.ExitOK {
		t.Fatalf("%+v", r)
	}
	if r := leased(t, "", "cert", "--out", out, "--client", "billing"); r.Code != cli.ExitOK ||
		!strings.Contains(r.Out, "signed the certificates") {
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
