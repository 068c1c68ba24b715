package lease

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testseed"
)

// denied makes the holder ask for cost and be denied.
func (r *rig) denied(d Denial, cost ...int64) {
	r.Helper()
	c := make(Cost, len(cost))
	for i, n := range cost {
		c[i] = budget.Credits(n)
	}
	if v := r.h.Offer(r.now, c, Head); v != Pending {
		r.Fatalf("Offer(%v, Head) = %v, want pending", c, v)
	}
	r.asks()
	r.answers(0, Answer{Outcome: Denied, Denial: &d})
}

func TestDenialIsCached(t *testing.T) {
	r := newRig(t, perMinute(100)...)
	r.denied(Denial{Left: 30, RetryAfter: 10 * time.Second}, 40)
	r.h.SetBacklog(nil)
	if got := r.asks(); len(got.Asks) > 0 || got.Wait != 0 {
		t.Errorf("got %+v, want a request that leaves the leader's queue", got)
	}
	r.answers(0, Answer{Outcome: Granted})
	r.admits(Refused, 40)
	r.admits(Refused, 31)
	r.asksNothing()
	if d := r.h.Denial(r.now); d.Limit != 0 || d.RetryAfter != 10*time.Second || d.Left != 30 {
		t.Errorf("Denial() = %+v, want 0, 10s, 30 left", d)
	}
	if s := r.h.Status(r.now).Limits[0]; s.RetryAfter != 10*time.Second {
		t.Errorf("got %+v, want a denial for 10s", s)
	}
	if d, ok := r.h.WakeAfter(r.now); !ok || d > 10*time.Second {
		t.Errorf("wakes after %v, %v, want by the end of the denial", d, ok)
	}
	r.tick(10*time.Second - 1)
	r.admits(Refused, 40)
	r.asksNothing()
	r.tick(1)
	r.admits(Pending, 40)
	if got := r.asks().Asks[0].Need; got != 40 {
		t.Errorf("asked for %d, want the head's 40", got)
	}
}

// The monotonic clock stops in a suspend, so a denial once outlasted the end of its window.
func TestSuspendDropsCachedDenial(t *testing.T) {
	r := newRig(t, perMinute(100)...)
	r.denied(Denial{RetryAfter: 10 * time.Second}, 40)
	r.now.Wall -= int64(time.Hour)
	r.admits(Refused, 40)
	r.now.Wall += int64(minSuspend)
	r.admits(Refused, 40)
	r.now.Wall += int64(time.Minute)
	r.admits(Pending, 40)
}

func TestDenialCoversOnlyWhatExceedsTheRest(t *testing.T) {
	r := newRig(t, perMinute(100)...)
	r.denied(Denial{Left: 30, RetryAfter: 10 * time.Second}, 40)
	r.h.SetBacklog(nil)
	r.admits(Pending, 30)
	r.asks()
	r.answers(0, r.grants(time.Minute, 30))
	r.admits(Admitted, 30)
	r.admits(Refused, 1)
	r.asksNothing()
}

func TestDenialOfOneLimitLeavesTheOthers(t *testing.T) {
	r := newRig(t, perMinute(100, 100)...)
	r.denied(Denial{Limit: 1, RetryAfter: 10 * time.Second}, 5, 5)
	r.h.SetBacklog(nil)
	r.admits(Refused, 1, 1)
	r.admits(Pending, 1, 0)
	if got := r.asks().Asks; len(got) != 1 || got[0].Limit != 0 {
		t.Errorf("asked %+v, want limit 0 alone", got)
	}
}

// While one limit refuses, nothing is fetched of the others that callers would need with it.
func TestDenialHoldsThePrefetch(t *testing.T) {
	r := newRig(t, perMinute(100, 100)...)
	r.holds(time.Minute, 5, 5)
	r.admits(Admitted, 5, 1)
	r.admits(Pending, 1, 4)
	r.asks()
	r.answers(0, Answer{Outcome: Denied, Denial: &Denial{RetryAfter: 10 * time.Second}})
	r.admits(Refused, 1, 4)
	r.admits(Admitted, 0, 4)
	r.asksNothing()
	r.admits(Pending, 0, 4) // this one needs it alone
	if got := r.asks().Asks; len(got) != 1 || got[0].Limit != 1 {
		t.Errorf("asked %+v, want limit 1", got)
	}
}

