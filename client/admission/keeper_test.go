package admission_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
)

// keeperFunc is a Keeper that defines every budget.
type keeperFunc func(context.Context) error

func (keeperFunc) Origin(string) string { return "budgets.yaml" }

func (f keeperFunc) Create(ctx context.Context, _ string) error { return f(ctx) }

// Callers fail open on Unavailable, which a full or slow cluster once caused here.
func TestAFailedCreationIsNoOutage(t *testing.T) {
	for name, create := range map[string]keeperFunc{
		"full":          func(context.Context) error { return admin.ErrFull },
		"slow":          func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
		"deleted again": func(context.Context) error { return nil },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newService(t, admission.DefaultConfig(newCluster(t).Client()))
			s.SetConfigured("files", admission.Configured{Keeper: create})
			if d := s.Check(t.Context(), own("api")); d.Outcome != admission.Overloaded {
				t.Errorf("%s: got %s (%v), want overloaded", name, d.Outcome, d.Err)
			}
		})
	}
}

func TestAWaitOutlastsARestartWhileItCreatesItsBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, r := newCluster(t), own("api")
		s := newService(t, admission.DefaultConfig(cluster.Client()))
		want(t, s.Check(t.Context(), r), admission.UnknownBudget)
		cluster.Stop()
		r.Declared, r.MaxWait = new(perMinute("api", 1)), time.Minute
		want(t, waitThroughRestart(t, cluster, s, r), admission.Allowed)
	})
}

func TestAWaitOutlastsARestartWhileItsInlineLimitIsAuthorized(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, r := newCluster(t), inline(5, "")
		s := newService(t, admission.DefaultConfig(enableAccess(t, cluster)))
		want(t, s.Check(t.Context(), r), admission.Forbidden)
		cluster.Stop()
		r.Caller, r.MaxWait = authz.TokenCaller("ops"), time.Minute
		want(t, waitThroughRestart(t, cluster, s, r), admission.Allowed)
	})
}
