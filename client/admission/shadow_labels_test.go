package admission_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
)

func TestRequestWithoutAKeyFollowsTheModesAndTheOutagePolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const shadow, enforced = budget.ModeShadow, budget.ModeLeased
		parent, child := perMinute("parent", 100), perMinute("child", 1)
		parent.Degraded, child.Keyed, child.Parent = budget.DegradedOpen, true, "parent"
		cluster := newCluster(t, parent, child)
		s := newService(t, admission.DefaultConfig(cluster.Client()))
		r := admission.Request{Caller: authz.Self(), Budget: "child"}
		for _, tc := range []struct {
			child, parent budget.Mode
			want          admission.Outcome
		}{
			{shadow, enforced, admission.Allowed}, {shadow, shadow, admission.Allowed},
			{enforced, shadow, admission.Invalid}, {shadow, enforced, admission.Allowed},
			{enforced, enforced, admission.Invalid}, {shadow, enforced, admission.Allowed},
		} {
			child.Mode, parent.Mode = tc.child, tc.parent
			cluster.Put(child)
			cluster.Put(parent)
			time.Sleep(2 * time.Second) //nolint:forbidigo // virtual time
			began := time.Now()
			for range 3 {
				want(t, s.Check(t.Context(), r), tc.want)
			}
			if took := time.Since(began); took > 500*time.Millisecond {
				t.Errorf("%+v: the decisions took %s", tc, took)
			}
		}
		cluster.Stop()
		time.Sleep(2 * time.Minute) //nolint:forbidigo // virtual time
		s.Check(t.Context(), r)     // the client detects the outage
		time.Sleep(time.Minute)     //nolint:forbidigo // virtual time
		if d := want(t, s.Check(t.Context(), r), admission.Allowed); !d.FailedOpen {
			t.Errorf("got %+v in an outage, want the parent's policy", d)
		}
	})
}

func TestRequestsWithoutAKeyReuseTheKeyedLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		child := perMinute("child", 100)
		child.Mode, child.Keyed, child.Parent = budget.ModeShadow, true, "parent"
		cluster := newCluster(t, perMinute("parent", 100), child)
		s := newService(t, admission.DefaultConfig(cluster.Client()))
		commands := func(labels map[string]string) int64 {
			before := cluster.Commands()
			for range 10 {
				r := admission.Request{Caller: authz.Self(), Budget: "child", Labels: labels}
				want(t, s.Check(t.Context(), r), admission.Allowed)
				time.Sleep(2 * time.Second) //nolint:forbidigo // virtual time
			}
			return cluster.Commands() - before
		}
		withKey := commands(map[string]string{admission.KeyLabel: "ann"})
		if got := commands(nil); got > withKey {
			t.Errorf("got %d commands without a key, and %d with one", got, withKey)
		}
		child.Mode, child.Keyed = budget.ModeLeased, false // the KeyedLimiter becomes obsolete
		cluster.Put(child)
		time.Sleep(2 * time.Second) //nolint:forbidigo // virtual time
		commands(nil)
	})
}
