//go:build integration

package upgrade

import (
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/test/testcluster"
)

// revisions has the API revision of each release.
var revisions = map[string]int{"0.1.0": 1, "0.2.0": 2, "0.3.0": 3, "0.4.0": 4, "0.5.0": 5}

// checkOldCLI runs the CLI of a release against today's cluster. That of 0.2.0 removed the credit
// permission from every client and wrote backups without plans or blocks, with exit code 0.
func checkOldCLI(t *testing.T, release, binary string) {
	if revisions[release] == 0 {
		t.Fatal("add the release to revisions")
	}
	c := testcluster.New(t, testcluster.Config{Mode: testcluster.Loopback, Nodes: 3})
	old := oldCLI{t: t, cluster: c, admin: c.Admin(client.WithToken(operatorToken)),
		binary: binary, revision: revisions[release]}
	old.checkBudgets()
	old.checkKeys()
	old.checkAccess()
}

const operatorToken = "operator-token"

// oldCLI is the CLI of an earlier release, and a cluster and an admin client of today.
type oldCLI struct {
	t        *testing.T
	cluster  *testcluster.Cluster
	admin    *admin.Client
	binary   string
	revision int
}

func (o oldCLI) must(_ any, err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

// command runs a command through a follower, and returns its output.
func (o oldCLI) command(args ...string) (string, error) {
	cmd := exec.CommandContext(o.t.Context(), o.binary, append(args, "--timeout", patience.String(),
		"--endpoints", o.cluster.Endpoint(o.cluster.Follower()))...)
	cmd.Env = append(os.Environ(), "LEASED_TOKEN="+operatorToken)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// run runs a command. Below the revision that it needs, it must be rejected.
func (o oldCLI) run(needs int, args ...string) {
	o.t.Helper()
	out, err := o.command(args...)
	rejected := err != nil && strings.Contains(out, "invalid argument: upgrade this client")
	if o.revision >= needs && err != nil || o.revision < needs && !rejected {
		o.t.Errorf("%s needs revision %d: got %v: %s", args, needs, err, out)
	}
}

// backUp takes a backup, which must be rejected below the revision that it needs.
func (o oldCLI) backUp(needs int) {
	o.t.Helper()
	file := filepath.Join(o.t.TempDir(), "backup.json")
	if o.revision == 4 || o.revision == 5 {
		// These releases back up the audit log, but do not know what its records gained at cluster
		// version 10. They must say so instead of writing a backup without it.
		out, err := o.command("cluster", "backup", file)
		_, statErr := os.Stat(file)
		if err == nil || !strings.Contains(out, "use the cluster's release") || statErr == nil {
			o.t.Errorf("got %v: %s, want a refusal and no file", err, out)
		}
		return
	}
	o.run(needs, "cluster", "backup", file)
	data, err := os.ReadFile(file)
	if written := err == nil; written != (o.revision >= needs) {
		o.t.Fatalf("the backup file: %v", err)
	} else if !written {
		return
	}
	got, err := admin.ParseBackup(data)
	o.must(nil, err)
	want, err := o.admin.Backup(o.t.Context())
	o.must(nil, err)
	if !slices.EqualFunc(got.Budgets, want.Budgets, budget.Budget.Equal) ||
		!reflect.DeepEqual(got.Access, want.Access) || len(got.Keys) != len(want.Keys) ||
		len(got.VirtualKeys) != len(want.VirtualKeys) {
		o.t.Errorf("got the backup %+v, want %+v", got, want)
	}
}

func tenants() budget.Budget {
	return budget.Budget{Name: "tenants", Keyed: true, Limits: []budget.Limit{
		{Metric: "calls", Amount: 5, Per: time.Hour}, {Metric: "tokens", Amount: 9, Per: time.Hour}}}
}

// checkBudgets edits and backs up a plain budget, one with a blocked limit, and one with a plan.
func (o oldCLI) checkBudgets() {
	blocked, planned := tenants(), tenants()
	blocked.Limits[1].Blocked = true
	planned.Plans = []budget.Plan{
		{Name: "pro", Limits: []budget.LimitAmount{{Metric: "calls", Amount: 50}}}}
	for _, step := range []struct {
		budget       budget.Budget
		edit, backUp int // the revisions that they need
	}{{tenants(), 1, 1}, {blocked, 2, 3}, {planned, 1, 3}} {
		o.cluster.Put(step.budget)
		o.run(step.edit, "budget", "patch", "tenants", "--set", "calls=6")
		o.backUp(step.backUp)
		if o.revision >= step.edit {
			step.budget.Limits[0].Amount = 6
		}
		got, err := o.admin.GetBudget(o.t.Context(), "tenants", "")
		if err != nil || !got.Budget.Equal(step.budget.Canonical()) {
			o.t.Errorf("got %+v, %v; want %+v", got.Budget, err, step.budget)
		}
	}
	o.cluster.Put(tenants())
}

// checkKeys backs up a blocked key, and then a virtual key.
func (o oldCLI) checkKeys() {
	ctx := o.t.Context()
	block := func(blocked bool) {
		o.must(o.admin.SetKeys(ctx, "tenants", []budget.KeySettings{{Key: "mallory", Blocked: blocked}},
			admin.SetKeysOptions{}))
	}
	block(true)
	o.backUp(3)
	block(false)
	o.backUp(1)
	keys := []access.VirtualKey{{Name: "ci", Hash: access.HashToken("ci")}}
	o.must(nil, o.admin.CreateVirtualKeys(ctx, keys, func(int) {}))
	o.backUp(3)
	o.must(nil, o.admin.RevokeVirtualKeys(ctx, keys[0].Hash))
}

// checkAccess creates a token and takes a backup after each new kind of permission.
func (o oldCLI) checkAccess() {
	if o.revision < 2 { // the release cannot authenticate
		return
	}
	scope := []access.Scope{{Budget: "tenants"}}
	for i, login := range []access.Client{
		{Name: "login", Lease: scope},
		{Name: "login", Lease: scope, Credit: scope},
		{Name: "login", Lease: scope, Credit: scope, Backup: true},
	} {
		policy, err := o.admin.GetAccess(o.t.Context())
		o.must(nil, err)
		policy.Clients = []access.Client{login,
			{Name: "ops", Operate: true, Tokens: []access.TokenHash{access.HashToken(operatorToken)}}}
		o.must(o.admin.PutAccess(o.t.Context(), policy, false))
		o.run(2, "access", "token", "newcomer")
		got, err := o.admin.GetAccess(o.t.Context())
		if err != nil || len(got.Clients) != 3 || !reflect.DeepEqual(got.Clients[0], login) {
			o.t.Errorf("got %+v, %v; want three clients, with %+v", got.Clients, err, login)
		}
		o.backUp(2 + i)
	}
}
