package admission_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
)

func TestPeekCountsLocalLeasesAsRemaining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, used = 100_000, 500
		s := newService(t, admission.DefaultConfig(newCluster(t, perMinute("api", limit)).Client()))
		for range used {
			want(t, s.Check(t.Context(), own("api")), admission.Allowed)
			sleep(time.Millisecond)
		}
		if d := want(t, s.Peek(t.Context(), own("api")), admission.Allowed); d.Remaining != limit-used {
			t.Errorf("got %d remaining, want %d", d.Remaining, limit-used)
		}
	})
}

func TestPeekReadsAncestorsAndWeights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tokens := func(n budget.Credits) []budget.Limit {
			return []budget.Limit{{Metric: "tokens", Amount: n, Per: time.Minute}}
		}
		cluster := newCluster(t, budget.Budget{Name: "org", Template: "{org}", Limits: tokens(120)},
			budget.Budget{Name: "team", Template: "{org}/{team}", Parent: "org", Limits: tokens(100),
				Weights: []budget.Weight{{Metric: "tokens", Cost: "input", Times: 1},
					{Metric: "tokens", Cost: "output", Times: 5}}})
		request := func(team string, cost client.Cost) admission.Request {
			r := own("team")
			r.Labels, r.Cost = map[string]string{"org": "acme", "team": team}, cost
			return r
		}
		first := newService(t, admission.DefaultConfig(cluster.Client()))
		want(t, first.Check(t.Context(), request("red", client.Cost{"output": 20})), admission.Allowed)
		s := newService(t, admission.DefaultConfig(cluster.Client()))
		for _, tt := range []struct {
			cost client.Cost
			want admission.Outcome
		}{
			{nil, admission.Allowed},
			{client.Cost{"input": 5, "output": 3}, admission.Allowed},
			{client.Cost{"input": 6, "output": 3}, admission.Denied},
		} {
			d := want(t, s.Peek(t.Context(), request("blue", tt.cost)), tt.want)
			if d.Budget != "org" || d.Limit != 120 || d.Remaining != 20 {
				t.Errorf("%v: got %+v, want 20 of the organization's 120", tt.cost, d.Quota)
			}
		}
		d := want(t, s.Peek(t.Context(), request("blue", client.Cost{"output": 21})), admission.Denied)
		if !errors.Is(d.Err, client.ErrTooLarge) {
			t.Errorf("a cost over the limit: got %v", d.Err)
		}
	})
}

// A cost that overflows several limits is reported for the first of them.
func TestPeekNamesTheFirstLimitThatOverflows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, budget.Budget{Name: "llm",
			Limits: []budget.Limit{{Metric: "tokens", Amount: 100, Per: time.Minute},
				{Metric: "usd", Amount: 100, Per: time.Minute}},
			Weights: []budget.Weight{{Metric: "tokens", Cost: "input", Times: 1},
				{Metric: "tokens", Cost: "output", Times: 1}, {Metric: "usd", Cost: "input", Times: 2}}})
		s, r := newService(t, admission.DefaultConfig(cluster.Client())), own("llm")
		r.Cost = client.Cost{"input": int64(budget.MaxAmount), "output": 1}
		d := want(t, s.Peek(t.Context(), r), admission.Invalid)
		if !strings.Contains(d.Err.Error(), "cost: the weighted total of tokens must be at most") {
			t.Errorf("got %v, want an error about tokens", d.Err)
		}
	})
}

func TestPeekSeesOverridesOfAnUnseenKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := perMinute("api", 5)
		b.Keyed = true
		c := newCluster(t, b).Client()
		for key, amount := range map[string]budget.Credits{"large": 50, "blocked": 0} {
			setting := admin.LimitSetting{Metric: "requests", Key: key, Amount: amount}
			if _, err := c.Admin().SetLimit(t.Context(), "api", setting); err != nil {
				t.Fatal(err)
			}
		}
		s, r := newService(t, admission.DefaultConfig(c)), own("api")
		r.Labels, r.Count = map[string]string{"key": "large"}, 20
		if d := want(t, s.Peek(t.Context(), r), admission.Allowed); d.Limit != 50 || d.Remaining != 50 {
			t.Errorf("got %+v, want 50 of 50", d.Quota)
		}
		r.Labels["key"] = "blocked"
		if d := want(t, s.Peek(t.Context(), r), admission.Denied); !errors.Is(d.Err, client.ErrBlocked) {
			t.Errorf("got %v", d.Err)
		}
		if n := c.Calls().Requests; n != 0 {
			t.Errorf("Peek sent %d requests for sessions or credits", n)
		}
	})
}

