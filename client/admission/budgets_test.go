package admission_test

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/internal/accountkey"
)

func inline(amount budget.Credits, kind budget.Kind) admission.Request {
	return admission.Request{Budget: "login", Labels: map[string]string{"key": "ann"},
		Limit: &budget.Limit{Amount: amount, Kind: kind, Per: time.Minute}}
}

func TestInlineLimitsAreSharedAndCapped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, ctx := newCluster(t, perMinute("users/window-9-per-1m:inline-not", 9)), t.Context()
		var services []*admission.Service
		for range 2 {
			c := admission.DefaultConfig(cluster.Client())
			c.MaxInlineLimits, c.MaxInlineAmount = 4, 100
			services = append(services, newService(t, c))
		}
		for _, kind := range []budget.Kind{"", budget.KindSliding, budget.KindBucket} {
			for i := range 3 {
				want(t, services[i%2].Check(ctx, inline(3, kind)), admission.Allowed)
			}
			want(t, services[1].Check(ctx, inline(3, kind)), admission.Denied)
		}
		s := services[0]
		want(t, s.Check(ctx, inline(101, "")), admission.Invalid)
		want(t, s.Check(ctx, inline(1, "leaky")), admission.Invalid)
		want(t, s.Check(ctx, inline(4, budget.KindBucket)), admission.Allowed)
		sleep(2 * time.Second)
		want(t, s.Check(ctx, inline(5, budget.KindBucket)), admission.Overloaded)
		want(t, s.Check(ctx, inline(3, "")), admission.Denied) // a limit in use is not deleted

		sleep(5 * time.Minute)
		want(t, s.Check(ctx, inline(5, budget.KindBucket)), admission.Allowed)
		if all, err := cluster.Client().Admin().Budgets(ctx); err != nil || len(all) != 2 {
			t.Errorf("got %d budgets, %v; want the new limit and the operator's budget", len(all), err)
		}
		want(t, services[1].Check(ctx, inline(3, "")), admission.Allowed) // it saw the deletion
		want(t, s.Check(ctx, inline(0, "")), admission.Denied)
	})
}

func TestInlineLimitsNeedOnlyThePermissionToLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t)
		s, r := newService(t, admission.DefaultConfig(enableAccess(t, cluster, "app"))), inline(3, "")
		r.Caller = authz.Caller{}
		want(t, s.Check(t.Context(), r), admission.Forbidden)
		r.Caller = authz.TokenCaller("app")
		want(t, s.Check(t.Context(), r), admission.Allowed)
		want(t, s.Reset(t.Context(), r), admission.Forbidden)
	})
}

func TestDeclaredBudgetIsCreatedOnUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, ctx, b := newCluster(t), t.Context(), perMinute("api", 2)
		s, r := newService(t, admission.DefaultConfig(cluster.Client())), own("api")
		r.Declared = &b
		want(t, s.Check(ctx, r), admission.Allowed) // which creates the budget
		if err := s.Override(ctx, b, 3, time.Hour); err != nil {
			t.Fatal(err)
		}
		if d := want(t, s.Peek(ctx, r), admission.Allowed); d.Limit != 3 || d.Remaining != 2 {
			t.Errorf("got %d of %d, want 2 of 3", d.Remaining, d.Limit)
		}
		if err := cluster.Client().Admin().DeleteBudget(ctx, "api"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		want(t, s.Check(ctx, r), admission.Allowed)
		want(t, s.Check(ctx, r), admission.Denied) // the deletion has reset no count
	})
}

func TestTakeChargesWhatIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := perMinute("api", 10)
		b.Keyed = true
		cluster := newCluster(t, b)
		for key, steps := range map[string][][2]int64{
			"crossing": {{7, 7}, {5, 3}, {1, 0}}, "too large": {{2, 2}, {1 << 60, 8}, {11, 0}},
		} {
			for _, step := range steps { // each service sees the key for the first time
				d := newService(t, admission.DefaultConfig(cluster.Client())).Take(t.Context(),
					admission.Request{Budget: "api", Labels: map[string]string{"key": key}, Count: step[0]})
				if d.Granted != step[1] || (d.Outcome == admission.Allowed) != (step[1] > 0) {
					t.Errorf("%s: took %d of %d (%v), want %d", key, d.Granted, step[0], d.Err, step[1])
				}
			}
		}
	})
}

func TestReservationIDsArePerClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, ctx := newCluster(t, perMinute("api", 10)), t.Context()
		s := newService(t, admission.DefaultConfig(enableAccess(t, cluster, "a", "b")))
		a, b := authz.TokenCaller("a"), authz.TokenCaller("b")
		want(t, s.Reserve(ctx, admission.Request{Caller: a, Budget: "api", ID: "1", Count: 8}),
			admission.Allowed)
		want(t, s.Release(ctx, b, "1"), admission.Invalid)
		want(t, s.Release(ctx, authz.TokenCaller("c"), "1"), admission.Forbidden)
		want(t, s.Settle(ctx, a, "1", client.Cost{admission.OnlyMetric: 3}), admission.Allowed)
		d := want(t, s.Reserve(ctx, admission.Request{Caller: b, Budget: "api", ID: "1"}),
			admission.Allowed)
		if d.Remaining != 6 {
			t.Errorf("got %d remaining, want 6", d.Remaining)
		}
	})
}

// A service needs no operate permission, and learns nothing of the tokens that it has not seen.
func TestTokensAreLookedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, ctx := newCluster(t, perMinute("api", 100)), t.Context()
		enableAccess(t, cluster, "agent", "app")
		c := cluster.Client(client.WithToken("agent"), client.TokenInPlainText())
		if _, err := c.Admin().GetAccess(ctx); !errors.Is(err, client.ErrNotAllowed) {
			t.Errorf("reading the whole policy: got %v", err)
		}
		rights, err := c.Admin().LookupTokens(ctx, []access.TokenHash{access.HashToken("app")})
		if _, known := rights.Of(authz.TokenCaller("ops").Caller); err != nil || known {
			t.Errorf("got %v, and knows another token: %t", err, known)
		}
		s := newService(t, admission.DefaultConfig(c))
		var callers sync.WaitGroup
		for i := range 3000 {
			callers.Go(func() {
				d := s.Check(ctx, admission.Request{Budget: "api",
					Caller: authz.TokenCaller(strconv.Itoa(i))})
				if d.Outcome != admission.Forbidden && d.Outcome != admission.Overloaded {
					t.Errorf("an unknown token: got %s (%v)", d.Outcome, d.Err)
				}
			})
		}
		callers.Wait()
		want(t, s.Check(ctx, admission.Request{Budget: "api", Caller: authz.TokenCaller("app")}),
			admission.Allowed)
	})
}

func TestRequireToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := admission.DefaultConfig(newCluster(t, perMinute("api", 100)).Client())
		c.RequireToken = true
		s := newService(t, c)
		for _, token := range []string{"", "any"} {
			r := admission.Request{Budget: "api", Caller: authz.TokenCaller(token)}
			want(t, s.Check(t.Context(), r), admission.Forbidden)
		}
	})
}

// More keys hold leases than fit in memory, and still none is rejected.
func TestFullKeyTableRejectsNoKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := perMinute("api", 1_000_000)
		b.Keyed = true
		c := admission.DefaultConfig(newCluster(t, b).Client())
		c.MaxKeys = 8
		s := newService(t, c)
		for i := range 40 {
			for range 10 {
				want(t, s.Check(t.Context(), admission.Request{Budget: "api",
					Labels: map[string]string{"key": strconv.Itoa(i)}}), admission.Allowed)
				sleep(time.Millisecond)
			}
		}
	})
}

func FuzzNamesAreValid(f *testing.F) {
	for _, text := range []string{"", "a", "%a", "a b", "a_b", "\x00\xff", strings.Repeat("ü", 200)} {
		f.Add(text, "a_b")
	}
	f.Fuzz(func(t *testing.T, a, b string) {
		name := admission.BudgetName("x/", a)
		err := errors.Join(budget.ValidateKey(true, accountkey.Escape(a)),
			perMinute(name, 1).Validate())
		if a != b && (accountkey.Escape(a) == accountkey.Escape(b) ||
			name == admission.BudgetName("x/", b)) {
			err = fmt.Errorf("it collides with %q", b)
		}
		if err != nil {
			t.Errorf("%q: %v", a, err)
		}
	})
}
