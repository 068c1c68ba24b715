package admission_test

import (
	"context"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/clienttest"
)

func firstHit(amount budget.Credits, key string) admission.Request {
	return admission.Request{Budget: "web", Labels: map[string]string{admission.KeyLabel: key},
		Limit: &budget.Limit{Amount: amount, Per: time.Minute}, FirstHit: true, CountDenied: true}
}

func withTwoAgents(
	t *testing.T, test func(*testing.T, *clienttest.Coordinator, [2]*admission.Service),
) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t)
		test(t, cluster, [2]*admission.Service{newService(t, admission.DefaultConfig(cluster.Client())),
			newService(t, admission.DefaultConfig(cluster.Client()))})
	})
}

func TestFirstHitMatchesACounterWithATTL(t *testing.T) {
	withTwoAgents(t, func(t *testing.T, _ *clienttest.Coordinator, agents [2]*admission.Service) {
		const amount, slack = 10, 5 * time.Millisecond
		random, key := rand.New(rand.NewPCG(1, 2)), strings.Repeat("k", budget.MaxKeyLen)
		var count budget.Credits
		var end time.Time
		for step := range 300 {
			//nolint:forbidigo // virtual time
			time.Sleep(time.Duration(200+random.IntN(1<<random.IntN(17))) * time.Millisecond)
			if late := time.Since(end); late > -slack {
				time.Sleep(slack - late) //nolint:forbidigo // virtual time
				count = 0
			}
			s, r := agents[random.IntN(2)], firstHit(amount, key)
			if random.IntN(20) == 0 {
				want(t, s.Reset(t.Context(), r), admission.Allowed)
				count = 0
				continue
			}
			if d := s.Peek(t.Context(), r); d.Remaining != max(0, amount-count) {
				t.Fatalf("step %d: peek got %+v, want a count of %d", step, d, count)
			}
			if count == 0 {
				end = time.Now().Add(time.Minute)
			}
			r.Count = 1 + random.Int64N(1<<random.IntN(5))
			count += budget.Credits(r.Count)
			d := s.Check(t.Context(), r)
			if late := d.Reset - time.Until(end); (d.Outcome == admission.Allowed) != (count <= amount) ||
				late < 0 || late > slack {
				t.Fatalf("step %d: got %+v, want a count of %d for %s", step, d, count, time.Until(end))
			}
		}
	})
}

func TestRacingFirstHitsShareOneWindow(t *testing.T) {
	withTwoAgents(t, func(t *testing.T, _ *clienttest.Coordinator, agents [2]*admission.Service) {
		for window := range 8 {
			var allowed atomic.Int64
			var calls sync.WaitGroup
			for i := range 40 {
				calls.Go(func() {
					if agents[i%2].Check(t.Context(), firstHit(7, "ann")).Outcome == admission.Allowed {
						allowed.Add(1)
					}
				})
			}
			if calls.Wait(); allowed.Load() != 7 {
				t.Fatalf("window %d admitted %d, want 7", window, allowed.Load())
			}
			d := wantQuota(t, agents[0].Check(t.Context(), firstHit(7, "ann")), admission.Denied, 0, 7)
			time.Sleep(d.RetryAfter) //nolint:forbidigo // virtual time
		}
	})
}

func TestFirstHitKeepsTheCountsAndSettingsOfTheOrdinaryWindow(t *testing.T) {
	withTwoAgents(t, func(t *testing.T, c *clienttest.Coordinator, agents [2]*admission.Service) {
		s, ctx, r := agents[0], t.Context(), firstHit(5, "ann")
		old := r
		old.FirstHit, old.Count = false, 2
		name := wantQuota(t, agents[1].Check(ctx, old), admission.Allowed, 3, 5).Budget
		if d := wantQuota(t, s.Check(ctx, r), admission.Allowed, 2, 5); d.Budget != name {
			t.Errorf("got budget %q, want %q", d.Budget, name)
		}
		override := func(amount budget.Credits) {
			setting := admin.LimitSetting{Metric: admission.InlineMetric, Key: "ann", Amount: amount}
			if _, err := c.Client().Admin().SetLimit(ctx, name, setting); err != nil {
				t.Fatal(err)
			}
		}
		override(4)
		wantQuota(t, s.Check(ctx, r), admission.Allowed, 0, 4)
		want(t, s.Reset(ctx, r), admission.Allowed)
		wantQuota(t, s.Check(ctx, r), admission.Allowed, 3, 4)
		override(0)
		wantQuota(t, s.Check(ctx, r), admission.Denied, 0, 0)
	})
}

