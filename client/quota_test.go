package client

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
)

func TestQuotaIsExactThroughOneProcess(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		t.Run(string(kind), func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				const amount = 300
				f.Put("api", budget.Limit{Metric: "requests", Kind: kind, Amount: amount, Per: time.Hour})
				l := open(t, c, "api")
				for i := range budget.Credits(amount + 1) {
					d := decide(t, l, 1)
					got := d.Quota()
					want := Quota{Limit: amount, Remaining: max(0, amount-i-1), Reset: got.Reset,
						Next: got.Next, Budget: "api", Metric: "requests", Kind: kind, Per: time.Hour}
					if got != want || d.Allowed() != (i < amount) {
						t.Fatalf("request %d: got %v, %+v, want %+v", i, d.Verdict, got, want)
					}
					refill := time.Duration(amount-got.Remaining) * time.Hour / amount
					if kind == budget.KindBucket && (got.Reset < refill || got.Reset > refill+refill/100) {
						t.Fatalf("request %d: reset in %v, want about %v", i, got.Reset, refill)
					}
					if got.Reset <= 0 || got.Reset < d.RetryAfter || got.Reset > 2*time.Hour+time.Minute {
						t.Fatalf("request %d: reset in %v, retry after %v", i, got.Reset, d.RetryAfter)
					}
				}
			})
		})
	}
}

// The fast path and the locked path count the same credits.
func TestQuotaOfAllowCountsDown(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 1000))
		pass(10 * time.Second)
		l := stocked(t, f, c)
		for i := range budget.Credits(100) {
			d := l.Allow()
			if i%2 == 0 {
				l.Status() // ends the fast path now and then
			}
			if q := d.Quota(); q.Remaining != 999-stockingCost-i || q.Reset != 50*time.Second ||
				d.Amount != 1000 || d.Metric != "requests" || d.Per != time.Minute {
				t.Fatalf("request %d: got %v, %+v by %+v", i, d.Verdict, q, d.Decider)
			}
		}
	})
}

func TestQuotaNamesTheTightestLimit(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("org", perMinute("tokens", 1000))
		f.PutBudget(budget.Budget{Name: "app", Parent: "org",
			Limits: []budget.Limit{perMinute("requests", 10)}})
		f.Grant = func(need, _ budget.Credits) budget.Credits { return need } // no refill is in flight
		l := open(t, c, "app")
		for _, step := range []struct {
			tokens    int64
			verdict   Verdict
			budget    string
			remaining budget.Credits
		}{
			{10, Allowed, "app", 9}, {890, Allowed, "org", 100}, {101, Denied, "org", 100},
			{1001, TooLarge, "org", 100},
		} {
			r, d, err := l.DecideReserve(t.Context(), Cost{"requests": 1, "tokens": step.tokens})
			q := d.Quota()
			if err != nil || d.Verdict != step.verdict || q.Budget != step.budget ||
				q.Remaining != step.remaining {
				t.Errorf("%d tokens: got %v, %+v, %v", step.tokens, d.Verdict, q, err)
			}
			if (r != nil) != d.Allowed() || r != nil && r.Quota() != q {
				t.Errorf("%d tokens: got the reservation %+v with %v", step.tokens, r, d.Verdict)
			}
		}
		calls := len(f.Calls())
		all, status := l.Quotas(), l.Status()
		if len(all) != 2 || all[0].Remaining != 8 || all[1] != l.Quota() ||
			status.Limits[0].Remaining != 8 || status.Limits[1].Reset.Round(time.Second) != time.Minute {
			t.Errorf("got %+v, %+v and %+v", l.Quota(), all, status.Limits)
		}
		if len(f.Calls()) != calls {
			t.Error("reading the quota sent a request")
		}
	})
}

func TestQuotaOfABlockedLimitIsZero(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		limit := perMinute("requests", 10)
		limit.Blocked = true
		f.Put("api", limit)
		q := decide(t, open(t, c, "api"), 1).Quota()
		if !q.Known() || q.Limit != 0 || q.Remaining != 0 {
			t.Errorf("got %+v", q)
		}
	})
}

func TestQuotaIsUnknownWithoutALimit(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("api", perMinute("requests", 10))
		f.PutBudget(budget.Budget{Name: "free", Rules: budget.Rules{Unlimited: []string{"requests"}}})
		l, free := open(t, c, "api"), open(t, c, "free")
		for name, q := range map[string]Quota{
			"zero Decision": Decision{}.Quota(), "zero Limiter": new(Limiter).Quota(),
			"zero Slot": new(Slot).Quota(), "zero Reservation": new(Reservation).Quota(),
			"invalid": l.AllowN(-1).Quota(), "pending": l.AllowN(10).Quota(),
			"unlimited": free.Allow().Quota(), "unlimited Limiter": free.Quota(),
		} {
			if q.Known() || q != (Quota{}) {
				t.Errorf("%s: got %+v", name, q)
			}
		}
	})
}

