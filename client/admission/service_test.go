package admission_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/summary"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/clienttest"
)

var newService = admissiontest.NewService

func newCluster(t *testing.T, budgets ...budget.Budget) *clienttest.Coordinator {
	cluster := clienttest.NewCoordinator(budgets...)
	t.Cleanup(cluster.Close)
	return cluster
}

func perMinute(name string, n budget.Credits) budget.Budget {
	return budget.Budget{Name: name,
		Limits: []budget.Limit{{Metric: "requests", Amount: n, Per: time.Minute}}}
}

func slots(name string, n budget.Credits) budget.Budget {
	b := perMinute(name, n)
	b.Limits[0].Kind, b.Limits[0].Per = budget.KindSlots, 10*time.Second
	return b
}

// own returns a request of the process itself for one credit.
func own(name string) admission.Request {
	return admission.Request{Caller: authz.Self(), Budget: name, Local: true}
}

func want(t *testing.T, d admission.Decision, o admission.Outcome) admission.Decision {
	t.Helper()
	if d.Outcome != o || (d.Err == nil) != (o == admission.Allowed) {
		t.Fatalf("got %s (%v), want %s", d.Outcome, d.Err, o)
	}
	return d
}

func sleep(d time.Duration) { time.Sleep(d) } //nolint:forbidigo // in a bubble

// enableAccess gives each name a token that equals the name. "ops" operates, and the others may
// lease from every budget.
func enableAccess(t *testing.T, cluster *clienttest.Coordinator, names ...string) *client.Client {
	t.Helper()
	var policy admin.Access
	for _, name := range append(names, "ops") {
		policy.Clients = append(policy.Clients, access.Client{Name: name, Operate: name == "ops",
			Tokens: []access.TokenHash{access.HashToken(name)}, Lease: []access.Scope{{Budget: "*"}}})
	}
	ops := cluster.Client(client.WithToken("ops"), client.TokenInPlainText())
	if _, err := ops.Admin().PutAccess(t.Context(), policy, false); err != nil {
		t.Fatal(err)
	}
	return ops
}

func TestClassify(t *testing.T) {
	for verdict, want := range map[client.Verdict]admission.Outcome{
		client.Allowed: admission.Allowed, client.FailedOpen: admission.Allowed,
		client.Shadowed: admission.Allowed, client.Denied: admission.Denied,
		client.TooLarge: admission.Denied, client.Pending: admission.Unavailable,
		client.Unavailable: admission.Unavailable, client.Closed: admission.Unavailable,
		client.UnknownBudget: admission.UnknownBudget, client.Invalid: admission.Invalid,
		client.TooManyKeys: admission.Overloaded, client.NotAllowed: admission.Forbidden,
	} {
		if got, known := admission.Classify(client.Decision{Verdict: verdict}.Err()); got != want ||
			!known {
			t.Errorf("%s: got %s, %t; want %s", verdict, got, known, want)
		}
	}
	timedOut := errors.Join(&client.DeniedError{}, context.DeadlineExceeded)
	if got, _ := admission.Classify(timedOut); got != admission.Denied {
		t.Errorf("a wait that timed out: got %s", got)
	}
	if got, known := admission.Classify(context.DeadlineExceeded); got != admission.Unavailable ||
		known {
		t.Errorf("a foreign error: got %s, %t", got, known)
	}
}

func TestConfigIsValidated(t *testing.T) {
	_, err := admission.New(admission.Config{})
	for _, field := range []string{
		"Client:", "MaxLimiters:", "MaxKeys:", "MaxHandles:", "MaxCallerHandles:", "MaxPolicyAge:",
	} {
		if err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s got %v", field, err)
		}
	}
}