func TestFirstHitValidation(t *testing.T) {
	withTwoAgents(t, func(t *testing.T, _ *clienttest.Coordinator, agents [2]*admission.Service) {
		s, ctx, r := agents[0], t.Context(), firstHit(1, "ann")
		d, _ := s.CheckAll(ctx, []admission.Request{r, r})
		want(t, d, admission.Invalid)
		want(t, s.Wait(ctx, r), admission.Invalid)
		want(t, s.Check(ctx, firstHit(1, "")), admission.Invalid)
		want(t, s.Check(ctx, firstHit(0, "ann")), admission.Denied)
		for _, r.Limit.Per = range []time.Duration{budget.MinPer, 24 * time.Hour, budget.MaxPer} {
			want(t, s.Check(ctx, r), admission.Allowed)
			want(t, s.Check(ctx, r), admission.Denied)
		}
		r.Limit.Per = 0
		want(t, s.Check(ctx, r), admission.Invalid)
		want(t, s.Reset(ctx, r), admission.Invalid)
	})
}

func TestResetAllResetsOneName(t *testing.T) {
	withTwoAgents(t, func(t *testing.T, _ *clienttest.Coordinator, agents [2]*admission.Service) {
		const keys = admission.MaxResets + 1
		s, ctx, nested, hourly := agents[0], t.Context(), firstHit(1, "0"), firstHit(1, "0")
		nested.Budget, hourly.Limit.Per = "web/admin", time.Hour
		hitAll := func(others admission.Outcome) {
			for i := range keys {
				want(t, s.Check(ctx, firstHit(1, strconv.Itoa(i))), admission.Allowed)
			}
			want(t, s.Check(ctx, nested), others)
			want(t, s.Check(ctx, hourly), others)
		}
		hitAll(admission.Allowed)
		first, _ := s.ResetAll(ctx, firstHit(1, ""))
		second, d := s.ResetAll(ctx, firstHit(1, ""))
		if want(t, d, admission.Allowed); !first.More || second.More || first.Keys+second.Keys != keys {
			t.Errorf("got %+v and %+v, want %d keys in two calls", first, second, keys)
		}
		hitAll(admission.Denied)
	})
}

func TestFirstHitRepeatsADenialInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t)
		s, ctx := serviceOf(t, admission.DefaultConfig(cluster.Client())), t.Context()
		want(t, s.Check(ctx, firstHit(1, "ann")), admission.Allowed)
		want(t, s.Check(ctx, firstHit(1, "ann")), admission.Denied)
		cluster.Stop()
		want(t, s.Check(ctx, firstHit(1, "bob")), admission.Unavailable)
		time.Sleep(30 * time.Second) //nolint:forbidigo // virtual time
		want(t, s.Check(ctx, firstHit(1, "ann")), admission.Denied)
		time.Sleep(31 * time.Second) //nolint:forbidigo // virtual time
		want(t, s.Check(ctx, firstHit(1, "ann")), admission.Unavailable)
	})
}

func TestFirstHitBoundsABusyKey(t *testing.T) {
	withTwoAgents(t, func(t *testing.T, _ *clienttest.Coordinator, agents [2]*admission.Service) {
		r := firstHit(1000, "ann")
		r.Limit.Per = 2 * time.Second
		for window := range 8 {
			allowed := 0
			for i := range 1100 {
				if agents[i%2].Check(t.Context(), r).Outcome == admission.Allowed {
					allowed++
				}
				time.Sleep(time.Millisecond) //nolint:forbidigo // virtual time
			}
			if allowed != 1000 {
				t.Errorf("window %d admitted %d, want 1000", window, allowed)
			}
			time.Sleep(920 * time.Millisecond) //nolint:forbidigo // virtual time
		}
	})
}

// hookedStream calls a function before it returns each message from the cluster.
type hookedStream struct {
	grpc.ClientStream
	hook func()
}

func (s hookedStream) RecvMsg(m any) error {
	defer s.hook()
	return s.ClientStream.RecvMsg(m)
}