// A denial need not make sense to be survived.
func TestDenialBounds(t *testing.T) {
	for _, c := range []struct {
		name string
		d    Denial
		left int64
		wait time.Duration
	}{
		{"more left than was needed", Denial{Left: 1000, RetryAfter: time.Second}, 39, time.Second},
		{"less than nothing left", Denial{Left: -1, RetryAfter: time.Second}, 0, time.Second},
		{"retry at once", Denial{}, 0, minWake},
		{"retry in the past", Denial{RetryAfter: math.MinInt64}, 0, minWake},
		{"retry never", Denial{RetryAfter: math.MaxInt64}, 0, 400 * 24 * time.Hour},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t, perMinute(100)...)
			r.denied(c.d, 40)
			left, wait := r.h.Denial(r.now).Left, r.h.Status(r.now).Limits[0].RetryAfter
			if int64(left) != c.left || wait != c.wait {
				t.Errorf("got %d left, retry after %v, want %d and %v", left, wait, c.left, c.wait)
			}
			r.admits(Refused, 40)
			r.asksNothing()
		})
	}
	r := newRig(t, perMinute(100)...)
	r.now.Mono = math.MaxInt64 - 5
	r.denied(Denial{RetryAfter: math.MaxInt64}, 40)
	r.admits(Refused, 40)
	if d := r.h.Denial(r.now); d.RetryAfter != 5 {
		t.Errorf("got %+v, want the 5 ns that the clock can still count", d)
	}
}

// Under a long denial the holder asks again now and then, in case others gave credits back.
func TestLongDenialIsProbed(t *testing.T) {
	r := newRig(t, perMinute(100)...)
	for range 3 {
		r.denied(Denial{RetryAfter: time.Hour}, 40)
		r.h.SetBacklog(Cost{40})
		r.waiting(Refused, 40)
		r.tick(ProbeEvery - 1)
		r.asksNothing()
		if d, ok := r.h.WakeAfter(r.now); !ok || d != minWake {
			t.Errorf("wakes after %v, %v, want at the probe", d, ok)
		}
		r.tick(1)
		r.admits(Refused, 40)
		r.asks()
		r.answers(0, Answer{Outcome: Stale})
		r.h.states[0].denial = denial{}
	}
	r.asks()
	r.answers(0, r.grants(time.Minute, 40))
	r.admits(Admitted, 40)
}

func TestResetForgetsTheDenial(t *testing.T) {
	r := newRig(t, perMinute(100, 100)...)
	r.denied(Denial{Limit: 1, RetryAfter: time.Hour}, 40, 40)
	r.admits(Refused, 40, 40)
	r.h.Reset(r.now, 8, 4, perMinute(100), 0)
	if d := r.h.Denial(r.now); d.Limit != 0 || d.RetryAfter != 0 {
		t.Errorf("Denial() = %+v, want none", d)
	}
	r.admits(Pending, 40)
	r.asks()
}

// Two exhausted limits are each asked once, not in turn; the last to roll is named.
func TestDenialsOfTwoLimits(t *testing.T) {
	r := newRig(t, perMinute(100, 100)...)
	r.holds(time.Minute, 5, 5)
	r.admits(Admitted, 5, 5)
	for i, wait := range []time.Duration{20 * time.Second, 10 * time.Second} {
		r.asks()
		r.answers(0, Answer{Outcome: Denied, Denial: &Denial{Limit: i, RetryAfter: wait}})
	}
	r.asksNothing()
	r.admits(Refused, 1, 1)
	r.asksNothing()
	if d := r.h.Denial(r.now); d.Limit != 0 || d.RetryAfter != 20*time.Second {
		t.Errorf("Denial() = %+v, want 0, 20s", d)
	}
	r.admits(Refused, 0, 1)
	if d := r.h.Denial(r.now); d.Limit != 1 || d.RetryAfter != 10*time.Second {
		t.Errorf("Denial() = %+v, want 1, 10s", d)
	}
}

