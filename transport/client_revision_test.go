package transport

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/internal/revision"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// ofRevision returns the context of a call with the headers of a release's client. From revision 2
// on, which has tokens, it is an operator's.
func ofRevision(t *testing.T, r revision.Revision) context.Context {
	t.Helper()
	if r == revision.Release5ca54ca {
		return t.Context()
	}
	headers := []string{wire.ProcessHeader, "p", wire.SourceHeader, "leased/host",
		wire.RevisionHeader, strconv.Itoa(int(r))}
	return metadata.AppendToOutgoingContext(as(t.Context(), "ops"), headers[:2*min(r-1, 3)]...)
}

// eachRoute runs a test against a new leader, directly and through a follower.
func eachRoute(t *testing.T, test func(t *testing.T, leader *fakeNode, c api)) {
	for _, route := range []string{"leader", "follower"} {
		t.Run(route, func(t *testing.T) {
			leader := shared(t)
			c, dial := serve(t, Config{Coordinator: leader, Cluster: leader})
			if route == "follower" {
				follower := shared(t)
				follower.leader = Leader{ID: "a", API: "a:1"}
				c, _ = serve(t, Config{Coordinator: follower, Cluster: follower, Dial: dial})
			}
			test(t, leader, c)
		})
	}
}

func commit(t *testing.T, node *fakeNode, cmd fsm.Command) {
	t.Helper()
	if res, err := node.Propose(t.Context(), cmd); err != nil || res.Code != fsm.CodeDone {
		t.Errorf("%+v: %+v, %v", cmd, res, err)
	}
}

// editClientA returns the command that edits the client "a" of shared.
func editClientA(node *fakeNode, edit func(*access.Client)) fsm.Command {
	clients, current := node.state.Access()
	clients = slices.Clone(clients)
	edit(&clients[0])
	return fsm.Command{PutAccess: &fsm.PutAccess{Clients: clients, Expect: current}}
}

// disableAccess returns the command that disables access control, but keeps a client.
func disableAccess(node *fakeNode) fsm.Command {
	clients, current := node.state.Access()
	return fsm.Command{PutAccess: &fsm.PutAccess{Clients: clients[:1], Expect: current, Open: true}}
}

// tenants returns the command that puts a keyed budget after an edit.
func tenants(edit func(*budget.Budget)) fsm.Command {
	b := budget.Budget{Name: "tenants", Keyed: true,
		Limits: []budget.Limit{{Metric: "m", Amount: 5, Per: time.Hour}}}
	edit(&b)
	return fsm.Command{PutBudget: &fsm.PutBudget{Budget: b.Canonical()}}
}

func unedited(*budget.Budget) {}
func block(b *budget.Budget)  { b.Limits[0].Blocked = true }
func addPlan(b *budget.Budget) {
	b.Plans = []budget.Plan{{Name: "pro", Limits: []budget.LimitAmount{{Metric: "m", Amount: 9}}}}
}

func putTenants(ctx context.Context, c api) error {
	b := tenants(func(b *budget.Budget) { b.Limits[0].Amount = 6 }).PutBudget.Budget
	_, err := c.budgets.PutBudget(ctx, &leasedv1.PutBudgetRequest{Budget: wire.EncodeBudget(b)})
	return err
}

func wantOutdated(t *testing.T, err error, path string) {
	t.Helper()
	if status.Code(err) != codes.InvalidArgument || reasonOf(err) != wire.ReasonOutdatedClient ||
		!strings.Contains(err.Error(), "upgrade this client: it would lose "+path) {
		t.Errorf("got %v, want an outdated client that would lose %s", err, path)
	}
}

// TestOlderClientKeepsPermissions: the CLI of ad3b822 wrote the policy back without the fields that
// it did not know, which removed the credit permission from every client.
func TestOlderClientKeepsPermissions(t *testing.T) {
	eachRoute(t, func(t *testing.T, leader *fakeNode, c api) {
		for r := revision.ReleaseAd3b822; r <= 4; r++ {
			commit(t, leader, editClientA(leader, func(a *access.Client) {
				a.Credit, a.Backup, a.Read = a.Lease, true, a.Lease
			}))
			put := editClientA(leader, func(a *access.Client) {
				a.Credit, a.Backup, a.Read = nil, false, nil
			}).PutAccess
			req := &leasedv1.PutAccessRequest{Expect: put.Expect, Clients: wire.EncodeAccess(put.Clients)}
			_, err := c.cluster.PutAccess(as(t.Context(), "ops"), req)
			wantOutdated(t, err, `clients["a"].credit`) // a third party may have meant to revoke
			_, err = c.cluster.PutAccess(ofRevision(t, r), req)
			if err == nil { // a retry finds its own work
				_, err = c.cluster.PutAccess(ofRevision(t, r), req)
			}
			got, _ := leader.state.Access()
			if a := got[0]; err != nil || a.Read != nil || (a.Credit != nil) != (r < 3) ||
				a.Backup != (r < 4) {
				t.Errorf("revision %d: got %+v, %v", r, a, err)
			}
		}
	})
}

