package budgetcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

func setTenantKeys(t *testing.T, c *testcluster.Cluster, keys ...budget.KeySettings) {
	t.Helper()
	if _, err := c.Admin().SetKeys(t.Context(), "tenants", keys, admin.SetKeysOptions{}); err != nil {
		t.Fatal(err)
	}
}

func wantTenantKey(t *testing.T, c *testcluster.Cluster, key, plan string, blocked bool) {
	t.Helper()
	k, err := c.Admin().GetKey(t.Context(), "tenants", key)
	if err != nil || k.Plan != plan || k.Blocked != blocked {
		t.Errorf("key %s: got %+v, %v; want plan %q and blocked %t", key, k, err, plan, blocked)
	}
}

const fullBudgetFile = `budgets:
- name: org
  limits:
  - {metric: tokens, amount: 900, align: month, zone: Europe/Berlin}
  - {metric: jobs, amount: 0, per: 1m}
  mode: shadow
  degraded: {share: 2}
  sharing: {by: user, weights: {batch: 1}}
- name: tenants
  keyed: true
  parent: org
  limits:
  - {metric: calls, amount: 10, per: 1s, kind: bucket, burst: 20}
  - {metric: calls, amount: 500, per: 1h, kind: sliding}
  history: {hours: 2, days: 3, keys: 40}
  plans: {pro: [{metric: calls, per: 1s, amount: 100}], free: []}
  keys:
    "007": {plan: pro}
    "=a, b": {blocked: true}
    big: {plan: free, limits: [{metric: calls, per: 1s, amount: 50}]}
`

// TestExportRoundTrip: an export is deterministic, shows no drift, and recreates the configuration.
func TestExportRoundTrip(t *testing.T) { clitest.InCluster(t, testExportRoundTrip) }

func testExportRoundTrip(t *testing.T, c *testcluster.Cluster) {
	expect(t, cli.ExitNotFound, "", "budget export", "nothing to export")
	expect(t, cli.ExitOK, fullBudgetFile, "budget apply -f -",
		"budget tenants: created\n  3 keys changed")
	expect(t, cli.ExitOK, clitest.SimpleBudgets("envoy/d/k"), "budget apply -f -", "")
	expect(t, cli.ExitOK, "", "budget set-limit org tokens 7", "")
	setTenantKeys(t, c, budget.KeySettings{Key: "paused", Blocked: true, BlockedFor: time.Hour})
	inline := expect(t, cli.ExitOK, "", "budget export",
		`overrides for all keys are not exported.*`+
			`temporary settings of 1 key are not.*agents derive are not exported: envoy/d/k`).Out
	expect(t, cli.ExitOK, inline, "budget diff --prune --unblock -f -", cli.NoDrift)
	expect(t, cli.ExitOK, fullBudgetFile, "budget diff --prune -f -", cli.NoDrift)
	if out := leased(t, "", "budget", "export", "--no-keys").Out; strings.Contains(out, "007") {
		t.Errorf("--no-keys: %s", out)
	}

	var many []budget.KeySettings
	for i := range maxInlineKeys {
		many = append(many, budget.KeySettings{Key: fmt.Sprint("k", i), Plan: "free"})
	}
	setTenantKeys(t, c, many...)
	inline = leased(t, "", "budget", "export").Out
	dir := t.TempDir()
	file := filepath.Join(dir, exportFile)
	expect(t, cli.ExitOK, "", "budget export --dir "+dir, "exported 2 budgets and 103 keys")
	if _, err := os.Stat(filepath.Join(dir, "keys", "tenants.csv")); err != nil {
		t.Error(err)
	}
	expect(t, cli.ExitOK, "", "budget diff --prune --unblock -f "+file, cli.NoDrift)

	c.Stop("n1")
	clitest.StartCluster(t, testcluster.Config{})
	expect(t, cli.ExitDrift, "", "budget diff -f "+file, "in 2 budgets.*103 keys would change")
	expect(t, cli.ExitOK, "", "budget apply -f "+file, "103 keys changed")
	if again := leased(t, "", "budget", "export").Out; again != inline {
		t.Errorf("got\n%s\nwant\n%s", again, inline)
	}
}

