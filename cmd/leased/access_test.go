package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

const twoBudgets = `budgets:
- {name: a, limits: [{metric: requests, amount: 600, per: 1d}]}
- {name: b, limits: [{metric: requests, amount: 600, per: 1d}]}
`

const rightsOfWeb = `clients:
- {name: ops, operate: true}
- {name: web, lease: a}
`

// TestAccess: a cluster is closed, used by those who may, and restored, by commands alone.
func TestAccess(t *testing.T) { clitest.InCluster(t, testAccess) }

func testAccess(t *testing.T, c *testcluster.Cluster) {
	dir := t.TempDir()
	leased(t, twoBudgets, "budget", "apply", "-f", "-").WantOut(t, ".*")
	leased(t, rightsOfWeb, "access", "apply", "-f", "-").WantError(t, cli.ExitUsage,
		"put access: invalid argument: clients: this request has neither a token nor a certificate.*")
	ops := program.NewToken(t, dir, "ops")
	leased(t, rightsOfWeb, "access", "apply", "-f", "-", "--dry-run", "--token-file", ops).WantOut(t,
		"client ops: changed: operates the cluster\nclient web: new: leases a\n")
	leased(t, "", "budget", "list").WantOut(t, ".*") // since nothing is in force yet
	leased(t, rightsOfWeb, "access", "apply", "-f", "-", "--token-file", ops).WantOut(t, ".*")

	leased(t, "", "budget", "list").WantError(t, cli.ExitNotAllowed,
		"list budgets: not allowed: a client without certificate or token lacks the "+
			"permission to see any budget")
	web := program.NewToken(t, dir, "web", "--token-file", ops)
	leased(t, "", "budget", "get", "a", "--token-file", web).WantOut(t, ".*")
	there := leased(t, "", "budget", "get", "b", "--token-file", web)
	there.WantError(t, cli.ExitNotAllowed, `.*client "web" lacks the permission to see this budget`)
	nowhere := leased(t, "", "budget", "get", "c", "--token-file", web)
	if nowhere.Code != there.Code ||
		strings.ReplaceAll(nowhere.Err, `"c"`, `"b"`) != there.Err {
		t.Errorf("of a budget that is not there: %+v", nowhere)
	}
	leased(t, "", "status", "--token-file", web).WantOut(t, "NODE.*leader.* -\n.*")
	leased(t, "", "top", "--token-file", web).WantOut(t,
		"n1 is the only node.*\n1 budget, 0 limiters visible to client web\n.*\na +requests.*")
	for _, args := range []string{"status", "top", "doctor --token-file " + web,
		"cluster members --token-file " + web} {
		leased(t, "", strings.Fields(args)...).WantError(t, cli.ExitNotAllowed,
			".*(not allowed|lacks the).*")
	}
	leased(t, rightsOfWeb, "access", "apply", "-f", "-", "--token-file", web).WantError(t,
		cli.ExitNotAllowed, ".*lacks the permission to operate the cluster")

	// Programs go on while their token is replaced.
	fleet := c.Client(client.WithTokenFile(web), client.TokenInPlainText())
	l, err := fleet.Limiter(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := fleet.Limiter(t.Context(), "b"); err == nil ||
		cli.ExitCodeOf(err) != cli.ExitNotAllowed {
		t.Errorf("a limiter of another's budget: %v", err)
	}
	program.NewToken(t, dir, "web", "--token-file", ops)
	leased(t, "", "access", "token", "web", "--token-file", ops).WantError(t, cli.ExitUsage,
		`client "web" already has the maximum of 2 tokens: .*`)
	leased(t, "", "access", "revoke", "web", "--token-file", ops).WantOut(t,
		"client web: revoked 1 token, 1 left\n")
	if err := l.Wait(t.Context(), 500); err != nil {
		t.Errorf("with the next token: %v", err)
	}
	if err := fleet.Close(t.Context()); err != nil {
		t.Error(err)
	}

	// Nobody locks himself out, and the environment says who it is, too.
	t.Setenv(cli.TokenEnv, strings.TrimSpace(string(clitest.ReadFiles(t, ops))))
	for _, args := range []string{"access revoke ops --all", "access apply --prune -f -"} {
		r := leased(t, "clients: [{name: web, operate: true}]", strings.Fields(args)...)
		if r.Code != cli.ExitUsage || strings.Contains(r.Err, os.Getenv(cli.TokenEnv)) {
			t.Errorf("%s: %+v", args, r)
		}
	}
	leased(t, "", "access", "list").WantOut(t, "CLIENT +TOKENS +PERMISSIONS\n"+
		"ops +1 +operates the cluster\nweb +1 +leases a\n")

	// What comes back, or is restored, is as closed as it was.
	c.Restart("n1")
	leased(t, "", "budget", "list", "--token-file", web+"x").WantError(t, cli.ExitUsage, ".*token.*")
	leased(t, "", "access", "list").WantOut(t, "CLIENT.*")
	file := filepath.Join(dir, "cluster.json")
	leased(t, "", "cluster", "backup", file).WantOut(t, ".*")
	c.Stop("n1")
	clitest.StartCluster(t, testcluster.Config{})
	t.Setenv(cli.TokenEnv, "")
	leased(t, "", "cluster", "restore", file).WantError(t, cli.ExitUsage, ".*neither a token nor.*")
	leased(t, "", "cluster", "restore", file, "--token-file", ops).WantOut(t, ".*")
	leased(t, "", "budget", "list").WantError(t, cli.ExitNotAllowed, ".*")
	leased(t, "", "budget", "get", "a", "--token-file", web).WantOut(t, ".*")
	leased(t, "", "access", "disable", "--token-file", ops).WantError(t, cli.ExitUsage, ".*--yes.*")
	leased(t, "", "access", "disable", "--yes", "--token-file", ops).WantOut(t, "")
	leased(t, "", "budget", "list").WantOut(t, ".*")
}