// TestOlderClientKeepsBlock: a client of 5ca54ca saw a blocked limit as an open one, and unblocked
// it with any edit of the budget.
func TestOlderClientKeepsBlock(t *testing.T) {
	eachRoute(t, func(t *testing.T, leader *fakeNode, c api) {
		commit(t, leader, tenants(block))
		if err := putTenants(ofRevision(t, 1), c); status.Code(err) != codes.PermissionDenied {
			t.Errorf("a client without permission: got %v", err)
		}
		commit(t, leader, disableAccess(leader))
		wantOutdated(t, putTenants(ofRevision(t, 1), c), "limits[0].blocked")
		if err := putTenants(ofRevision(t, 2), c); err != nil {
			t.Error(err)
		}
	})
}

// An older client sends no rules at all if those that it knows have their defaults.
func TestOlderClientKeepsRegional(t *testing.T) {
	eachRoute(t, func(t *testing.T, leader *fakeNode, c api) {
		commit(t, leader, disableAccess(leader))
		plain := tenants(func(b *budget.Budget) { b.Keyed = false }).PutBudget.Budget
		for r := revision.Release5ca54ca; r <= 4; r++ {
			commit(t, leader, tenants(func(b *budget.Budget) {
				b.Keyed, b.Mode, b.Regional.Survive = false, budget.ModeShadow, time.Minute
			}))
			if r == revision.Release88e7013e {
				_, err := c.cluster.Backup(ofRevision(t, r), &leasedv1.BackupRequest{})
				wantOutdated(t, err, `budgets["tenants"].rules.regional`)
			}
			_, err := c.budgets.PutBudget(ofRevision(t, r),
				&leasedv1.PutBudgetRequest{Budget: wire.EncodeBudget(plain)})
			got, _ := leader.state.Budget("tenants", "")
			if b := got.Budget; err != nil || b.Mode != "" || b.Regional.Enabled() != (r < 4) {
				t.Errorf("revision %d: got %+v, %v", r, b.Rules, err)
			}
		}
	})
}

// racingNode commits a command after its first read.
type racingNode struct {
	*fakeNode
	race func()
}

func (n *racingNode) Read(ctx context.Context, read func(*fsm.State, budget.Instant)) error {
	err := n.fakeNode.Read(ctx, read)
	n.race()
	n.race = func() {}
	return err
}

// TestOlderClientKeepsConcurrentPlan: an older client's put was unconditional if the budget had no
// plans, so it erased plans that were committed in between.
func TestOlderClientKeepsConcurrentPlan(t *testing.T) {
	for _, exists := range []bool{false, true} {
		node := &racingNode{fakeNode: shared(t)}
		node.race = func() { commit(t, node.fakeNode, tenants(addPlan)) }
		if exists {
			commit(t, node.fakeNode, tenants(unedited))
		}
		c, _ := serve(t, Config{Coordinator: node, Cluster: node})
		err := putTenants(ofRevision(t, 2), c)
		if got, _ := node.state.Budget("tenants", ""); err != nil || len(got.Budget.Plans) != 1 ||
			got.Budget.Limits[0].Amount != 6 {
			t.Errorf("exists: %t: got %+v, %v; want the plan and the new amount", exists, got.Budget, err)
		}
	}
}

// TestOlderClientBackup: the CLI of ad3b822 wrote backups without plans or blocks, and succeeded.
func TestOlderClientBackup(t *testing.T) {
	for path, tc := range map[string]struct {
		needs revision.Revision
		cmd   func(*fakeNode) fsm.Command
	}{
		"access":                   {2, disableAccess},
		`budgets["tenants"].plans`: {3, func(*fakeNode) fsm.Command { return tenants(addPlan) }},
		`budgets["tenants"].limits[0].blocked`: {3,
			func(*fakeNode) fsm.Command { return tenants(block) }},
		`budgets["tenants"].keys.blocked`: {3, func(*fakeNode) fsm.Command {
			return fsm.Command{SetKeys: &fsm.SetKeys{Budget: "tenants", Fields: budget.KeyAll,
				Keys: []budget.KeySettings{{Key: "k", Blocked: true}}}}
		}},
		`virtual_keys["k"]`: {3, func(*fakeNode) fsm.Command {
			return fsm.Command{CreateVirtualKeys: &fsm.CreateVirtualKeys{
				Keys: []access.VirtualKey{{Name: "k", Hash: access.HashToken("k")}}}}
		}},
		`access["a"].credit`: {3, func(n *fakeNode) fsm.Command {
			return editClientA(n, func(a *access.Client) { a.Credit = a.Lease })
		}},
		`access["a"].backup`: {4, func(n *fakeNode) fsm.Command {
			return editClientA(n, func(a *access.Client) { a.Backup = true })
		}},
	} {
		eachRoute(t, func(t *testing.T, leader *fakeNode, c api) {
			commit(t, leader, tenants(unedited))
			commit(t, leader, tc.cmd(leader))
			_, err := c.cluster.Backup(ofRevision(t, tc.needs-1), &leasedv1.BackupRequest{})
			wantOutdated(t, err, path)
			if _, err = c.cluster.Backup(ofRevision(t, tc.needs), &leasedv1.BackupRequest{}); err != nil {
				t.Errorf("%s at revision %d: %v", path, tc.needs, err)
			}
		})
	}
}

