package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/core/access"
	"github.com/leased-io/leased/internal/testcluster"
)

const twoBudgets = `budgets:
- {name: a, limits: [{metric: requests, amount: 600, per: 1d}]}
- {name: b, limits: [{metric: requests, amount: 600, per: 1d}]}
`

const rightsOfWeb = `clients:
- {name: ops, operate: true}
- {name: web, lease: a}
`

// tokenOf makes a token as an operator does, and returns a file of it.
func tokenOf(t *testing.T, dir, name string, args ...string) (file string) {
	t.Helper()
	r := leased(t, "", append([]string{"access", "token", name}, args...)...)
	if r.code != exitOK || !regexp.MustCompile(`^leased_[\w-]{43}\n$`).MatchString(r.out) {
		t.Fatalf("token of %s: %+v", name, r)
	}
	file = filepath.Join(dir, name+".token")
	writeFile(t, file, []byte(r.out))
	return file
}

// TestAccess: a cluster is closed, used by those who may, and restored, by commands alone.
func TestAccess(t *testing.T) { inCluster(t, testAccess) }

func testAccess(t *testing.T, c *testcluster.Cluster) {
	dir := t.TempDir()
	wantOut(t, leased(t, twoBudgets, "budget", "apply", "-f", "-"), ".*")
	wantError(t, leased(t, rightsOfWeb, "access", "apply", "-f", "-"), exitUsage,
		"put access: invalid argument: clients: this request has neither a token nor a certificate.*")
	ops := tokenOf(t, dir, "ops")
	wantOut(t, leased(t, rightsOfWeb, "access", "apply", "-f", "-", "--dry-run", "--token-file", ops),
		"client ops: changed: operates the cluster\nclient web: new: leases a\n")
	wantOut(t, leased(t, "", "budget", "list"), ".*") // since nothing is in force yet
	wantOut(t, leased(t, rightsOfWeb, "access", "apply", "-f", "-", "--token-file", ops), ".*")

	wantError(t, leased(t, "", "budget", "list"), exitNotAllowed,
		"list budgets: not allowed: a client without certificate or token may not see any budget")
	web := tokenOf(t, dir, "web", "--token-file", ops)
	wantOut(t, leased(t, "", "budget", "get", "a", "--token-file", web), ".*")
	there := leased(t, "", "budget", "get", "b", "--token-file", web)
	wantError(t, there, exitNotAllowed, `.*client "web" may not see this budget`)
	nowhere := leased(t, "", "budget", "get", "c", "--token-file", web)
	if nowhere.code != there.code ||
		strings.ReplaceAll(nowhere.err, `"c"`, `"b"`) != there.err {
		t.Errorf("of a budget that is not there: %+v", nowhere)
	}
	wantOut(t, leased(t, "", "status", "--token-file", web), "NODE.*leader.* -\n.*")
	wantOut(t, leased(t, "", "top", "--token-file", web),
		"n1 is the only node.*\n1 budget, 0 limiters visible to client web\n.*\na +requests.*")
	for _, args := range []string{"status", "top", "doctor --token-file " + web,
		"cluster members --token-file " + web} {
		wantError(t, leased(t, "", strings.Fields(args)...), exitNotAllowed, ".*(not allowed|may not).*")
	}
	wantError(t, leased(t, rightsOfWeb, "access", "apply", "-f", "-", "--token-file", web),
		exitNotAllowed, ".*may not operate the cluster")

	// Programs go on while their token is replaced.
	fleet := c.Client(client.WithTokenFile(web), client.TokenInPlainText())
	l, err := fleet.Limiter(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := fleet.Limiter(t.Context(), "b"); err == nil || codeOf(err) != exitNotAllowed {
		t.Errorf("a limiter of another's budget: %v", err)
	}
	tokenOf(t, dir, "web", "--token-file", ops)
	wantError(t, leased(t, "", "access", "token", "web", "--token-file", ops), exitUsage,
		`client "web" already has the maximum of 2 tokens: .*`)
	wantOut(t, leased(t, "", "access", "revoke", "web", "--token-file", ops),
		"client web: revoked 1 token, 1 left\n")
	if err := l.Wait(t.Context(), 500); err != nil {
		t.Errorf("with the next token: %v", err)
	}
	if err := fleet.Close(t.Context()); err != nil {
		t.Error(err)
	}

	// Nobody locks himself out, and the environment says who it is, too.
	t.Setenv(tokenEnv, strings.TrimSpace(string(readAll(t, ops))))
	for _, args := range []string{"access revoke ops --all", "access apply --prune -f -"} {
		r := leased(t, "clients: [{name: web, operate: true}]", strings.Fields(args)...)
		if r.code != exitUsage || strings.Contains(r.err, os.Getenv(tokenEnv)) {
			t.Errorf("%s: %+v", args, r)
		}
	}
	wantOut(t, leased(t, "", "access", "list"), "CLIENT +TOKENS +PERMISSIONS\n"+
		"ops +1 +operates the cluster\nweb +1 +leases a\n")

	// What comes back, or is restored, is as closed as it was.
	c.Restart("n1")
	wantError(t, leased(t, "", "budget", "list", "--token-file", web+"x"), exitUsage, ".*token.*")
	wantOut(t, leased(t, "", "access", "list"), "CLIENT.*")
	file := filepath.Join(dir, "cluster.json")
	wantOut(t, leased(t, "", "cluster", "backup", file), ".*")
	c.Stop("n1")
	startCluster(t, testcluster.Config{})
	t.Setenv(tokenEnv, "")
	wantError(t, leased(t, "", "cluster", "restore", file), exitUsage, ".*neither a token nor.*")
	wantOut(t, leased(t, "", "cluster", "restore", file, "--token-file", ops), ".*")
	wantError(t, leased(t, "", "budget", "list"), exitNotAllowed, ".*")
	wantOut(t, leased(t, "", "budget", "get", "a", "--token-file", web), ".*")
	wantError(t, leased(t, "", "access", "disable", "--token-file", ops), exitUsage, ".*--yes.*")
	wantOut(t, leased(t, "", "access", "disable", "--yes", "--token-file", ops), "")
	wantOut(t, leased(t, "", "budget", "list"), ".*")
}

// TestAccessFiles: several files count as one, and what is wrong is told before anything is asked.
// Of two -f, only the second one once counted.
func TestAccessFiles(t *testing.T) { inCluster(t, testAccessFiles) }

func testAccessFiles(t *testing.T, _ *testcluster.Cluster) {
	dir := t.TempDir()
	a, b := filepath.Join(dir, "a.yaml"), filepath.Join(dir, "b.yaml")
	writeFile(t, a, []byte(rightsOfWeb))
	writeFile(t, b, []byte("clients: [{name: web, reads: [b]}]\n"))
	wantError(t, leased(t, "", "access", "apply", "-f", a, "-f", b), exitUsage,
		"nothing was applied: .*b.yaml:1:23: clients\\[0\\].+reads.*: did you mean read\\? .*")
	wantError(t, leased(t, "", "access", "apply", a, b), exitUsage,
		"pass the file with -f: leased access apply -f .*a.yaml -f .*b.yaml; .*")
	writeFile(t, b, []byte("clients: [{name: b, read: b}]\n"))
	ops := tokenOf(t, dir, "ops")
	wantOut(t, leased(t, "", "access", "apply", "--dry-run", "--token-file", ops, "-f", a, b),
		"client b: new: reads b\n"+
			"client ops: changed: operates the cluster\nclient web: new: leases a\n")
}

// TestScopesOfNoBudget: a scope with a misspelt budget was taken without a word, and the client was
// refused later.
func TestScopesOfNoBudget(t *testing.T) {
	clients := []access.Client{{Name: "web", Lease: []access.Scope{{Budget: "lmm"}, {Budget: "llm"},
		{Budget: "team-b/*"}}, Read: []access.Scope{{Budget: "*"}, {Budget: "team-a/*"}}}}
	for want, budgets := range map[string][]string{
		"": nil,
		"client web: budget lmm does not exist yet: did you mean llm?\n" +
			"client web: budget team-b/* does not exist yet\n": {"llm", "team-a/x"},
	} {
		var out strings.Builder
		if warnOfScopes(&out, clients, budgets); out.String() != want {
			t.Errorf("with %q: got %s", budgets, out.String())
		}
	}
}
