package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/testcluster"
	"github.com/leased-io/leased/transport/leasedv1"
)

// wantRun runs a command line with input, and checks its exit code, and that its standard error and
// standard output together contain a match of pattern.
func wantRun(t *testing.T, code exitCode, input, line, pattern string) result {
	t.Helper()
	r := leased(t, input, strings.Fields(line)...)
	if r.code != code || !regexp.MustCompile("(?s)"+pattern).MatchString(r.err+r.out) {
		t.Errorf("%s: got %+v, want exit code %d and %s", line, r, code, pattern)
	}
	return r
}

// simpleBudgets returns a file with one limit for each of the given field lists.
func simpleBudgets(fields ...string) string {
	const limits = ", limits: [{metric: calls, amount: 5, per: 1h}]}\n"
	return "budgets:\n- {name: " + strings.Join(fields, limits+"- {name: ") + limits
}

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
func TestExportRoundTrip(t *testing.T) { inCluster(t, testExportRoundTrip) }

func testExportRoundTrip(t *testing.T, c *testcluster.Cluster) {
	wantRun(t, exitNotFound, "", "budget export", "nothing to export")
	wantRun(t, exitOK, fullBudgetFile, "budget apply -f -",
		"budget tenants: created\n  3 keys changed")
	wantRun(t, exitOK, simpleBudgets("envoy/d/k"), "budget apply -f -", "")
	wantRun(t, exitOK, "", "budget set-limit org tokens 7", "")
	setTenantKeys(t, c, budget.KeySettings{Key: "paused", Blocked: true, BlockedFor: time.Hour})
	inline := wantRun(t, exitOK, "", "budget export", `overrides for all keys are not exported.*`+
		`temporary settings of 1 key are not.*agents derive are not exported: envoy/d/k`).out
	wantRun(t, exitOK, inline, "budget diff --prune --unblock -f -", noDrift)
	wantRun(t, exitOK, fullBudgetFile, "budget diff --prune -f -", noDrift)
	if out := leased(t, "", "budget", "export", "--no-keys").out; strings.Contains(out, "007") {
		t.Errorf("--no-keys: %s", out)
	}

	var many []budget.KeySettings
	for i := range maxInlineKeys {
		many = append(many, budget.KeySettings{Key: fmt.Sprint("k", i), Plan: "free"})
	}
	setTenantKeys(t, c, many...)
	inline = leased(t, "", "budget", "export").out
	dir := t.TempDir()
	file := filepath.Join(dir, exportFile)
	wantRun(t, exitOK, "", "budget export --dir "+dir, "exported 2 budgets and 103 keys")
	if _, err := os.Stat(filepath.Join(dir, "keys", "tenants.csv")); err != nil {
		t.Error(err)
	}
	wantRun(t, exitOK, "", "budget diff --prune --unblock -f "+file, noDrift)

	c.Stop("n1")
	startCluster(t, testcluster.Config{})
	wantRun(t, exitDrift, "", "budget diff -f "+file, "in 2 budgets.*103 keys would change")
	wantRun(t, exitOK, "", "budget apply -f "+file, "103 keys changed")
	if again := leased(t, "", "budget", "export").out; again != inline {
		t.Errorf("got\n%s\nwant\n%s", again, inline)
	}
}

func tenantsWith(per, plan, keys string) string {
	return "budgets:\n- {name: tenants, keyed: true, limits: [{metric: calls, amount: 5, per: " + per +
		"}], plans: {" + plan + ": [{metric: calls, amount: 50}]}" + keys + "}"
}

// TestApplyKeys: keys move to a new plan in one apply, and nothing lifts a block by accident.
func TestApplyKeys(t *testing.T) { inCluster(t, testApplyKeys) }