func TestRequestsAreValidated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		two := perMinute("two", 5)
		two.Limits = append(two.Limits, budget.Limit{Metric: "tokens", Amount: 9, Per: time.Minute})
		two.Limits[0].Metric = "bytes" // so that it has no default metric
		cluster := newCluster(t, perMinute("api", 5), two, slots("db", 1))
		s, ctx := newService(t, admission.DefaultConfig(cluster.Client())), t.Context()
		for _, r := range []admission.Request{
			{Budget: "api", MaxWait: -1}, {Budget: "api", MaxWait: admission.MaxWait + 1},
			{Budget: "api", Count: -1}, {Budget: "api", Count: 1, Cost: client.Cost{"requests": 1}},
			{Budget: "api", Labels: map[string]string{"key": "x"}}, {Budget: "two"},
			{Budget: strings.Repeat("x", 129)},
		} {
			want(t, s.Wait(ctx, r), admission.Invalid)
			want(t, s.Reserve(ctx, r), admission.Invalid)
		}
		for _, r := range []admission.Request{
			{Budget: "api", TTL: -1}, {Budget: "api", TTL: admission.MaxDurableTTL + 1},
			{Budget: "api", Local: true, TTL: admission.MaxTTL + 1},
			{Budget: "api", Local: true, ID: "shadow"}, {Budget: "api", Hold: true},
			{Budget: "api", ID: "local:a"}, {Budget: "api", ID: strings.Repeat("x", 129)}, {Budget: "db"},
		} {
			want(t, s.Reserve(ctx, r), admission.Invalid)
		}
		want(t, s.Check(ctx, own("db")), admission.Invalid)
		want(t, s.Acquire(ctx, own("api")), admission.Invalid)
		slot := want(t, s.Acquire(ctx, own("db")), admission.Allowed)
		want(t, s.Settle(t.Context(), authz.Self(), slot.Handle, nil), admission.Invalid)
		reservation := want(t, s.Reserve(ctx, own("api")), admission.Allowed)
		want(t, s.Renew(ctx, authz.Self(), reservation.Handle), admission.Invalid)
	})
}

func TestConcurrentRequestsShareOneLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t).Client()
		s := newService(t, admission.DefaultConfig(c))
		var callers sync.WaitGroup
		for range 100 {
			callers.Go(func() {
				if d := s.Check(t.Context(), own("api")); d.Outcome != admission.UnknownBudget {
					t.Errorf("got %s (%v)", d.Outcome, d.Err)
				}
			})
		}
		callers.Wait()
		if n := c.Calls().Requests; n != 1 {
			t.Errorf("100 requests for an unknown budget caused %d requests to the cluster", n)
		}
		if _, err := c.Admin().PutBudget(t.Context(), perMinute("api", 5)); err != nil {
			t.Fatal(err)
		}
		sleep(time.Second)
		want(t, s.Check(t.Context(), own("api")), admission.Allowed)
	})
}

func TestLimiterCacheIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, perMinute("a", 3), perMinute("b", 9), perMinute("c", 9))
		config := admission.DefaultConfig(cluster.Client())
		config.MaxLimiters = 2
		s, ctx := newService(t, config), t.Context()
		for range 3 { // eviction neither loses credits nor resets usage
			for _, name := range []string{"a", "b", "c"} {
				want(t, s.Check(ctx, own(name)), admission.Allowed)
				sleep(time.Second)
			}
		}
		want(t, s.Check(ctx, own("a")), admission.Denied)
		b := want(t, s.Reserve(ctx, own("b")), admission.Allowed)
		c := want(t, s.Reserve(ctx, own("c")), admission.Allowed)
		sleep(time.Second)
		for i := range 20 {
			want(t, s.Check(ctx, own(fmt.Sprint("unknown-", i))), admission.UnknownBudget)
			synctest.Wait()
		}
		want(t, s.Check(ctx, own("a")), admission.Overloaded)
		want(t, s.Settle(t.Context(), authz.Self(), b.Handle, nil), admission.Allowed)
		sleep(time.Second)
		want(t, s.Check(ctx, own("a")), admission.Denied)
		want(t, s.Settle(t.Context(), authz.Self(), c.Handle, nil), admission.Allowed)
	})
}

func TestAccountKeepsItsLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := admission.DefaultConfig(newCluster(t, perMinute("a", 5), perMinute("b", 5)).Client())
		config.MaxLimiters = 1
		s := newService(t, config)
		account := s.Account(authz.Self(), "a", nil)
		r, err := account.TryReserve(t.Context(), client.Cost{"requests": 2})
		if err != nil {
			t.Fatal(err)
		}
		want(t, s.Check(t.Context(), own("b")), admission.Overloaded)
		if q := account.Quotas(); len(q) != 1 || q[0].Limit != 5 || q[0].Remaining != 3 {
			t.Errorf("got %+v, want 3 of 5 remaining", q)
		}
		if err := r.Settle(nil); err != nil {
			t.Error(err)
		}
	})
}

func TestAccountAuthorizesItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, admission.DefaultConfig(enableAccess(t, newCluster(t, perMinute("a", 5)))))
		account, cost := s.Account(authz.TokenCaller("x"), "a", nil), client.Cost{"requests": 1}
		if _, err := account.Reserve(t.Context(), cost); !errors.Is(err, authz.ErrUnauthenticated) {
			t.Errorf("Reserve: got %v", err)
		}
		_, err := account.Reservations().TryReserve(t.Context(), client.NewReservationID(), "a", cost)
		if status := account.Status(); err == nil || status.Limits != nil || account.Quotas() != nil {
			t.Errorf("an unknown caller got %v and %+v", err, status)
		}
	})
}

func TestLabelsNameTenantsOfASharedBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := perMinute("api", 100)
		b.Sharing = &budget.Sharing{By: "team"}
		s := newService(t, admission.DefaultConfig(newCluster(t, b).Client()))
		for _, team := range []string{"red", "blue", "red"} {
			r := own("api")
			r.Labels = map[string]string{"team": team}
			want(t, s.Check(t.Context(), r), admission.Allowed)
			want(t, s.Peek(t.Context(), r), admission.Allowed)
		}
	})
}

func TestHandlesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := admission.DefaultConfig(enableAccess(t, newCluster(t, perMinute("api", 5)), "a", "b"))
		config.MaxHandles, config.MaxCallerHandles = 3, 2
		s := newService(t, config)
		reserve := func(token string, o admission.Outcome) admission.Handle {
			t.Helper()
			return want(t, s.Reserve(t.Context(), admission.Request{Budget: "api", Local: true,
				TTL:    time.Second,
				Caller: authz.TokenCaller(token)}), o).Handle
		}
		first := reserve("a", admission.Allowed)
		reserve("a", admission.Allowed)
		reserve("a", admission.Overloaded)
		reserve("b", admission.Allowed)
		reserve("b", admission.Overloaded)
		want(t, s.Settle(t.Context(), authz.Self(), first, nil), admission.Allowed)
		reserve("a", admission.Allowed)
		sleep(2 * time.Second)
		reserve("a", admission.Allowed) // the fifth credit: the rejected requests were not charged
		for range 4 {
			reserve("a", admission.Denied) // which keeps no place in the table
		}
	})
}

func TestRenewReportsALostSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, slots("db", 1))
		s := newService(t, admission.DefaultConfig(cluster.Client()))
		h := want(t, s.Acquire(t.Context(), own("db")), admission.Allowed).Handle
		cluster.Stop()
		sleep(11 * time.Second)
		d := want(t, s.Renew(t.Context(), authz.Self(), h), admission.Invalid)
		if !errors.Is(d.Err, client.ErrSlotLost) {
			t.Errorf("got %v", d.Err)
		}
	})
}

// TestUnreadablePolicyFailsClosed: callers must not inherit the permissions of the service's client
// when access control is enabled while the service runs.
func TestUnreadablePolicyFailsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, perMinute("api", 100))
		c := cluster.Client(client.WithToken("agent"), client.TokenInPlainText())
		s, anonymous := newService(t, admission.DefaultConfig(c)), admission.Request{Budget: "api"}
		want(t, s.Check(t.Context(), anonymous), admission.Allowed)
		ops := enableAccess(t, cluster, "agent")
		sleep(authz.PolicyInterval + time.Second)
		want(t, s.Check(t.Context(), anonymous), admission.Forbidden)
		want(t, s.Check(t.Context(), own("api")), admission.Allowed)
		policy, err := ops.Admin().GetAccess(t.Context())
		if policy.Clients = policy.Clients[1:]; err == nil { // all but the service's own client
			_, err = ops.Admin().PutAccess(t.Context(), policy, false)
		}
		if err != nil {
			t.Fatal(err)
		}
		sleep(authz.PolicyInterval + time.Second)
		want(t, s.Check(t.Context(), anonymous), admission.Forbidden)
	})
}

// TestShortWaitInAnOutage: a wait that ends before the cluster has responded is no denial.
func TestShortWaitInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := perMinute("api", 5)
		b.Keyed = true
		cluster := newCluster(t, b)
		s, r := newService(t, admission.DefaultConfig(cluster.Client())), own("api")
		r.Labels, r.MaxWait = map[string]string{"key": "a"}, time.Millisecond
		want(t, s.Wait(t.Context(), r), admission.Allowed)
		cluster.Stop()
		r.Labels["key"] = "b"
		want(t, s.Wait(t.Context(), r), admission.Unavailable)
		want(t, s.Peek(t.Context(), r), admission.Unavailable)
	})
}

