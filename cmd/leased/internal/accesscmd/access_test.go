package accesscmd

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/cmd/leased/internal/budgetcmd"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/cmd/leased/internal/clustercmd"
	"github.com/leased-io/leased/test/testcluster"
)

var (
	program = clitest.Program(func(endpoints string) *cobra.Command {
		return cli.NewRoot(NewAccess(endpoints), NewCert(), NewAudit(endpoints),
			cli.Group("gateway", "", NewVirtualKey(endpoints)),
			budgetcmd.NewBudget(endpoints), clustercmd.NewCluster(endpoints))
	})
	leased = program.Run
	expect = program.Expect
)

const webAccessFile = `clients:
- {name: ops, operate: true}
- {name: web, lease: a}
`

// TestAccessFiles checks that apply merges all files, and rejects invalid ones before it connects.
func TestAccessFiles(t *testing.T) { clitest.InCluster(t, testAccessFiles) }

func testAccessFiles(t *testing.T, _ *testcluster.Cluster) {
	dir := t.TempDir()
	a, b := filepath.Join(dir, "a.yaml"), filepath.Join(dir, "b.yaml")
	clitest.WriteFile(t, a, []byte(webAccessFile))
	clitest.WriteFile(t, b, []byte("clients: [{name: web, reads: [b]}]\n"))
	leased(t, "", "access", "apply", "-f", a, "-f", b).WantError(t, cli.ExitUsage,
		"nothing was applied: .*b.yaml:1:23: clients\\[0\\].+reads.*: did you mean read\\? .*")
	leased(t, "", "access", "apply", a, b).WantError(t, cli.ExitUsage,
		"pass the file with -f: leased access apply -f .*a.yaml -f .*b.yaml; .*")
	clitest.WriteFile(t, b, []byte("clients: [{name: b, read: b}]\n"))
	ops := program.NewToken(t, dir, "ops")
	leased(t, "", "access", "apply", "--dry-run", "--token-file", ops, "-f", a, b).WantOut(t,
		"client b: new: reads b\n"+
			"client ops: changed: operates the cluster\nclient web: new: leases a\n")
}

// TestWarnUnknownBudgets checks the warning for a scope with a misspelled budget.
func TestWarnUnknownBudgets(t *testing.T) {
	clients := []access.Client{{Name: "web", Lease: []access.Scope{{Budget: "lmm"}, {Budget: "llm"},
		{Budget: "team-b/*"}}, Read: []access.Scope{{Budget: "*"}, {Budget: "team-a/*"}}}}
	for want, budgets := range map[string][]string{
		"": nil,
		"client web: budget lmm does not exist yet: did you mean llm?\n" +
			"client web: budget team-b/* does not exist yet\n": {"llm", "team-a/x"},
	} {
		var out strings.Builder
		if warnUnknownBudgets(&out, clients, budgets); out.String() != want {
			t.Errorf("with %q: got %s", budgets, out.String())
		}
	}
}

// TestApplyWithoutPermission checks that "budget apply" changes nothing unless it may change every
// budget, and that a dry run fails likewise.
func TestApplyWithoutPermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clitest.StartCluster(t, testcluster.Config{})
		testApplyWithoutPermission(t)
	})
}

func testApplyWithoutPermission(t *testing.T) {
	dir := t.TempDir()
	ops, lead := " --token-file "+program.NewToken(t, dir, "ops"),
		" --token-file "+program.NewToken(t, dir, "lead")
	expect(t, cli.ExitOK, clitest.SimpleBudgets("b/old"), "budget apply -f -", "")
	expect(t, cli.ExitOK,
		`clients: [{name: ops, operate: true}, {name: lead, change: a/*, read: "*"}]`,
		"access apply -f -"+ops, "")
	for _, flag := range []string{" --dry-run", " --yes"} {
		apply := "budget apply -f -" + flag + lead
		expect(t, cli.ExitNotAllowed, clitest.SimpleBudgets("a/x", "b/x"), apply,
			`lacks the change permission on budget "b/x"`)
		expect(t, cli.ExitNotAllowed, clitest.SimpleBudgets("a/x", "a/y, parent: b/old"), apply,
			`"b/old"`)
		expect(t, cli.ExitNotAllowed, clitest.SimpleBudgets("a/x"), apply+" --prune", `"b/old"`)
		expect(t, cli.ExitConflict, clitest.SimpleBudgets("a/x"), apply+" --expect-revision 9",
			"does not exist")
	}
	expect(t, cli.ExitOK, clitest.SimpleBudgets("b/old"), "budget diff --prune -f -"+ops, cli.NoDrift)
	expect(t, cli.ExitDrift, clitest.SimpleBudgets("b/x"), "budget diff -f -"+lead,
		"b/x: would be created")
	expect(t, cli.ExitOK, clitest.SimpleBudgets("a/x", "b/old"), "budget apply -f -"+lead,
		"a/x: created")
}

// TestAccessGitOps: an export has no token hashes and keeps the tokens, and a dry run predicts
// lock-outs.
func TestAccessGitOps(t *testing.T) { clitest.InCluster(t, testAccessGitOps) }

func testAccessGitOps(t *testing.T, _ *testcluster.Cluster) {
	const file = `clients:
- {name: ops, operate: true}
- {name: "*", read: "public/*"}
- {name: "no", lease: [a, {budget: "1", key: "x: y"}], credit: a,
   change: {budget: b, labels: {org: "é*", team: "null"}}}
`
	expect(t, cli.ExitNotFound, "", "access export", "nothing to export")
	expect(t, cli.ExitUsage, file, "access apply --dry-run -f -", "would lock you out")
	ops := " --token-file " + program.NewToken(t, t.TempDir(), "ops")
	expect(t, cli.ExitDrift, file, "access diff -f -", "in 3 clients.*client ops: would be changed\n"+
		"  - no permissions\n  \\+ operates the cluster\n")
	expect(t, cli.ExitOK, file, "access apply -f -"+ops, "")
	exported := expect(t, cli.ExitOK, "", "access export"+ops, "^clients:\n").Out
	if regexp.MustCompile(`token|[0-9a-f]{16}`).MatchString(exported) {
		t.Errorf("the export has a token's hash:\n%s", exported)
	}
	expect(t, cli.ExitOK, exported, "access diff --prune -f -"+ops, cli.NoDrift)
	expect(t, cli.ExitOK, exported, "access apply --prune -f -"+ops, "ops: unchanged")
	expect(t, cli.ExitDrift, "clients: [{name: ops, operate: true}]", "access diff --prune -f -"+ops,
		"client no: would be deleted")
	for _, flag := range []string{" --dry-run", ""} {
		apply := "access apply --prune -f -" + ops + flag
		expect(t, cli.ExitUsage, "clients: [{name: other, operate: true}]", apply, "would lock you out")
		expect(t, cli.ExitUsage, "clients: [{name: ops}]", apply, "none of them operates the cluster")
		expect(t, cli.ExitUsage, "clients: []", apply, "nothing was applied")
	}
	expect(t, cli.ExitOK, file, "access diff --prune -f -"+ops, cli.NoDrift)
}

func TestValidateNeedsNoCluster(t *testing.T) {
	clitest.Offline(t)
	expect(t, cli.ExitOK, webAccessFile, "access validate -f -", "^valid: 2 clients\n$")
	expect(t, cli.ExitUsage, "clients: [{name: a, reed: b}]", "access validate -f -",
		"did you mean read")
}
