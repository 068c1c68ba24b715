package admission_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/clienttest"
)

// ofEachWindow runs a test with a fixed and a sliding inline limit. of returns a request of the key
// "ann" with an amount.
func ofEachWindow(
	t *testing.T, test func(t *testing.T, cluster *clienttest.Coordinator, of requestOf),
) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding} {
		t.Run(string(kind), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test(t, newCluster(t), func(n budget.Credits) admission.Request { return inline(n, kind) })
			})
		})
	}
}

type requestOf func(amount budget.Credits) admission.Request

func wantQuota(
	t *testing.T, d admission.Decision, o admission.Outcome, remaining, limit budget.Credits,
) admission.Decision {
	t.Helper()
	if want(t, d, o); d.Remaining != remaining || d.Limit != limit {
		t.Fatalf("got %d of %d, want %d of %d", d.Remaining, d.Limit, remaining, limit)
	}
	return d
}

func TestAllOperationsShareTheCountOfAnInlineLimit(t *testing.T) {
	ofEachWindow(t, func(t *testing.T, cluster *clienttest.Coordinator, of requestOf) {
		s, ctx := newService(t, admission.DefaultConfig(cluster.Client())), t.Context()
		wantQuota(t, s.Check(ctx, of(1)), admission.Allowed, 0, 1)
		wantQuota(t, s.Check(ctx, of(1)), admission.Denied, 0, 1)
		wantQuota(t, s.Peek(ctx, of(1)), admission.Denied, 0, 1)
		wantQuota(t, s.Peek(ctx, of(9)), admission.Allowed, 8, 9)
		want(t, s.Check(ctx, of(0)), admission.Denied)
		for i, local := range []bool{false, true} {
			r := of(budget.Credits(3 + i))
			r.Local, r.Count = local, 2
			d := wantQuota(t, s.Reserve(ctx, r), admission.Allowed, 0, r.Limit.Amount)
			r.Count = 1
			wantQuota(t, s.Reserve(ctx, r), admission.Denied, 0, r.Limit.Amount)
			used := client.Cost{admission.OnlyMetric: 1}
			want(t, s.Settle(ctx, authz.Self(), d.Handle, used), admission.Allowed)
		}
		r := of(6)
		r.Count = 100
		if d := wantQuota(t, s.Take(ctx, r), admission.Allowed, 0, 6); d.Granted != 3 {
			t.Errorf("took %d, want 3", d.Granted)
		}
		if status, _ := s.Status(ctx, of(8)); status.Limits[0].Remaining != 2 {
			t.Errorf("got %+v, want 2 of 8", status)
		}
		d, _ := s.CheckAll(ctx, []admission.Request{of(8), of(6)})
		wantQuota(t, d, admission.Denied, 0, 6)
		want(t, s.Reset(ctx, of(2)), admission.Allowed)
		synctest.Wait()
		wantQuota(t, s.Check(ctx, of(1)), admission.Allowed, 0, 1)
		r, began := of(1), time.Now()
		r.MaxWait = 2 * time.Minute
		if wantQuota(t, s.Wait(ctx, r), admission.Allowed, 0, 1); time.Since(began) < 50*time.Second {
			t.Errorf("the wait took only %s", time.Since(began))
		}
	})
}

func TestAmountsDoNotCountAsInlineLimits(t *testing.T) {
	ofEachWindow(t, func(t *testing.T, cluster *clienttest.Coordinator, of requestOf) {
		c := admission.DefaultConfig(cluster.Client())
		c.MaxInlineLimits = 1
		s := newService(t, c)
		for n := range budget.Credits(300) {
			wantQuota(t, s.Check(t.Context(), of(1000+n)), admission.Allowed, 999, 1000+n)
		}
	})
}

func TestOperatorsLowerAndBlockInlineLimits(t *testing.T) {
	ofEachWindow(t, func(t *testing.T, cluster *clienttest.Coordinator, of requestOf) {
		s, ctx := newService(t, admission.DefaultConfig(cluster.Client())), t.Context()
		name := want(t, s.Check(ctx, of(9)), admission.Allowed).Budget
		override(t, cluster, name, "ann", 5)
		wantQuota(t, s.Check(ctx, of(9)), admission.Allowed, 3, 5)
		wantQuota(t, s.Peek(ctx, of(9)), admission.Allowed, 3, 5)
		wantQuota(t, s.Check(ctx, of(3)), admission.Allowed, 0, 3)
		override(t, cluster, name, "ann", 0)
		wantQuota(t, s.Check(ctx, of(9)), admission.Denied, 0, 0)
	})
}

