package admission_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/wallet"
)

// ambiguousService serves the budget api, which has an unaligned and an aligned daily limit.
func ambiguousService(t *testing.T, metric string, amounts [2]budget.Credits) *admission.Service {
	cluster := newCluster(t, budget.Budget{Name: "api", Limits: []budget.Limit{
		{Metric: metric, Amount: amounts[0], Per: 24 * time.Hour},
		{Metric: metric, Amount: amounts[1], Align: budget.AlignDay},
	}})
	return newService(t, admission.DefaultConfig(cluster.Client()))
}

func TestPeekOfAmbiguousLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, used = 100_000, 500
		s := ambiguousService(t, "m", [2]budget.Credits{2 * limit, limit})
		for range used {
			want(t, s.Check(t.Context(), own("api")), admission.Allowed)
			sleep(time.Millisecond)
		}
		if d := want(t, s.Peek(t.Context(), own("api")), admission.Allowed); d.Remaining != limit-used {
			t.Errorf("got %d remaining, want %d", d.Remaining, limit-used)
		}
	})
}

func TestDurableDenialByAmbiguousLimit(t *testing.T) {
	for _, amounts := range [][2]budget.Credits{{1, 100}, {100, 1}} {
		synctest.Test(t, func(t *testing.T) {
			s, r := ambiguousService(t, "m", amounts), own("api")
			r.TTL, r.Local = time.Minute, false
			want(t, s.Reserve(t.Context(), r), admission.Allowed)
			if d := want(t, s.Reserve(t.Context(), r), admission.Denied); d.Limit != 1 {
				t.Errorf("%v: got %+v, want the limit of 1", amounts, d.Quota)
			}
		})
	}
}

func TestSpendQuotasOfAmbiguousLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := ambiguousService(t, "microdollars", [2]budget.Credits{100, 200})
		a := s.Account(own("api").Caller, "api", nil)
		r, err := a.Internal().Wallet().Reserve(t.Context(), wallet.Request{Amount: 5})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Settle(5, false)
		if got := a.Quotas(); len(got) != 2 || got[0].Limit != 100 || got[1].Limit != 200 {
			t.Errorf("got %+v, want both limits", got)
		}
	})
}

// A durable reservation that a bucket denied used to report the window of the same period.
func TestDenialReportsTheLimitOfItsKind(t *testing.T) {
	for kind, amounts := range map[budget.Kind][2]budget.Credits{
		budget.KindBucket: {5, 100}, budget.KindWindow: {100, 5},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newCluster(t, budget.Budget{Name: "api", Limits: []budget.Limit{
				{Metric: "m", Kind: budget.KindBucket, Amount: 100, Burst: amounts[0], Per: 24 * time.Hour},
				{Metric: "m", Amount: amounts[1], Per: 24 * time.Hour},
			}})
			s, r := newService(t, admission.DefaultConfig(cluster.Client())), own("api")
			r.TTL, r.Local = time.Minute, false
			for range 5 {
				want(t, s.Reserve(t.Context(), r), admission.Allowed)
			}
			for i, d := range []admission.Decision{s.Reserve(t.Context(), r),
				s.Peek(t.Context(), own("api")), s.Check(t.Context(), own("api"))} {
				denied, ok := errors.AsType[*client.DeniedError](d.Err)
				if !ok || denied.LimitID() != d.LimitID() || d.Kind != kind || d.Limit != 5 {
					t.Errorf("call %d: got %+v, %#v, want the %s of 5", i, d.Quota, d.Err, kind)
				}
			}
		})
	}
}