func testApplyKeys(t *testing.T, c *testcluster.Cluster) {
	wantRun(t, exitOK, tenantsWith("1h", "pro", ", keys: {a: {plan: pro}, b: {plan: pro}}"),
		"budget apply -f -", "2 keys changed")
	setTenantKeys(t, c, budget.KeySettings{Key: "a", Plan: "pro", Blocked: true},
		budget.KeySettings{Key: "spam", Blocked: true})

	renamed := tenantsWith("2h", "gold", ", keys: {a: {plan: gold}}")
	for _, flag := range []string{"--dry-run", "--yes"} {
		wantRun(t, exitUsage, renamed, "budget apply -f - "+flag, `removing pro \(1 key\)`)
		wantRun(t, exitUsage, tenantsWith("1h", "gold", ""), "budget apply --prune -f - "+flag,
			`removing pro \(2 keys\)`)
	}
	wantRun(t, exitUsage, renamed, "budget apply --prune -f -", "1 key will lose.*--yes")
	wantTenantKey(t, c, "b", "pro", false)
	wantRun(t, exitOK, renamed, "budget apply --prune --yes -f -", `stay blocked.*"a", "spam"`)
	wantTenantKey(t, c, "a", "gold", true)
	wantTenantKey(t, c, "b", "", false)
	wantRun(t, exitOK, renamed, "budget diff --prune -f -", noDrift)

	wantRun(t, exitDrift, renamed, "budget diff --unblock -f -", `- key "a": {plan: gold, blocked`)
	wantRun(t, exitConflict, renamed, "budget apply --unblock -y --expect-revision 1 -f -", "")
	wantRun(t, exitOK, renamed, "budget apply --unblock -y -f -", `are unblocked: "a"\n`)
	wantTenantKey(t, c, "a", "gold", false)
	wantTenantKey(t, c, "spam", "", true)

	unkeyed := simpleBudgets("tenants")
	wantRun(t, exitUsage, unkeyed, "budget apply --dry-run -f -", `removing gold \(1 key\)`)
	wantRun(t, exitOK, tenantsWith("2h", "gold", ", keys: {}"), "budget apply --prune -y -f -", "")
	wantRun(t, exitOK, unkeyed, "budget apply -f -", `the settings of 1 key \(1 blocked\) end`)
}

func TestPrune(t *testing.T) { inCluster(t, testPrune) }

func testPrune(t *testing.T, _ *testcluster.Cluster) {
	wantRun(t, exitOK, simpleBudgets("a/top", "a/mid, parent: a/top", "a/low, parent: a/mid",
		"a/moved, parent: a/mid", "b", "envoy/d", "a/window-5-per-1h:inline"), "budget apply -f -", "")
	for _, empty := range []string{"", "# nothing\n", "budgets: []", "budgets:"} {
		wantRun(t, exitUsage, empty, "budget apply --prune --yes -f -", "nothing was applied")
	}
	file := simpleBudgets("a/top, mode: strict", "a/moved, parent: a/top")
	wantRun(t, exitUsage, file, "budget apply --match a/* -f -", "requires --prune")
	wantRun(t, exitUsage, file, "budget apply --prune --match *a -f -", `"\*a" is not allowed`)
	wantRun(t, exitUsage, file, "budget apply --prune -y --match a/mid -f -",
		"a/mid cannot be pruned, because its child a/low stays")
	wantRun(t, exitOK, file, "budget apply --prune --dry-run -f -", "and 3 deleted; nothing was")
	wantRun(t, exitUsage, file, "budget apply --prune -f -", "b: will be deleted.*--yes")
	wantRun(t, exitOK, file, "budget apply --prune -y --match a/* -f -",
		"a/moved: changed\nbudget a/low: deleted\nbudget a/mid: deleted\n$")
	wantRun(t, exitOK, file, "budget diff -f -", noDrift)
	wantRun(t, exitDrift, file, "budget diff --prune -o json -f -",
		`in 1 budget.*"name": "b",\s+"change": "deleted"`)
	wantRun(t, exitOK, file, "budget apply --prune -y --match envoy/* -f -", "envoy/d: deleted")
}

// TestApplyWithoutPermission: an apply changed the permitted budgets and then failed, and its dry
// run succeeded. Nodes without the DryRun service must give the same results.
func TestApplyWithoutPermission(t *testing.T) {
	withoutDryRun := client.WithDialOptions(grpc.WithChainUnaryInterceptor(func(
		ctx context.Context, method string, req, reply any, conn *grpc.ClientConn,
		invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		if method == leasedv1.DryRun_CheckChanges_FullMethodName {
			return status.Error(codes.Unimplemented, "unknown service")
		}
		return invoke(ctx, method, req, reply, conn, opts...)
	}))
	for name, options := range map[string][]client.Option{"new": nil, "old": {withoutDryRun}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				startCluster(t, testcluster.Config{})
				clientOptions = append(clientOptions, options...)
				testApplyWithoutPermission(t)
			})
		})
	}
}