func override(t *testing.T, cluster *clienttest.Coordinator, name, key string, n budget.Credits) {
	t.Helper()
	_, err := cluster.Client().Admin().SetLimit(t.Context(), name,
		admin.LimitSetting{Metric: admission.InlineMetric, Key: key, Amount: n})
	if err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
}

// An overrun is a debt within the reservation's amount, and not just a larger count.
func TestAnOverrunOfAnInlineLimitIsADebt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, r := newService(t, admission.DefaultConfig(newCluster(t).Client())), inline(5, "")
		d, ctx := want(t, s.Reserve(t.Context(), r), admission.Allowed), t.Context()
		used := client.Cost{admission.OnlyMetric: 4}
		want(t, s.Check(ctx, r), admission.Allowed)
		want(t, s.Check(ctx, r), admission.Allowed)
		want(t, s.Settle(ctx, authz.Self(), d.Handle, used), admission.Allowed)
		sleep(time.Minute)
		wantQuota(t, s.Check(ctx, r), admission.Allowed, 3, 5)
	})
}

func TestAnInlineLimitAfterAColdStartInAnOutage(t *testing.T) {
	for _, maxWait := range []time.Duration{0, 20 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			cluster, r := newCluster(t), inline(5, "")
			r.Limit.Per, r.MaxWait = time.Hour, maxWait
			exhaust(t, cluster, r)
			cluster.Stop()
			s := newService(t, admission.DefaultConfig(cluster.Client()))
			want(t, s.Check(t.Context(), r), admission.Unavailable)
			sleep(2 * time.Second)
			wantUnavailableAtOnce(t, s, r)
			if maxWait > 0 {
				wantQuota(t, waitThroughRestart(t, cluster, s, r), admission.Denied, 0, 5)
				return
			}
			cluster.Start()
			sleep(10 * time.Second)
			wantQuota(t, s.Check(t.Context(), r), admission.Denied, 0, 5)
		})
	}
}

// exhaust uses up a request's inline limit through another service.
func exhaust(t *testing.T, cluster *clienttest.Coordinator, r admission.Request) {
	t.Helper()
	r.Count = int64(r.Limit.Amount)
	s := newService(t, admission.DefaultConfig(cluster.Client()))
	want(t, s.Check(t.Context(), r), admission.Allowed)
}

// waitThroughRestart starts a stopped cluster while a request waits.
func waitThroughRestart(
	t *testing.T, cluster *clienttest.Coordinator, s *admission.Service, r admission.Request,
) admission.Decision {
	t.Helper()
	done := make(chan admission.Decision, 1)
	go func() { done <- s.Wait(t.Context(), r) }()
	sleep(4 * time.Second)
	cluster.Start()
	return <-done
}

func wantUnavailableAtOnce(t *testing.T, s *admission.Service, r admission.Request) {
	t.Helper()
	began := time.Now()
	if want(t, s.Check(t.Context(), r), admission.Unavailable); time.Since(began) > 0 {
		t.Errorf("a check has waited %s during an outage", time.Since(began))
	}
}

func TestAnInlineLimitFollowsTheOutagePolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, r := newCluster(t), inline(5, "")
		exhaust(t, cluster, r)
		s := newService(t, admission.DefaultConfig(cluster.Client()))
		want(t, s.Check(t.Context(), r), admission.Denied)
		cluster.Stop()
		want(t, s.Check(t.Context(), r), admission.Denied)
		sleep(2 * time.Minute)
		want(t, s.Check(t.Context(), r), admission.Unavailable) // the count has expired
		r.Labels = map[string]string{"key": "bob"}
		wantUnavailableAtOnce(t, s, r)
		r.MaxWait = 20 * time.Second
		wantQuota(t, waitThroughRestart(t, cluster, s, r), admission.Allowed, 4, 5)
	})
}