func TestAFirstHitRequestCostsOneDecision(t *testing.T) {
	withTwoAgents(t, func(t *testing.T, c *clienttest.Coordinator, _ [2]*admission.Service) {
		var reads, decisions atomic.Int64
		s := newService(t, admission.DefaultConfig(c.Client(onResponse(func(isRead bool) {
			map[bool]*atomic.Int64{true: &reads, false: &decisions}[isRead].Add(1)
		}))))
		want(t, s.Check(t.Context(), firstHit(3, "first")), admission.Allowed)
		synctest.Wait()
		reads.Store(0)
		decisions.Store(0)
		for i := range 30 {
			wantQuota(t, s.Check(t.Context(), firstHit(3, strconv.Itoa(i/3))), admission.Allowed,
				budget.Credits(2-i%3), 3)
		}
		if reads.Load() != 0 || decisions.Load() != 30 {
			t.Errorf("30 requests took %d reads and %d decisions", reads.Load(), decisions.Load())
		}
		if all, err := c.Client().Admin().Budgets(t.Context()); err != nil || len(all) != 1 {
			t.Errorf("got %d budgets and %v, want one", len(all), err)
		}
	})
}

// An operator's edit once gave all keys common boundaries.
func TestAnOperatorsEditKeepsTheFirstHitWindow(t *testing.T) {
	for name, edit := range map[string]func(*budget.Budget){
		"outage policy": func(b *budget.Budget) { b.Degraded = budget.DegradedOpen },
		"shadow mode":   func(b *budget.Budget) { b.Mode = budget.ModeShadow },
		"no first_hit":  func(b *budget.Budget) { b.Limits[0].FirstHit = false },
		"parent":        func(b *budget.Budget) { b.Parent = "site" },
	} {
		withTwoAgents(t, func(t *testing.T, c *clienttest.Coordinator, agents [2]*admission.Service) {
			s, ctx, operator := agents[0], t.Context(), c.Client().Admin()
			c.Put(budget.Budget{Name: "site",
				Limits: []budget.Limit{{Metric: admission.InlineMetric, Amount: 1000, Per: time.Hour}}})
			sleep(40 * time.Second)
			base := wantQuota(t, s.Check(ctx, firstHit(2, "ann")), admission.Allowed, 1, 2).Budget
			if _, err := operator.PatchBudget(ctx, base, func(b *budget.Budget) error {
				edit(b)
				return nil
			}); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			sleep(time.Second)
			want(t, s.Check(ctx, firstHit(2, "ann")), admission.Allowed)
			for _, step := range []time.Duration{0, 58 * time.Second} {
				sleep(step)
				if d := s.Check(ctx, firstHit(2, "ann")); d.Outcome != admission.Denied && !d.Shadowed {
					t.Errorf("%s: got %+v, want a denial", name, d)
				}
			}
			sleep(1100 * time.Millisecond)
			if d := s.Check(ctx, firstHit(2, "ann")); d.Outcome != admission.Allowed || d.Shadowed {
				t.Errorf("%s: got %+v in the next window", name, d)
			}
		})
	}
}

func TestAPlanLowersAFirstHitLimit(t *testing.T) {
	withTwoAgents(t, func(t *testing.T, c *clienttest.Coordinator, agents [2]*admission.Service) {
		s, ctx, operator := agents[0], t.Context(), c.Client().Admin()
		base := wantQuota(t, s.Check(ctx, firstHit(5, "ann")), admission.Allowed, 4, 5).Budget
		_, err := operator.PatchBudget(ctx, base, func(b *budget.Budget) error {
			b.Plans = []budget.Plan{{Name: "free",
				Limits: []budget.LimitAmount{{Metric: admission.InlineMetric, Amount: 3}}}}
			return nil
		})
		if err == nil {
			_, err = operator.SetKeys(ctx, base, []budget.KeySettings{{Key: "ann", Plan: "free"}},
				admin.SetKeysOptions{})
		}
		if err != nil {
			t.Fatal(err)
		}
		sleep(time.Second)
		wantQuota(t, s.Check(ctx, firstHit(5, "ann")), admission.Allowed, 1, 3)
		wantQuota(t, s.Check(ctx, firstHit(5, "bob")), admission.Allowed, 4, 5)
	})
}

