package admission_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
)

func TestInlineLimitsRedefineNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, ctx := newCluster(t), t.Context()
		c := admission.DefaultConfig(cluster.Client())
		c.CallerPermission, c.MaxInlineLimits = authz.Lease, 1
		s, ops := newService(t, c), cluster.Client().Admin()
		r := firstHit(9, "ann")
		r.Caller, r.FirstHit = authz.Caller{}, false
		name := want(t, s.Check(ctx, r), admission.Allowed).Budget

		stored, err := ops.GetBudget(ctx, name, "")
		if err != nil {
			t.Fatal(err)
		}

		// At the maximum, an idle limit makes room for a new one, unless an operator has edited it.
		stored.Budget.Limits[0].Amount = 5
		cluster.Put(stored.Budget)
		sleep(time.Hour)
		other := admission.Request{Budget: "other", Limit: &budget.Limit{Amount: 1, Per: time.Minute}}
		want(t, s.Check(ctx, other), admission.Overloaded)
		wantQuota(t, s.Check(ctx, r), admission.Allowed, 4, 5)
	})
}

// first_hit was ignored for a caller with only lease, so a lockout could end just after it began.
func TestFirstHitConvertsAnUneditedBudgetWithoutNewCredits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := admission.DefaultConfig(newCluster(t).Client()), t.Context()
		c.CallerPermission = authz.Lease
		s := newService(t, c)
		common := firstHit(1, "ann")
		common.FirstHit = false
		d := want(t, s.Check(ctx, common), admission.Allowed)
		sleep(d.Reset - 5*time.Second)

		want(t, s.Check(ctx, firstHit(1, "bob")), admission.Allowed)
		want(t, s.Check(ctx, firstHit(1, "ann")), admission.Denied)
		sleep(4 * time.Second)
		want(t, s.Check(ctx, common), admission.Denied)
		sleep(54 * time.Second)
		want(t, s.Check(ctx, firstHit(1, "bob")), admission.Denied)
		sleep(3 * time.Second)
		want(t, s.Check(ctx, firstHit(1, "bob")), admission.Allowed)
	})
}

func TestFirstHitNeedsChangeForAnEditedBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, ctx := newCluster(t), t.Context()
		c := admission.DefaultConfig(cluster.Client())
		trusted := newService(t, c)
		c.CallerPermission = authz.Lease
		s, r := newService(t, c), firstHit(9, "ann")
		r.FirstHit = false
		name := want(t, s.Check(ctx, r), admission.Allowed).Budget
		stored, err := cluster.Client().Admin().GetBudget(ctx, name, "")
		if err != nil {
			t.Fatal(err)
		}
		stored.Budget.Limits[0].Amount = 5
		cluster.Put(stored.Budget)

		r.FirstHit = true
		d := want(t, s.Check(ctx, r), admission.Forbidden)
		if !strings.Contains(d.Err.Error(), "permission change") || d.IsServiceForbidden() {
			t.Errorf("got %v, want the permission that the caller lacks", d.Err)
		}
		want(t, s.Peek(ctx, r), admission.Allowed)
		want(t, trusted.Check(ctx, r), admission.Allowed)
		sleep(2 * time.Second)
		wantQuota(t, s.Check(ctx, r), admission.Allowed, 2, 5)
	})
}
