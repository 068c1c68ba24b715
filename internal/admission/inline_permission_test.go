package admission_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/admission"
	"github.com/leased-io/leased/internal/admission/authz"
	"github.com/leased-io/leased/internal/admission/firsthit"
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

		r.FirstHit = true
		wantQuota(t, s.Check(ctx, r), admission.Allowed, 7, 9)
		stored, err := ops.GetBudget(ctx, name, "")
		if err != nil || stored.Budget.Limits[0].FirstHit {
			t.Errorf("got %+v (%v), want the windows of other callers unchanged", stored.Budget, err)
		}

		marker := admission.Request{Labels: r.Labels}
		marker.Budget, marker.Limit = firsthit.StartLimit(r.Budget, r.Limit.Per, firsthit.MaxMarker)
		want(t, s.Check(ctx, marker), admission.Forbidden)

		// At the maximum, an idle limit makes room for a new one, unless an operator has edited it.
		stored.Budget.Limits[0].Amount = 5
		cluster.Put(stored.Budget)
		sleep(time.Hour)
		other := admission.Request{Budget: "other", Limit: &budget.Limit{Amount: 1, Per: time.Minute}}
		want(t, s.Check(ctx, other), admission.Overloaded)
		wantQuota(t, s.Check(ctx, r), admission.Allowed, 4, 5)
	})
}