// A refund leaves the window open, as a decrement leaves the TTL of a counter.
func TestARefundedFirstHitKeepsItsWindow(t *testing.T) {
	for _, durable := range []bool{false, true} {
		withTwoAgents(t, func(t *testing.T, _ *clienttest.Coordinator, agents [2]*admission.Service) {
			s, ctx, r := agents[0], t.Context(), firstHit(1, "ann")
			r.Local = !durable
			held := s.Reserve(ctx, r)
			want(t, held, admission.Allowed)
			nothing := client.Cost{admission.InlineMetric: 0}
			want(t, s.Settle(ctx, r.Caller, held.Handle, nothing), admission.Allowed)
			sleep(45 * time.Second)
			d := wantQuota(t, s.Check(ctx, firstHit(1, "ann")), admission.Allowed, 0, 1)
			if (d.Reset - 15*time.Second).Abs() > time.Second {
				t.Errorf("durable %t: the window ends in %s, want 15s", durable, d.Reset)
			}
		})
	}
}

// A request whose budget could not be checked might be decided in a common window.
func TestAFailedCheckOfTheBudgetRejectsAFirstHit(t *testing.T) {
	withTwoAgents(t, func(t *testing.T, c *clienttest.Coordinator, agents [2]*admission.Service) {
		common, ctx := firstHit(1, "ann"), t.Context()
		common.FirstHit = false
		want(t, agents[0].Check(ctx, common), admission.Allowed)
		var fails atomic.Bool
		fails.Store(true)
		s := newService(t, admission.DefaultConfig(c.Client(client.WithDialOptions(
			grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, in, out any,
				cc *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption,
			) error {
				if strings.HasSuffix(method, "/GetBudget") && fails.Load() {
					<-ctx.Done()
					return status.FromContextError(ctx.Err()).Err()
				}
				return invoke(ctx, method, in, out, cc, o...)
			})))))
		if d := s.Check(ctx, firstHit(1, "bob")); d.Outcome == admission.Allowed {
			t.Errorf("got %+v, want a rejection", d)
		}
		fails.Store(false)
		sleep(5 * time.Second)
		d := want(t, s.Check(ctx, firstHit(1, "bob")), admission.Allowed)
		if d.Reset < time.Minute {
			t.Errorf("the window ends in %s, want a minute", d.Reset)
		}
	})
}

// onResponse calls hook for each response to a decision or to a read of an account.
func onResponse(hook func(isRead bool)) client.Option {
	return client.WithDialOptions(grpc.WithChainUnaryInterceptor(func(ctx context.Context,
		method string, in, out any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption,
	) error {
		if strings.HasSuffix(method, "/GetBudget") {
			defer hook(true)
		}
		return invoke(ctx, method, in, out, cc, o...)
	}), grpc.WithChainStreamInterceptor(func(ctx context.Context, desc *grpc.StreamDesc,
		cc *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		stream, err := open(ctx, desc, cc, method, o...)
		if err == nil && strings.HasSuffix(method, "/Exchange") {
			stream = hookedStream{stream, func() { hook(false) }}
		}
		return stream, err
	}))
}

func TestResetAllNeedsThePermissionToChangeTheWholeName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, ctx, r := newCluster(t), t.Context(), firstHit(1, "ann")
		web := []access.Scope{{Budget: "web/*"}}
		clients := []access.Client{{Name: "ops", Operate: true}, {Name: "app", Lease: web, Change: web},
			{Name: "user", Lease: web, Read: web},
			{Name: "other-name", Change: []access.Scope{{Budget: "web/admin/*"}}},
			{Name: "one-key", Change: []access.Scope{{Budget: "web/*", Labels: r.Labels}}}}
		for i, c := range clients {
			clients[i].Tokens = []access.TokenHash{access.HashToken(c.Name)}
		}
		ops := cluster.Client(client.WithToken("ops"), client.TokenInPlainText())
		if _, err := ops.Admin().PutAccess(ctx, admin.Access{Clients: clients}, false); err != nil {
			t.Fatal(err)
		}
		s := newService(t, admission.DefaultConfig(
			cluster.Client(client.WithToken("app"), client.TokenInPlainText())))
		resetAs := func(name string) admission.Decision {
			_, d := s.ResetAll(ctx, admission.Request{Caller: authz.TokenCaller(name), Budget: "web"})
			return d
		}
		r.Caller = authz.TokenCaller("app")
		want(t, s.Check(ctx, r), admission.Allowed)
		for _, c := range clients[2:] {
			d := want(t, resetAs(c.Name), admission.Forbidden)
			if !strings.Contains(d.Err.Error(), `"web/*"`) {
				t.Errorf("got %v, want the name that the permission must cover", d.Err)
			}
			want(t, s.Check(ctx, r), admission.Denied)
		}
		want(t, resetAs("app"), admission.Allowed)
		want(t, s.Check(ctx, r), admission.Allowed)
	})
}