// A cost of zero waits like any other while the limiter does not know its budget.
func TestZeroCostWaitsForTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, perMinute("api", 5))
		c := cluster.Client()
		s, r := newService(t, admission.DefaultConfig(c)), own("api")
		cluster.Stop()
		l, err := c.Limiter(t.Context(), "api", client.InBackground())
		if err != nil {
			t.Fatal(err)
		}
		s.Attach(l)
		var restart sync.WaitGroup
		defer restart.Wait()
		restart.Go(func() {
			sleep(5 * time.Second)
			cluster.Start()
		})
		r.Cost, r.MaxWait = client.Cost{admission.OnlyMetric: 0}, time.Minute
		want(t, s.Wait(t.Context(), r), admission.Allowed)
	})
}

func TestShadowMode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := perMinute("api", 1)
		b.Mode = budget.ModeShadow
		s := newService(t, admission.DefaultConfig(newCluster(t, b).Client()))
		for _, shadowed := range []bool{false, true} {
			peeked := want(t, s.Peek(t.Context(), own("api")), admission.Allowed)
			checked := want(t, s.Check(t.Context(), own("api")), admission.Allowed)
			if peeked.Shadowed != shadowed || checked.Shadowed != shadowed {
				t.Errorf("got %+v and %+v, want shadowed: %t", peeked, checked, shadowed)
			}
		}
	})
}

// The agent's durable reservations bypass its limiter, and a peek is no request.
func TestShadowReportOfTheService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := perMinute("api", 1)
		b.Mode = budget.ModeShadow
		c := newCluster(t, b).Client()
		s := newService(t, admission.DefaultConfig(c))
		durable := own("api")
		durable.Local = false
		for range 3 {
			want(t, s.Reserve(t.Context(), durable), admission.Allowed)
			want(t, s.Peek(t.Context(), own("api")), admission.Allowed)
			want(t, s.Check(t.Context(), own("api")), admission.Allowed)
		}
		sleep(2 * time.Second)
		report, err := summary.Read(t.Context(), c.Admin(),
			summary.Query{Budget: "api", Progress: func() {}})
		if err != nil {
			t.Fatal(err)
		}
		if got := report.Budgets[0]; got.Requests != 6 || got.Denied != 5 || got.Limits[0].Denied != 5 ||
			got.Limits[0].Smallest.Amount != 6 {
			t.Errorf("got %+v, want 5 of 6 denied", got)
		}
	})
}

func TestClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, slots("db", 1))
		s, ctx := newService(t, admission.DefaultConfig(cluster.Client())), t.Context()
		h := want(t, s.Acquire(ctx, own("db")), admission.Allowed).Handle
		waited := make(chan admission.Decision, 1) // size 1: the test may have failed
		go func() { waited <- s.Acquire(ctx, admission.Request{Budget: "db", MaxWait: time.Minute}) }()
		sleep(time.Second)
		if n := s.Waiting(); n != 1 {
			t.Errorf("%d requests are waiting, want 1", n)
		}
		if err := s.Close(ctx); err != nil {
			t.Error(err)
		}
		want(t, <-waited, admission.Unavailable)
		want(t, s.Acquire(ctx, own("db")), admission.Unavailable)
		want(t, s.Release(t.Context(), authz.Self(), h), admission.Invalid)
		other := newService(t, admission.DefaultConfig(cluster.Client()))
		want(t, other.Acquire(ctx, own("db")), admission.Denied) // the holder may still be working
		sleep(11 * time.Second)
		want(t, other.Acquire(ctx, own("db")), admission.Allowed)
	})
}

// A shutdown cancels the waiters. They were reported as denied, so nobody retried them elsewhere.
func TestCanceledWaitIsUnavailable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, admission.DefaultConfig(newCluster(t, perMinute("api", 1)).Client()))
		want(t, s.Check(t.Context(), own("api")), admission.Allowed)
		local := own("api")
		local.MaxWait = time.Minute
		durable := local
		durable.Local = false
		for _, wait := range []func(context.Context) admission.Decision{
			func(ctx context.Context) admission.Decision { return s.Wait(ctx, local) },
			func(ctx context.Context) admission.Decision { return s.Reserve(ctx, local) },
			func(ctx context.Context) admission.Decision { return s.Reserve(ctx, durable) },
		} {
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(time.Second, cancel)
			want(t, wait(ctx), admission.Unavailable)
		}
	})
}

func TestCheckOfConcurrencyLimitNamesAcquire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, admission.DefaultConfig(newCluster(t, slots("jobs", 1)).Client()))
		d := want(t, s.Check(t.Context(), own("jobs")), admission.Invalid)
		if !strings.Contains(d.Err.Error(), "use acquire and release") {
			t.Errorf("got %v", d.Err)
		}
	})
}