// A holder that has a limit to itself is refused only what the limit has not left, whatever waited,
// was refused or gave up before. A denied head of the queue used to leave its denial behind after
// the holder had given back what it held: smaller requests were told that nothing was left.
func TestWhatIsLeftIsNeverRefused(t *testing.T) {
	const amount = 100
	for seed := range testseed.Range(t, 200) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		r := newRig(t, budget.Limit{
			Metric: "a", Kind: budget.KindWindow, Amount: amount, Per: time.Hour,
		})
		var account budget.Account
		left := budget.Credits(amount) // neither spent nor for others
		settle := func() {
			for range 10 {
				req, due := r.h.Poll(r.now)
				if !due {
					return
				}
				r.answers(time.Millisecond, r.decide(&account, req))
			}
			t.Fatalf("seed %d: the holder does not stop asking", seed)
		}
		for range 40 {
			n := 1 + budget.Credits(rnd.IntN(amount))
			switch rnd.IntN(3) {
			case 0: // one waits for a while, and may give up
				r.h.SetBacklog(Cost{n})
				for range 1 + rnd.IntN(3) {
					if r.h.Offer(r.now, Cost{n}, Head) == Admitted {
						left -= n
						break
					}
					settle()
				}
				r.h.SetBacklog(nil)
			case 1:
				r.tick(time.Duration(rnd.Int64N(int64(10 * time.Second))))
				settle()
			}
			n = 1 + budget.Credits(rnd.IntN(amount))/4
			v := r.h.Admit(r.now, Cost{n})
			for range 3 {
				if v == Pending {
					settle()
					v = r.h.Admit(r.now, Cost{n})
				}
			}
			if (v == Admitted) != (n <= left) {
				t.Fatalf("seed %d: %d with %d left are %v: %+v", seed, n, left, v, r.h.Status(r.now))
			}
			if v == Admitted {
				left -= n
			}
		}
	}
}

// decide answers a request for the rig's only limit, whose window lasts an hour, as a coordinator.
func (r *rig) decide(account *budget.Account, req Request) Answer {
	limit := r.h.Limits()[0]
	for _, back := range req.Returns {
		account.Return(limit, back.Amount)
	}
	if len(req.Asks) == 0 {
		return Answer{Outcome: Granted}
	}
	ask, left := req.Asks[0], account.Left(limit, 0)
	ends := limit.End(0).Sub(budget.Instant(r.now.Mono))
	if left < max(1, ask.Need) {
		return Answer{Outcome: Denied, Denial: &Denial{Left: left, RetryAfter: ends}}
	}
	n := account.Share(ask.Need, ask.Want, left)
	account.Charge(limit, 0, n)
	return r.grants(ends, n)
}

// Whoever waits as long as a bucket says, and asks first, is admitted. The coordinator looks no
// further ahead than to the end of a window, a small part of the time in which a bucket fills: it
// used to say "a moment" again and again.
func TestABucketSaysWhenItHasEnough(t *testing.T) {
	for seed := range testseed.Range(t, 600) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		limit := budget.Limit{
			Metric: "a", Kind: budget.KindBucket, Amount: 1 + budget.Credits(rnd.IntN(40)),
			Per:   time.Second << rnd.IntN(10),
			Burst: 1 + budget.Credits(rnd.IntN(40)),
		}.Adopt(budget.Limit{})
		if limit.Validate() != nil || limit.Paced() { // a pacer does not know what others take
			continue
		}
		credit := limit.Per / time.Duration(limit.Amount)
		b := bucket{rig: newRig(t, limit), account: limit.NewAccount(nil, 0)}
		for range 30 {
			b.pass(time.Duration(rnd.Int64N(int64(limit.Span()) * 20)))
			b.advance()
			if !b.h.states[0].denial.stands(b.now) { // others take some, before the next answer
				b.account.Charge(limit, 0, budget.Credits(rnd.Int64N(int64(limit.Burst))))
			}
			n := 1 + budget.Credits(rnd.Int64N(int64(limit.Burst)))
			if b.decide(n) != Refused {
				continue
			}
			told := b.h.Denial(b.now).RetryAfter
			if most := 2*limit.Span() + time.Duration(n+1)*credit*101/100; told <= 0 || told > most {
				t.Fatalf("seed %d: %d of %+v are told %v, want 0 to %v", seed, n, limit, told, most)
			}
			b.pass(told)
			b.advance()
			if rest := limit.End(b.window).Sub(budget.Instant(b.now.Mono)); rest < limit.Span()/50 {
				b.pass(rest) // what is granted in a window's last moment is over on arrival
			}
			if v := b.decide(n); v != Admitted {
				t.Fatalf("seed %d: %d of %+v are %v after %v, and told %v then: %+v",
					seed, n, limit, v, told, b.h.Denial(b.now).RetryAfter, b.account)
			}
		}
	}
}

// bucket is a rig with a coordinator of its only limit, which refills.
type bucket struct {
	*rig
	account budget.Account
}