func tenantsWith(per, plan, keys string) string {
	return "budgets:\n- {name: tenants, keyed: true, limits: [{metric: calls, amount: 5, per: " + per +
		"}], plans: {" + plan + ": [{metric: calls, amount: 50}]}" + keys + "}"
}

// TestApplyKeys: keys move to a new plan in one apply, and nothing lifts a block by accident.
func TestApplyKeys(t *testing.T) { clitest.InCluster(t, testApplyKeys) }

func testApplyKeys(t *testing.T, c *testcluster.Cluster) {
	expect(t, cli.ExitOK, tenantsWith("1h", "pro", ", keys: {a: {plan: pro}, b: {plan: pro}}"),
		"budget apply -f -", "2 keys changed")
	setTenantKeys(t, c, budget.KeySettings{Key: "a", Plan: "pro", Blocked: true},
		budget.KeySettings{Key: "spam", Blocked: true})

	renamed := tenantsWith("2h", "gold", ", keys: {a: {plan: gold}}")
	expect(t, cli.ExitOK, renamed, "budget apply -f - --dry-run",
		`only with --source.*the assignments of 1 key to plan pro lie dormant`)
	expect(t, cli.ExitOK, tenantsWith("1h", "gold", ""), "budget apply --prune-keys -f - --dry-run",
		`no effect without a list of keys.*the assignments of 2 keys to plan pro`)
	expect(t, cli.ExitUsage, renamed, "budget apply --prune-keys -f -", "1 key will lose.*--yes")
	wantTenantKey(t, c, "b", "pro", false)
	expect(t, cli.ExitOK, renamed, "budget apply --prune-keys --yes -f -",
		`of others stay: key "a": the key's block .*key "spam": the key's block`)
	wantTenantKey(t, c, "a", "gold", true)
	wantTenantKey(t, c, "b", "", false)
	expect(t, cli.ExitOK, renamed, "budget diff --prune-keys -f -", cli.NoDrift)

	expect(t, cli.ExitDrift, renamed, "budget diff --unblock -f -", `- key "a": {plan: gold, blocked`)
	expect(t, cli.ExitConflict, renamed, "budget apply --unblock -y --expect-revision 1 -f -", "")
	expect(t, cli.ExitOK, renamed, "budget apply --unblock -y -f -", `are unblocked: "a"\n`)
	wantTenantKey(t, c, "a", "gold", false)
	wantTenantKey(t, c, "spam", "", true)

	unkeyed := clitest.SimpleBudgets("tenants")
	expect(t, cli.ExitOK, tenantsWith("2h", "gold", ", keys: {}"),
		"budget apply --prune-keys -y -f -", "")
	expect(t, cli.ExitOK, unkeyed, "budget apply -f -",
		`the settings of 1 key \(1 blocked\) lie dormant`)
}

func TestPrune(t *testing.T) { clitest.InCluster(t, testPrune) }

func testPrune(t *testing.T, _ *testcluster.Cluster) {
	expect(t, cli.ExitOK, clitest.SimpleBudgets("a/top", "a/mid, parent: a/top",
		"a/low, parent: a/mid", "a/moved, parent: a/mid", "b", "envoy/d", "a/window-5-per-1h:inline"),
		"budget apply -f -", "")
	for _, empty := range []string{"", "# nothing\n", "budgets: []", "budgets:"} {
		expect(t, cli.ExitUsage, empty, "budget apply --prune --yes -f -", "nothing was applied")
	}
	file := clitest.SimpleBudgets("a/top, mode: strict", "a/moved, parent: a/top")
	expect(t, cli.ExitUsage, file, "budget apply --match a/* -f -", "requires --prune")
	expect(t, cli.ExitUsage, file, "budget apply --prune --match *a -f -", `"\*a" is not allowed`)
	expect(t, cli.ExitUsage, file, "budget apply --prune -y --match a/mid -f -",
		"a/mid cannot be pruned, because its child a/low stays")
	expect(t, cli.ExitOK, file, "budget apply --prune --dry-run -f -", "and 3 deleted; nothing was")
	expect(t, cli.ExitUsage, file, "budget apply --prune -f -", "b: will be deleted.*--yes")
	expect(t, cli.ExitOK, file, "budget apply --prune -y --match a/* -f -",
		"a/moved: changed\nbudget a/low: deleted\nbudget a/mid: deleted\n$")
	expect(t, cli.ExitOK, file, "budget diff -f -", cli.NoDrift)
	expect(t, cli.ExitDrift, file, "budget diff --prune -o json -f -",
		`in 1 budget.*"name": "b",\s+"change": "deleted"`)
	expect(t, cli.ExitOK, file, "budget apply --prune -y --match envoy/* -f -", "envoy/d: deleted")
}