func TestQuotaOfZeroCostIsKnownForNewKey(t *testing.T) {
	for _, keyed := range []bool{false, true} {
		withAdmitter(t, keyed, false, func(t *testing.T, a admitter) {
			for i, jobs := range []int64{0, 1, 0} {
				res, err := a.Admit(t.Context(), Request{Cost: Cost{"jobs": jobs}})
				if err != nil || res.Verdict != Allowed || !res.Quota().Known() {
					t.Errorf("keyed %t, request %d: got %v, %+v, %v; want Allowed and a quota",
						keyed, i, res.Verdict, res.Quota(), err)
				}
			}
		})
	}
}

// quotaPaths runs a test for leased decisions and for direct ones.
func quotaPaths(t *testing.T, limits []budget.Limit, test func(*testing.T, func() Decision)) {
	for name, keyed := range map[string]bool{"leased": false, "direct": true} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.PutBudget(budget.Budget{Name: "api", Keyed: keyed, Limits: limits})
				if !keyed {
					l := open(t, c, "api")
					test(t, func() Decision { return decide(t, l, 1) })
					return
				}
				k, err := c.Keyed(t.Context(), "api")
				if err != nil {
					t.Fatal(err)
				}
				test(t, func() Decision {
					d, _ := k.For("ann").Decide(t.Context(), 1)
					return d
				})
			})
		})
	}
}

// The daily limit has the smaller fraction left, but the other one denies first.
func TestQuotaNamesTheLimitThatDeniesNext(t *testing.T) {
	limits := []budget.Limit{perMinute("requests", 4),
		{Metric: "requests", Amount: 30, Per: 24 * time.Hour}}
	quotaPaths(t, limits, func(t *testing.T, decide func() Decision) {
		for i := range budget.Credits(30) {
			want := min(3-i%4, 29-i)
			if d := decide(); !d.Allowed() || d.Quota().Remaining != want {
				t.Fatalf("request %d: got %v, %+v, want %d remaining", i, d.Verdict, d.Quota(), want)
			}
			if i%4 == 3 {
				pass(time.Minute + time.Second)
			}
		}
	})
}

func TestQuotaSaysWhenThereIsMore(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindSliding, budget.KindBucket} {
		limit := budget.Limit{Metric: "requests", Kind: kind, Amount: 3, Per: time.Hour}
		quotaPaths(t, []budget.Limit{limit}, func(t *testing.T, decide func() Decision) {
			last := decide().Quota()
			for pass(40 * time.Minute); last.Remaining > 0; {
				last = decide().Quota()
			}
			if last.Next < 19*time.Minute || last.Next > 25*time.Minute || last.Reset < time.Hour {
				t.Fatalf("%s: got %+v, want one more in 20 minutes, and all in an hour", kind, last)
			}
			pass(last.Next)
			if d := decide(); !d.Allowed() {
				t.Errorf("%s: got %v after %s", kind, d.Err(), last.Next)
			}
		})
	}
}

// A limiter added its own freed credits again, although the cluster's response had included them.
func TestSharedSlidingWindowReportsNoMoreThanIsLeft(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("api", budget.Limit{Metric: "m", Kind: budget.KindSliding, Amount: 1000, Per: time.Minute})
		limiters := []*Limiter{open(t, c, "api"), open(t, c, "api")}
		const perMinute, unreported = 750, 60
		for i := range 4 * perMinute {
			d, err := limiters[i%2].Decide(t.Context(), 1)
			left := budget.Credits(1000 - min(i+1, perMinute))
			if err != nil || !d.Allowed() || d.Quota().Remaining > left+unreported {
				t.Fatalf("request %d: got %s with %+v, %v; want about %d left",
					i, d.Verdict, d.Quota(), err, left)
			}
			pass(time.Minute / perMinute)
		}
	})
}

func TestKeysBucketCountsThePartOfACreditThatIsRefilled(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.PutKeyed("api",
			budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: 10, Per: 10 * time.Second})
		keyed, err := c.Keyed(t.Context(), "api")
		if err != nil {
			t.Fatal(err)
		}
		var q Quota
		for range 2 {
			d, _ := keyed.For("ann").Decide(t.Context(), 1)
			q = d.Quota()
			pass(700 * time.Millisecond)
		}
		const unit = 100 * time.Millisecond
		if q.Remaining != 8 || q.Reset.Round(unit) != 13*unit || q.Next.Round(unit) != 3*unit {
			t.Errorf("got %+v, want 8 credits, the next in 0.3 s, and all in 1.3 s", q)
		}
	})
}
