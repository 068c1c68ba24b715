package admission_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
)

func checkAll(
	t *testing.T, s *admission.Service, o admission.Outcome, requests ...admission.Request,
) (admission.Decision, []admission.Decision) {
	t.Helper()
	d, each := s.CheckAll(t.Context(), requests)
	return want(t, d, o), each
}

func TestTheDecidingPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shadow := perMinute("shadow", 1)
		shadow.Mode = budget.ModeShadow
		cluster := newCluster(t, perMinute("few", 5), perMinute("many", 100), shadow, slots("jobs", 1))
		s, few, many := newService(t, admission.DefaultConfig(cluster.Client())), own("few"), own("many")
		many.Count = 30
		if d, _ := checkAll(t, s, admission.Allowed, few, many); d.Budget != "many" || d.Remaining != 70 {
			t.Errorf("got %+v, want the limit with 2 further requests", d.Quota)
		}
		if d, _ := checkAll(t, s, admission.Allowed, own("shadow"), few); d.Budget != "few" {
			t.Errorf("got %+v, want the enforced limit", d.Quota)
		}
		if d, _ := checkAll(t, s, admission.Allowed, few, own("shadow")); !d.Shadowed ||
			d.Budget != "few" {
			t.Errorf("got %+v, want a shadowed decision with the enforced limit", d)
		}
		checkAll(t, s, admission.UnknownBudget, few, own("none"))
		checkAll(t, s, admission.Invalid, few, own("jobs"))
		checkAll(t, s, admission.Invalid)
		free := many
		free.Count, free.Cost = 0, client.Cost{admission.OnlyMetric: 0}
		checkAll(t, s, admission.Allowed, few, free)
		checkAll(t, s, admission.Allowed, few, many)
		many.Count = 101
		if d, _ := checkAll(t, s, admission.Denied, many, few); !errors.Is(d.Err, client.ErrTooLarge) {
			t.Errorf("got %v, want the denial that never ends", d.Err)
		}
		want(t, s.Check(t.Context(), few), admission.Denied)
		cluster.Stop()
		checkAll(t, s, admission.Denied, own("unopened"), few)
	})
}

func TestPartsWithInlineLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t)
		s := newService(t, admission.DefaultConfig(cluster.Client()))
		inline := func(name string, amount budget.Credits) admission.Request {
			r := own(name)
			r.Limit = &budget.Limit{Amount: amount, Per: time.Hour}
			return r
		}
		d, _ := checkAll(t, s, admission.Allowed, inline("address", 3), inline("user", 1))
		checkAll(t, s, admission.Denied, inline("address", 3), inline("user", 1))
		if err := cluster.Client().Admin().DeleteBudget(t.Context(), d.Budget); err != nil {
			t.Fatal(err)
		}
		sleep(time.Second)
		_, each := checkAll(t, s, admission.Allowed, inline("address", 3), inline("user", 5))
		if each[0].Remaining != 1 || each[1].Limit != 5 || each[1].Remaining != 3 {
			t.Errorf("got %+v and %+v, want 1 of 3 and 3 of 5 remaining", each[0].Quota, each[1].Quota)
		}
	})
}

func TestEnterAllWaitsForEachPartAsLongAsItSays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, slots("jobs", 1), slots("workers", 1), perMinute("api", 2))
		s := newService(t, admission.DefaultConfig(cluster.Client()))
		requests := []admission.Request{own("api"), own("jobs"), own("workers")}
		enter := func(o admission.Outcome, took time.Duration) func() {
			t.Helper()
			start := time.Now()
			d, _, exit := s.EnterAll(t.Context(), requests)
			if want(t, d, o); time.Since(start).Truncate(time.Second) != took {
				t.Errorf("the call took %s, want %s", time.Since(start), took)
			}
			return exit
		}
		exit := enter(admission.Allowed, 0)
		enter(admission.Denied, 0)
		requests[0].MaxWait, requests[1].MaxWait, requests[2].MaxWait = 9*time.Second, 5*time.Second,
			5*time.Second
		enter(admission.Denied, 5*time.Second)
		time.AfterFunc(2*time.Second, exit)
		enter(admission.Allowed, 2*time.Second)()
		enter(admission.Denied, 9*time.Second)
		d, exit := s.Enter(t.Context(), own("jobs"))
		want(t, d, admission.Allowed)
		exit()
	})
}

func TestTheNextCallSeesAChangeOfTheServicesClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, ctx := newCluster(t), t.Context()
		c := cluster.Client()
		s, r := newService(t, admission.DefaultConfig(c)), own("api")
		put := func(n budget.Credits) {
			if _, err := c.Admin().PutBudget(ctx, perMinute("api", n)); err != nil {
				t.Fatal(err)
			}
		}
		want(t, s.Check(ctx, r), admission.UnknownBudget)
		put(100_000)
		for range 100 {
			want(t, s.Check(ctx, r), admission.Allowed)
		}
		put(102)
		status, _ := s.Status(ctx, r)
		peek, check := s.Peek(ctx, r), s.Check(ctx, r)
		if status.Limits[0].Remaining != 2 || peek.Remaining != 2 || check.Remaining != 1 {
			t.Errorf("got %d, %d and %d remaining, want 2, 2 and 1",
				status.Limits[0].Remaining, peek.Remaining, check.Remaining)
		}
		put(50)
		want(t, s.Check(ctx, r), admission.Denied)
		want(t, s.Reset(ctx, r), admission.Allowed)
		want(t, s.Check(ctx, r), admission.Allowed)
	})
}

// An attempt stops at the first limiter that rejects it, so each finds only one deleted budget.
func TestSeveralDeletedBudgetsAreCreatedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t)
		s := newService(t, admission.DefaultConfig(cluster.Client()))
		var requests []admission.Request
		for _, name := range []string{"a", "b", "c"} {
			b, r := perMinute(name, 5), own(name)
			b.Keyed, b.Mode, r.Labels, r.Declared = false, budget.ModeStrict, nil, &b
			requests = append(requests, r)
		}
		for _, mode := range []budget.Mode{budget.ModeStrict, budget.ModeLeased} {
			checkAll(t, s, admission.Allowed, requests...)
			for _, r := range requests {
				r.Declared.Mode = mode
				if err := cluster.Client().Admin().DeleteBudget(t.Context(), r.Budget); err != nil {
					t.Fatal(err)
				}
			}
			sleep(time.Second)
		}
		checkAll(t, s, admission.Allowed, requests...)
	})
}