func (b *bucket) advance() {
	limit, t := b.h.Limits()[0], budget.Instant(b.now.Mono)
	b.account = limit.Advance(b.account, nil, limit.End(b.window), t)
	b.window = limit.WindowAt(t)
}

// pass lets time pass, in which the holder does what it wants to.
func (b *bucket) pass(d time.Duration) {
	for d > 0 {
		b.settle()
		step := d
		if wake, ok := b.h.WakeAfter(b.now); ok {
			step = min(step, wake)
		}
		b.tick(step)
		d -= step
	}
}

func (b *bucket) settle() {
	for range 10 {
		req, due := b.h.Poll(b.now)
		if !due {
			return
		}
		b.answers(0, b.answer(req))
	}
}

// decide offers n credits until it is known whether they are there.
func (b *bucket) decide(n budget.Credits) Verdict {
	v := b.h.Offer(b.now, Cost{n}, Blocking)
	defer b.h.SetBacklog(nil)
	for i := 0; i < 5 && v == Pending; i++ {
		b.h.SetBacklog(Cost{n})
		b.h.SetWaiters(Waiters{Due: Cost{n}, Since: b.now.Mono})
		if v = b.h.Offer(b.now, Cost{n}, Head); v == Pending {
			b.settle()
		}
	}
	return v
}

func (b *bucket) answer(req Request) Answer {
	b.advance()
	limit, t := b.h.Limits()[0], budget.Instant(b.now.Mono)
	for _, back := range req.Returns {
		if back.Window == b.window {
			b.account.Return(limit, back.Amount)
		}
	}
	if len(req.Asks) == 0 {
		return Answer{Outcome: Granted}
	}
	ask, left, end := req.Asks[0], b.account.Left(limit, 0), limit.End(b.window)
	if left < max(1, ask.Need) {
		return Answer{Outcome: Denied, Denial: &Denial{
			Left: left, RetryAfter: limit.ReadyAt(b.account, max(1, ask.Need), end).Sub(t),
		}}
	}
	n := b.account.Share(ask.Need, ask.Want, left)
	b.account.Charge(limit, 0, n)
	return b.grants(end.Sub(t), n)
}

// A bucket's retry time was too long by the refill time of the holder's own credits.
func TestRetryTimeCountsLiveCredits(t *testing.T) {
	r := openedRig(t, limitOf(budget.KindBucket, 20, time.Minute), Balance{Holders: 1})
	r.admits(Pending, 2)
	if need := r.asks().Asks[0].Need; need != 1 {
		t.Fatalf("the holder needs %d credits, want 1", need)
	}
	r.answers(time.Millisecond, Answer{Outcome: Denied, Balances: []Balance{{Holders: 1}},
		Denial: &Denial{RetryAfter: time.Second, Refilled: time.Second}})
	for cost, want := range map[budget.Credits]time.Duration{2: time.Second, 3: 4 * time.Second} {
		r.admits(Refused, cost)
		if got := r.h.Denial(r.now).RetryAfter; got < want || got > want+want/100 {
			t.Errorf("a cost of %d has the retry time %s, want %s", cost, got, want)
		}
	}
}

// The retry time is that of the limit which opens last, counting the holder's own credits.
func TestRetryTimeOfABucketBesideAWindow(t *testing.T) {
	bucket := limitOf(budget.KindBucket, 20, time.Minute)
	window := limitOf(budget.KindWindow, 20, time.Minute)
	bucket.Metric, window.Metric = "a", "b"
	r := newRig(t, bucket, window)
	r.waiting(Pending, 5, 0)
	r.asks()
	granted := r.grants(30*time.Second, 5)
	granted.Grants[0].Timed = true
	r.answers(0, granted)
	r.h.SetBacklog(nil)
	r.admits(Pending, 6, 0)
	r.asks()
	r.answers(0, Answer{Outcome: Denied,
		Denial: &Denial{RetryAfter: time.Second, Refilled: time.Second}})
	r.admits(Pending, 1, 1)
	r.asks()
	r.answers(0, Answer{Outcome: Denied, Denial: &Denial{Limit: 1, RetryAfter: 10 * time.Second}})
	r.admits(Refused, 6, 1)
	if d := r.h.Denial(r.now); d.Limit != 1 || d.RetryAfter != 10*time.Second {
		t.Errorf("got %+v, want the window's 10 s", d)
	}
}
