package accesscmd

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

// TestClientToken follows a provided token through a repeated apply, rotations and a rollback.
func TestClientToken(t *testing.T) { clitest.InCluster(t, testClientToken) }

func testClientToken(t *testing.T, _ *testcluster.Cluster) {
	dir := t.TempDir()
	ops := program.NewToken(t, dir, "ops")
	path := func(name string) string { return filepath.Join(dir, name) }
	apply := func(args ...string) clitest.Result {
		return leased(t, `clients: [{name: ops, operate: true}, {name: web, operate: true}]`,
			append([]string{"access", "apply", "-f", "-", "--token-file", ops}, args...)...)
	}
	wantValid := func(want string) {
		t.Helper()
		for _, name := range []string{"a", "b", "c"} {
			r := leased(t, "", "access", "list", "--token-file", path(name))
			if (r.Code == cli.ExitOK) != strings.Contains(want, name) {
				t.Errorf("token %s: got %+v, want only %q valid", name, r, want)
			}
		}
	}
	for _, name := range []string{"a", "b", "c"} {
		clitest.WriteFile(t, path(name), []byte("\ufeff"+strings.Repeat(name, minTokenLen)+"\r\n"))
	}
	for _, step := range []struct{ token, change, valid string }{
		{"a", "new", "a"}, {"b", "changed", "ab"}, {"b", "unchanged", "ab"},
		{"c", "changed", "bc"}, {"b", "changed", "bc"},
	} {
		apply("--client-token=web="+path(step.token)).WantOut(t, ".*\nclient web: "+step.change+".*\n")
		wantValid(step.valid)
	}
	leased(t, "", "access", "revoke", "web", "--token-file", ops).WantOut(t, ".*1 left\n")
	apply("--dry-run", "--client-token=web="+path("a")).WantOut(t, ".*\nclient web: changed.*\n")

	clitest.WriteFile(t, path("short"), []byte("password"))
	for value, want := range map[string]string{
		"web":                    ".*NAME=FILE.*",
		"wbe=" + path("a"):       `.*no client "wbe".*`,
		"web=" + path("missing"): `.*client "web": open .*`,
		"web=" + path("short"):   ".*has 8 bytes: it must be 32 to 256.*",
		"web=" + ops:             ".*token.*",
	} {
		apply("--client-token", value).WantError(t, cli.ExitUsage, want)
	}
	wantValid("b")
}

// The token of a client that the Helm chart's values no longer listed stayed valid.
func TestPruneTokens(t *testing.T) { clitest.InCluster(t, testPruneTokens) }

func testPruneTokens(t *testing.T, _ *testcluster.Cluster) {
	const ops, web = "{name: ops, operate: true}", ", {name: web, operate: true}"
	dir := t.TempDir()
	auth := "--token-file=" + program.NewToken(t, dir, "ops")
	files := map[string]string{}
	for _, name := range []string{"a", "b", "c"} {
		files[name] = filepath.Join(dir, name)
		clitest.WriteFile(t, files[name], []byte(strings.Repeat(name, minTokenLen)))
	}
	apply := func(clients, token, flag, valid string) clitest.Result {
		t.Helper()
		args := []string{"access", "apply", "-f", "-", auth, flag}
		if token != "" {
			args = append(args, "--client-token=web="+files[token])
		}
		r := leased(t, "clients: ["+clients+"]", args...)
		for name, file := range files {
			got := leased(t, "", "access", "list", "--token-file", file)
			if r.Code != cli.ExitOK || (got.Code == cli.ExitOK) != strings.Contains(valid, name) {
				t.Fatalf("%q: %+v; token %s: got %+v, want only %q valid", args, r, name, got, valid)
			}
		}
		return r
	}
	apply(ops+web, "a", "--prune-tokens", "a")
	apply(ops+web, "b", "--prune-tokens", "ab")
	apply(ops+web, "", "--prune", "ab") // an operator's apply keeps the tokens and their markers
	for _, args := range [][]string{{"list"}, {"export"}, {"diff", "--prune", "-f", "-"}} {
		r := leased(t, "clients: ["+ops+web+"]", append([]string{"access", auth}, args...)...)
		if r.Code != cli.ExitOK || strings.Contains(fmt.Sprint(r), "managed-token:") {
			t.Errorf("%q: got %+v, want no markers", args, r)
		}
	}
	apply(ops, "", "--prune-tokens", "").WantOut(t, ".*\nclient web: .*2 tokens revoked\n")

	apply(ops+web, "c", "--prune=false", "c") // an operator's token
	apply(ops+web, "a", "--prune-tokens", "ac")
	for _, dryRun := range []string{"--dry-run", "--dry-run=false"} { // a and c may both be in use
		leased(t, "clients: ["+ops+web+"]", "access", "apply", "-f", "-", auth, dryRun, "--prune-tokens",
			"--client-token=web="+files["b"]).WantError(t, cli.ExitUsage, ".*'leased access revoke web'.*")
	}
	apply(ops+web, "a", "--prune-tokens", "ac")
	apply(ops+web, "", "--prune-tokens", "c")
	apply(ops+web, "a", "--prune-tokens", "ac")
	leased(t, "", "access", "revoke", "web", auth).WantOut(t, ".*1 left\n")
	apply(ops+web, "b", "--prune-tokens", "ab")
}