// wantRetry checks the retry time of a denial, to within 1 %.
func wantRetry(t *testing.T, d admission.Decision, after time.Duration) {
	t.Helper()
	denied, ok := errors.AsType[*client.DeniedError](d.Err)
	// The margin for clock drift and a lease that is still open make the wait a little longer.
	if !ok || denied.RetryAfter < after-after/100 || denied.RetryAfter > after+after/40 {
		t.Errorf("got %v, want a retry after %v", d.Err, after)
	}
}

func TestPeekAndCheckAgreeOnTheRetryTimeOfABucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, budget.Budget{Name: "api", Keyed: true, Limits: []budget.Limit{
			{Metric: "requests", Kind: budget.KindBucket, Amount: 5, Per: time.Hour}}})
		s, r := newService(t, admission.DefaultConfig(cluster.Client())), own("api")
		r.Labels, r.Count = map[string]string{"key": "ann"}, 5
		want(t, s.Check(t.Context(), r), admission.Allowed)
		for r.Count = 1; r.Count <= 2; r.Count++ {
			after := time.Duration(r.Count) * 12 * time.Minute
			wantRetry(t, s.Peek(t.Context(), r), after)
		}
		r.Count = 1
		wantRetry(t, s.Check(t.Context(), r), 12*time.Minute)
	})
}

func TestPeekReportsWhenASlidingWindowHasEnough(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, budget.Budget{Name: "api", Keyed: true, Limits: []budget.Limit{
			{Metric: "requests", Kind: budget.KindSliding, Amount: 3, Per: time.Hour}}})
		s, r := newService(t, admission.DefaultConfig(cluster.Client())), own("api")
		r.Labels, r.Count = map[string]string{"key": "ann"}, 1
		for range 3 {
			want(t, s.Check(t.Context(), r), admission.Allowed)
			time.Sleep(10 * time.Minute) //nolint:forbidigo // virtual time
		}
		for r.Count = 1; r.Count <= 3; r.Count++ {
			wantRetry(t, s.Peek(t.Context(), r), time.Duration(20+10*r.Count)*time.Minute)
		}
	})
}

func TestPeekAndCheckReportTheEndOfABlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, budget.Budget{Name: "api", Keyed: true,
			Limits: []budget.Limit{{Metric: "requests", Amount: 5, Per: 24 * time.Hour}}}).Client()
		_, err := c.Admin().SetKeys(t.Context(), "api", []budget.KeySettings{
			{Key: "timed", Blocked: true, BlockedFor: time.Minute}, {Key: "indefinite", Blocked: true},
		}, admin.SetKeysOptions{Fields: budget.KeyAll})
		if err != nil {
			t.Fatal(err)
		}
		setting := admin.LimitSetting{Metric: "requests", Key: "override", For: 2 * time.Minute}
		if _, err := c.Admin().SetLimit(t.Context(), "api", setting); err != nil {
			t.Fatal(err)
		}
		s, r := newService(t, admission.DefaultConfig(c)), own("api")
		for key, after := range map[string]time.Duration{
			"timed": time.Minute, "indefinite": 0, "override": 2 * time.Minute,
		} {
			r.Labels = map[string]string{"key": key}
			for _, d := range []admission.Decision{s.Peek(t.Context(), r), s.Check(t.Context(), r)} {
				wantRetry(t, d, after)
				if !errors.Is(d.Err, client.ErrBlocked) || (d.Reset-after).Abs() > after/100 {
					t.Errorf("%s: got %v with a reset in %v, want %v", key, d.Err, d.Reset, after)
				}
			}
		}
	})
}
