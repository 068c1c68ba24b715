package admission_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
)

// TestReadersSeeOnlyTheirAccounts: neither the agent nor its callers have a permission on the
// parent budget.
func TestReadersSeeOnlyTheirAccounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limits := []budget.Limit{{Metric: "calls", Amount: 10, Per: time.Minute}}
		cluster := newCluster(t, budget.Budget{Name: "org", Template: "{org}", Limits: limits},
			budget.Budget{Name: "team", Template: "{org}/{team}", Parent: "org", Limits: limits})
		scope := func(label, value string) []access.Scope {
			return []access.Scope{{Budget: "team", Labels: map[string]string{label: value}}}
		}
		clients := []access.Client{{Name: "ops", Operate: true},
			{Name: "agent", Lease: []access.Scope{{Budget: "team"}}},
			{Name: "by-label", Read: scope("org", "acme")},
			{Name: "by-key", Read: scope("key", "acme/red")}}
		for i, c := range clients {
			clients[i].Tokens = []access.TokenHash{access.HashToken(c.Name)}
		}
		ops := cluster.Client(client.WithToken("ops"), client.TokenInPlainText())
		_, err := ops.Admin().PutAccess(t.Context(), admin.Access{Clients: clients}, false)
		if err != nil {
			t.Fatal(err)
		}
		s := newService(t, admission.DefaultConfig(
			cluster.Client(client.WithToken("agent"), client.TokenInPlainText())))
		for _, name := range []string{"by-label", "by-key"} {
			r := admission.Request{Caller: authz.TokenCaller(name), Budget: "team",
				Labels: map[string]string{"org": "acme", "team": "red"}}
			want(t, s.Peek(t.Context(), r), admission.Allowed)
			want(t, s.Check(t.Context(), r), admission.Forbidden)
			if status, d := s.Status(t.Context(), r); len(status.Limits) != 2 {
				t.Errorf("%s: got %+v and %+v, want the limits of both budgets", name, status, d)
			}
			r.Labels = map[string]string{"org": "globex", "team": "red"}
			want(t, s.Peek(t.Context(), r), admission.Forbidden)
			if status, d := s.Status(t.Context(), r); d.Outcome != admission.Forbidden ||
				status.Limits != nil {
				t.Errorf("%s: got %+v and %+v for another tenant", name, status, d)
			}
		}
		cluster.Stop() // the key template is then unknown, which is not the caller's fault
		want(t, s.Peek(t.Context(), admission.Request{Caller: authz.TokenCaller("by-key"),
			Budget: "team", Labels: map[string]string{"org": "acme", "team": "red"}}), admission.Unavailable)
	})
}

// TestScopeBySharingLabelPeeks: the label of the scope is not part of the budget's key.
func TestScopeBySharingLabelPeeks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, budget.Budget{Name: "shared", Sharing: &budget.Sharing{By: "team"},
			Limits: []budget.Limit{{Metric: "calls", Amount: 10, Per: time.Minute}}})
		clients := []access.Client{{Name: "ops", Operate: true}, {Name: "red",
			Lease: []access.Scope{{Budget: "shared", Labels: map[string]string{"team": "red"}}}}}
		for i, c := range clients {
			clients[i].Tokens = []access.TokenHash{access.HashToken(c.Name)}
		}
		ops := cluster.Client(client.WithToken("ops"), client.TokenInPlainText())
		_, err := ops.Admin().PutAccess(t.Context(), admin.Access{Clients: clients}, false)
		if err != nil {
			t.Fatal(err)
		}
		s := newService(t, admission.DefaultConfig(ops))
		r := admission.Request{Caller: authz.TokenCaller("red"), Budget: "shared",
			Labels: map[string]string{"team": "red"}}
		want(t, s.Peek(t.Context(), r), admission.Allowed)
		r.Labels = map[string]string{"team": "blue"}
		want(t, s.Peek(t.Context(), r), admission.Forbidden)
	})
}

func TestAReaderSeesItsInlineLimitAndCreatesNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clients := []access.Client{{Name: "ops", Operate: true}, {Name: "ann",
			Read: []access.Scope{{Budget: "login/*", Labels: map[string]string{"key": "ann"}}}}}
		for i, c := range clients {
			clients[i].Tokens = []access.TokenHash{access.HashToken(c.Name)}
		}
		ops, ctx := newCluster(t).Client(client.WithToken("ops"), client.TokenInPlainText()), t.Context()
		if _, err := ops.Admin().PutAccess(ctx, admin.Access{Clients: clients}, false); err != nil {
			t.Fatal(err)
		}
		s, read, spend := newService(t, admission.DefaultConfig(ops)), inline(5, ""), inline(5, "")
		read.Caller, spend.Caller = authz.TokenCaller("ann"), authz.Self()
		want(t, s.Peek(ctx, read), admission.UnknownBudget)
		want(t, s.Check(ctx, spend), admission.Allowed)
		wantQuota(t, s.Peek(ctx, read), admission.Allowed, 4, 5)
		_, d := s.Status(ctx, read)
		want(t, d, admission.Allowed)
		want(t, s.Check(ctx, read), admission.Forbidden)
		read.Labels = map[string]string{"key": "bob"}
		want(t, s.Peek(ctx, read), admission.Forbidden)
	})
}