// TestExportOfLaterCluster: a client that states an earlier revision stands for today's client in a
// later cluster. It can read, but not export.
func TestExportOfLaterCluster(t *testing.T) {
	eachRoute(t, func(t *testing.T, leader *fakeNode, c api) {
		commit(t, leader, editClientA(leader, func(a *access.Client) { a.Backup = true }))
		get := func(ctx context.Context, stated string) error {
			ctx = metadata.AppendToOutgoingContext(as(ctx, "ops"), wire.RevisionHeader, stated)
			_, err := c.cluster.GetAccess(ctx, &leasedv1.GetAccessRequest{})
			return err
		}
		export := wire.ForExport(t.Context())
		wantOutdated(t, get(export, "3"), `clients["a"].backup`)
		if err, later := get(t.Context(), "3"), get(export, "99"); err != nil || later != nil {
			t.Errorf("a read: %v; an export by a later client: %v", err, later)
		}
		if err := get(export, "new"); reasonOf(err) != wire.ReasonInvalid {
			t.Errorf("a malformed revision: got %v", err)
		}
	})
}

// TestOlderFollowerSendsClientToLeader: a follower of ad3b822 makes every client look like one of
// its own release.
func TestOlderFollowerSendsClientToLeader(t *testing.T) {
	node := shared(t)
	commit(t, node, tenants(block))
	c, _ := serve(t, Config{Coordinator: node, Cluster: node})
	ctx := metadata.AppendToOutgoingContext(as(t.Context(), "ops"), ForwardedHeader, "p/host")
	_, err := c.cluster.Backup(ctx, &leasedv1.BackupRequest{})
	if reasonOf(err) != wire.ReasonNotLeader {
		t.Errorf("got %v, want a redirection", err)
	}
}

// TestStoredDataIsGuarded fails for a method that carries stored data, unless it protects that data
// from older clients, or is known not to need it.
func TestStoredDataIsGuarded(t *testing.T) {
	preserving := []protoreflect.Name{"PutBudget", "CheckChanges", "PutAccess"}
	creating := []protoreflect.Name{"Restore", "BeginRestore", "LoadUsage", "CreateVirtualKeys"}
	for _, m := range apiMethods() {
		req := dynamicpb.NewMessage(m.Input())
		switch name := m.Name(); {
		case slices.Contains(preserving, name), slices.Contains(creating, name):
		case name == "SetKeys":
			// The sixth field is the record, which only a request with set_record replaces.
			fields := m.Input().Fields().ByName("keys").Message().Fields()
			if fields.Len() != 6 || !revision.Release88e7013e.Knows(&leasedv1.KeyOverride{}) {
				t.Error("SetKeys has a field that its first clients would erase: pass it through replace")
			}
		case !revision.Revision(0).Knows(req):
			t.Errorf("%s writes stored data: pass it through replace, unless it only creates", name)
		}
		method := "/" + string(m.Parent().FullName()) + "/" + string(m.Name())
		if _, guarded := exportMethods[method]; !guarded &&
			slices.Contains(backupMethods, string(m.Name())) {
			t.Errorf("backups read %s: add it to exportMethods", m.Name())
		}
	}
}

// TestOlderClientGetsNoPhases: release 0.4.0 fails a backup whose ledger has unknown records.
func TestOlderClientGetsNoPhases(t *testing.T) {
	eachRoute(t, func(t *testing.T, leader *fakeNode, c api) {
		id := strings.Repeat("b", fsm.BackupIDLen)
		clients, _ := leader.state.Access()
		commit(t, leader, fsm.Command{TakeOver: &fsm.TakeOver{Backup: id, Staged: true, Adopt: true,
			Access: clients, WindowTime: time.Minute}})
		commit(t, leader, fsm.Command{Load: &fsm.Load{Backup: id, Finish: true}})
		commit(t, leader, fsm.Command{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: "later",
			Limits: []budget.Limit{{Metric: "requests", Amount: 9, Per: time.Hour}}}}})
		for r, want := range map[revision.Revision]bool{phasesRevision - 1: false, phasesRevision: true} {
			got := false
			for req, more := (&leasedv1.ExportLedgerRequest{}), true; more; {
				resp, err := leasedv1.NewLedgerClient(c).ExportLedger(ofRevision(t, r), req)
				if err != nil {
					t.Fatal(err)
				}
				got = got || strings.Contains(string(resp.GetPage()), `"phases"`)
				req.Cursor, more = resp.GetNextCursor(), len(resp.GetNextCursor()) > 0
			}
			if got != want {
				t.Errorf("revision %d gets phases: %t, want %t", r, got, want)
			}
		}
	})
}