func testApplyWithoutPermission(t *testing.T) {
	dir := t.TempDir()
	ops, lead := " --token-file "+tokenOf(t, dir, "ops"), " --token-file "+tokenOf(t, dir, "lead")
	wantRun(t, exitOK, simpleBudgets("b/old"), "budget apply -f -", "")
	wantRun(t, exitOK, `clients: [{name: ops, operate: true}, {name: lead, change: a/*, read: "*"}]`,
		"access apply -f -"+ops, "")
	for _, flag := range []string{" --dry-run", " --yes"} {
		apply := "budget apply -f -" + flag + lead
		wantRun(t, exitNotAllowed, simpleBudgets("a/x", "b/x"), apply, `may not change budget "b/x"`)
		wantRun(t, exitNotAllowed, simpleBudgets("a/x", "a/y, parent: b/old"), apply, `"b/old"`)
		wantRun(t, exitNotAllowed, simpleBudgets("a/x"), apply+" --prune", `"b/old"`)
		wantRun(t, exitConflict, simpleBudgets("a/x"), apply+" --expect-revision 9", "does not exist")
	}
	wantRun(t, exitOK, simpleBudgets("b/old"), "budget diff --prune -f -"+ops, noDrift)
	wantRun(t, exitDrift, simpleBudgets("b/x"), "budget diff -f -"+lead, "b/x: would be created")
	wantRun(t, exitOK, simpleBudgets("a/x", "b/old"), "budget apply -f -"+lead, "a/x: created")
}

func TestValidateNeedsNoCluster(t *testing.T) {
	offline(t)
	wantRun(t, exitOK, fullBudgetFile, "budget validate -f -", "^valid: 2 budgets, 3 keys\n$")
	wantRun(t, exitOK, simpleBudgets("a, parent: p"), "budget validate -f -", "parent p is not in")
	wantRun(t, exitUsage, strings.Replace(fullBudgetFile, "Berlin", "Berlim", 1),
		"budget validate -f -",
		`^leased: -:4:\d+: .*did you mean Europe/Berlin`)
	dir := t.TempDir()
	file := filepath.Join(dir, "b.yaml")
	writeFile(t, file, []byte(tenantsWith("1h", "pro", ", keys_file: k.csv")))
	wantRun(t, exitUsage, "", "budget validate -f "+file, "k.csv")
	writeFile(t, filepath.Join(dir, "k.csv"), []byte("key,plan\na,pro\nb,gold\n"))
	wantRun(t, exitUsage, "", "budget validate -f "+file, "k.csv:3")
	wantRun(t, exitOK, rightsOfWeb, "access validate -f -", "^valid: 2 clients\n$")
	wantRun(t, exitUsage, "clients: [{name: a, reed: b}]", "access validate -f -", "did you mean read")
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

// TestAccessGitOps: an export has no token hashes and keeps the tokens, and a dry run predicts
// lock-outs.
func TestAccessGitOps(t *testing.T) { inCluster(t, testAccessGitOps) }

func testAccessGitOps(t *testing.T, _ *testcluster.Cluster) {
	const file = `clients:
- {name: ops, operate: true}
- {name: "*", read: "public/*"}
- {name: "no", lease: [a, {budget: "1", key: "x: y"}], credit: a,
   change: {budget: b, labels: {org: "é*", team: "null"}}}
`
	wantRun(t, exitNotFound, "", "access export", "nothing to export")
	wantRun(t, exitUsage, file, "access apply --dry-run -f -", "would lock you out")
	ops := " --token-file " + tokenOf(t, t.TempDir(), "ops")
	wantRun(t, exitDrift, file, "access diff -f -", "in 3 clients.*client ops: would be changed\n"+
		"  - no permissions\n  \\+ operates the cluster\n")
	wantRun(t, exitOK, file, "access apply -f -"+ops, "")
	exported := wantRun(t, exitOK, "", "access export"+ops, "^clients:\n").out
	if regexp.MustCompile(`token|[0-9a-f]{16}`).MatchString(exported) {
		t.Errorf("the export has a token's hash:\n%s", exported)
	}
	wantRun(t, exitOK, exported, "access diff --prune -f -"+ops, noDrift)
	wantRun(t, exitOK, exported, "access apply --prune -f -"+ops, "ops: unchanged")
	wantRun(t, exitDrift, "clients: [{name: ops, operate: true}]", "access diff --prune -f -"+ops,
		"client no: would be deleted")
	for _, flag := range []string{" --dry-run", ""} {
		apply := "access apply --prune -f -" + ops + flag
		wantRun(t, exitUsage, "clients: [{name: other, operate: true}]", apply, "would lock you out")
		wantRun(t, exitUsage, "clients: [{name: ops}]", apply, "none of them operates the cluster")
		wantRun(t, exitUsage, "clients: []", apply, "nothing was applied")
	}
	wantRun(t, exitOK, file, "access diff --prune -f -"+ops, noDrift)
}