func TestValidateNeedsNoCluster(t *testing.T) {
	clitest.Offline(t)
	expect(t, cli.ExitOK, fullBudgetFile, "budget validate -f -", "^valid: 2 budgets, 3 keys\n$")
	expect(t, cli.ExitOK, clitest.SimpleBudgets("a, parent: p"), "budget validate -f -",
		"parent p is not in")
	expect(t, cli.ExitUsage, strings.Replace(fullBudgetFile, "Berlin", "Berlim", 1),
		"budget validate -f -",
		`^leased: -:4:\d+: .*did you mean Europe/Berlin`)
	dir := t.TempDir()
	file := filepath.Join(dir, "b.yaml")
	clitest.WriteFile(t, file, []byte(tenantsWith("1h", "pro", ", keys_file: k.csv")))
	expect(t, cli.ExitUsage, "", "budget validate -f "+file, "k.csv")
	clitest.WriteFile(t, filepath.Join(dir, "k.csv"), []byte("key,plan\na,pro\nb,gold\n"))
	expect(t, cli.ExitUsage, "", "budget validate -f "+file, "k.csv:3")
}

func TestKeysFilesOfDifferentBudgetsDiffer(t *testing.T) {
	seen := map[string]bool{}
	for _, name := range []string{"a_b", "a/b", "a:b", "A_b", "../a"} {
		path := strings.ToLower(keysFilePath(name))
		if seen[path] || filepath.Dir(path) != "keys" {
			t.Errorf("%s: got %s", name, path)
		}
		seen[path] = true
	}
}

// The dry run of a patch omitted the notes that the dry run of apply prints.
func TestPatchPreviewHasNotes(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		expect(t, cli.ExitOK, "budgets: [{name: b, degraded: {share: 5}, "+
			"limits: [{metric: r, amount: 9, per: 1m}]}]", "budget apply -f -", "")
		expect(t, cli.ExitOK, "", "budget patch b --set r=4 --dry-run", "r/1m rounds down to 0")
	})
}

// The first apply of a file for the budget of an inline limit removed an operator's plans, or
// failed if keys had them.
func TestApplyKeepsThePlansOfAnInlineBudget(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		const name = "login/window-per-1h:inline"
		const file = "budgets: [{name: '" + name + "', keyed: true, degraded: open, " +
			"limits: [{metric: requests, amount: 9, per: 1h}]}]"
		c.Put(budget.Budget{Name: name, Keyed: true,
			Limits: []budget.Limit{{Metric: "requests", Amount: 5, Per: time.Hour}}})
		expect(t, cli.ExitOK, "", "budget patch "+name+" --plan pro --set requests=50", "")
		expect(t, cli.ExitOK, "", "key set "+name+" ann --plan pro", "")
		for range 2 {
			expect(t, cli.ExitOK, file, "budget apply -f -", "")
			expect(t, cli.ExitOK, "", "key get "+name+" ann", `requests +window +50 +1h +plan`)
			expect(t, cli.ExitOK, "", "key get "+name+" bob", `requests +window +9 +1h`)
		}
		expect(t, cli.ExitOK, "", "key clear "+name+" ann", "")
		expect(t, cli.ExitOK, file, "budget apply --prune -f -", "")
		expect(t, cli.ExitUsage, "", "key set "+name+" ann --plan pro", "pro")
	})
}
