package account

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testseed"
)

const (
	ms     = time.Millisecond
	second = time.Second
	minute = time.Minute
	hour   = time.Hour
	day    = 24 * hour
)

func limitOf(k Kind) func(n Credits, per time.Duration) Limit {
	return func(n Credits, per time.Duration) Limit { return Limit{Kind: k, Amount: n, Per: per} }
}

var (
	fixed, firstHit = limitOf(Fixed), limitOf(FirstHit)
	sliding, slots  = limitOf(Sliding), limitOf(Slots)
)

// bucket returns a token bucket that refills n credits an hour.
func bucket(n, burst Credits) Limit {
	return Limit{Kind: Bucket, Amount: n, Per: hour, Burst: burst}
}

// key plays an example. It begins at the start of a day, which is a bound of all fixed windows.
type key struct {
	Account
	t      *testing.T
	leases uint64
}

const epoch = Instant(300 * day)

func newKey(t *testing.T, l Limit) *key {
	k := &key{t: t}
	k.Init(l, Window{0, Instant(l.Per)}, epoch)
	return k
}

func (k *key) lease(n Credits, ttl time.Duration) Lease {
	k.t.Helper()
	end, ok := k.Grant(n, k.At.Add(ttl))
	if !ok {
		k.t.Fatalf("%d denied: %+v", n, k.Account)
	}
	k.leases++
	return Lease{k.leases, end}
}

// use spends n credits within a millisecond, and lets that pass.
func (k *key) use(n Credits) *key {
	k.t.Helper()
	k.lease(n, ms)
	return k.wait(ms)
}

func (k *key) wait(d time.Duration) *key { k.Advance(k.At.Add(d)); return k }
func (k *key) edit(l Limit) *key         { k.Edit(l, Window{0, Instant(l.Per)}); return k }
func (k *key) credit(n Credits) *key     { k.Credit(n); return k }
func (k *key) overrun(n Credits) *key    { k.Overrun(n); return k }
func (k *key) overspend(n Credits) *key  { k.Overspend(n); return k }
func (k *key) reset() *key               { k.Reset(k.leases + 1); return k }
func (k *key) refund(ls Lease, n Credits) *key {
	k.Return(ls, n, 0, 0)
	return k
}

// align moves the key into the calendar window between two times since the epoch.
func (k *key) align(start, end time.Duration) *key {
	k.Align(Window{epoch.Add(start), epoch.Add(end)})
	return k
}

func (k *key) has(want Credits) *key {
	k.t.Helper()
	if err := k.Check(); err != nil || k.Left() != want {
		k.t.Errorf("got %d left and error %v, want %d: %+v", k.Left(), err, want, k.Account)
	}
	return k
}

func (k *key) owes(want Credits) *key {
	k.t.Helper()
	if k.Debt != want {
		k.t.Errorf("got a debt of %d, want %d", k.Debt, want)
	}
	return k
}

func (k *key) isReadyIn(n Credits, want time.Duration, changes ...Change) *key {
	k.t.Helper()
	if got := k.ReadyAt(n, changes, new(Account)).Sub(k.At); got != want {
		k.t.Errorf("got %d credits in %v, want %v", n, got, want)
	}
	return k
}

type examples map[string]func(t *testing.T)

func (e examples) run(t *testing.T) {
	for name, example := range e {
		t.Run(name, example)
	}
}

// rates has 100 an hour, for each kind that uses up credits.
var rates = []Limit{fixed(100, hour), firstHit(100, hour), sliding(100, hour), bucket(100, 100)}

func TestGrantsAndReturns(t *testing.T) {
	examples{
		"spent and leased credits count": func(t *testing.T) {
			for _, l := range rates {
				k := newKey(t, l).use(30)
				ls := k.lease(20, minute)
				if k.has(50).Used() != 50 {
					t.Errorf("got %d used, want 50", k.Used())
				}
				k.refund(ls, 15).has(65)
			}
		},
		"a return works whichever limit granted the lease": func(t *testing.T) {
			k := newKey(t, fixed(1000, hour))
			first := k.lease(50, hour)
			k.lease(30, hour)
			k.wait(20 * second).edit(fixed(100, minute)).has(20).wait(second)
			k.Return(first, 40, 10, k.At)
			k.has(60).wait(minute).has(70).wait(hour).has(100)
		},
		"only a window refunds a lease that has ended": func(t *testing.T) {
			k := newKey(t, sliding(100, hour))
			ls := k.lease(20, second)
			k.wait(second).refund(ls, 20).has(100)
			k = newKey(t, bucket(100, 100))
			ls = k.lease(20, second)
			k.wait(second).refund(ls, 20).has(80)
		},
		"slots survive edits and renewals": func(t *testing.T) {
			k := newKey(t, slots(4, 30*second))
			ls := k.lease(3, 30*second)
			k.edit(slots(2, 20*second)).wait(20 * second).has(0)
			k.Renew(ls, 3, k.At.Add(20*second))
			k.edit(slots(4, second)).wait(20*second - 1).has(1).wait(1).has(4)
		},
		"a reset ignores earlier leases": func(t *testing.T) {
			for _, l := range rates {
				k := newKey(t, l).use(30)
				ls := k.lease(20, minute)
				k.overrun(90).reset().has(100).owes(0).lease(40, minute)
				k.refund(ls, 20).has(60)
			}
		},
		"a reset outlasts a lease that is longer than the fill time": func(t *testing.T) {
			k := newKey(t, bucket(600, 10))
			ls := k.lease(10, hour)
			k.reset().wait(10*minute).lease(10, hour)
			k.refund(ls, 10).has(0)
		},
	}.run(t)
}

func TestEdits(t *testing.T) {
	examples{
		"an edit changes no charge": func(t *testing.T) {
			larger := []Limit{fixed(1000, hour), firstHit(1000, hour), sliding(1000, hour),
				bucket(1000, 1000)}
			for _, from := range rates {
				for _, to := range larger {
					newKey(t, from).use(80).edit(to).has(920)
				}
			}
		},
		"a revert forgets nothing, and nothing counts twice": func(t *testing.T) {
			newKey(t, fixed(100, day)).use(60).edit(sliding(100, hour)).use(10).
				edit(bucket(100, 100)).has(30).
				edit(fixed(100, minute)).wait(3 * hour).has(100).edit(fixed(100, day)).has(30)
		},
		"a short limit denies for its own period only": func(t *testing.T) {
			newKey(t, sliding(100, 30*day)).use(100).edit(sliding(5, second)).has(0).
				wait(second).has(5)
		},
		"a lockout is never shortened": func(t *testing.T) {
			newKey(t, firstHit(5, hour)).use(5).edit(firstHit(5, minute)).isReadyIn(1, hour-ms)
		},
		"a lower burst adds no tokens": func(t *testing.T) {
			newKey(t, bucket(20, 20)).use(6).edit(bucket(20, 5)).has(5).edit(bucket(20, 20)).has(14)
			newKey(t, bucket(10, 1000)).use(900).edit(bucket(10, 10)).wait(2 * hour).
				edit(bucket(10, 1000)).has(120)
		},
		"a larger plan and back fills no bucket": func(t *testing.T) {
			newKey(t, bucket(10, 10)).use(10).edit(bucket(1000, 1000)).has(990).use(1).
				edit(bucket(10, 10)).has(0)
		},
		"a higher rate is not retroactive": func(t *testing.T) {
			newKey(t, bucket(1, 100)).use(100).wait(hour).edit(bucket(6000, 100)).has(1)
		},
		"a bucket replays the history": func(t *testing.T) {
			newKey(t, fixed(100, hour)).use(90).edit(bucket(20, 20)).has(0).
				edit(bucket(100, 100)).has(10)
			newKey(t, fixed(100, day)).use(90).wait(2 * hour).edit(bucket(20, 100)).has(50)
		},
		"a bucket survives any number of edits": func(t *testing.T) {
			up, down := newKey(t, bucket(20, 20)).use(6), newKey(t, bucket(20, 200)).use(190)
			for i := range Credits(100) {
				up.edit(bucket(20, 30+i))
				down.edit(bucket(20, 190-i))
			}
			up.edit(bucket(20, 20)).has(14)
			down.has(10).edit(bucket(20, 200)).has(10)
		},
		// Each edit used to raise the bucket's usage to that of the smaller, slower one.
		"an edit of the rate adds no usage": func(t *testing.T) {
			newKey(t, bucket(1, 10)).use(10).edit(bucket(600, 100)).wait(minute).has(100).
				edit(bucket(601, 100)).has(100)
		},
		// The larger gauge used to be forgotten, because it was full.
		"regional parts count after a lower burst": func(t *testing.T) {
			large, small := bucket(10, 100), bucket(10, 10)
			large.Held, small.Held = 50, 50
			newKey(t, large).has(50).edit(small).wait(hour).edit(bucket(10, 10)).
				edit(bucket(10, 100)).has(50)
		},
		// The return used to take the credits of another lease, because its own were forgotten.
		"a long calendar window is remembered": func(t *testing.T) {
			k := newKey(t, fixed(100, 30*day)).align(0, 31*day)
			ls := k.lease(10, hour)
			k.wait(30*day+2*hour).edit(sliding(100, hour)).use(100).refund(ls, 10).has(0)
		},
	}.run(t)
}

func TestCredits(t *testing.T) {
	examples{
		"only a fixed window keeps the rest": func(t *testing.T) {
			newKey(t, rates[0]).use(30).credit(500).has(570).wait(hour).has(100)
			for _, l := range rates[1:] {
				newKey(t, l).use(30).credit(500).has(100)
			}
		},
		"a reset leaves the limit, or what the key had": func(t *testing.T) {
			newKey(t, fixed(100, hour)).use(100).credit(1).reset().has(100)
			newKey(t, fixed(100, hour)).use(30).credit(500).reset().has(570)
		},
		"a refund adds no extra credits": func(t *testing.T) {
			k := newKey(t, fixed(100, hour)).use(30)
			k.Refund(500)
			k.has(100).edit(fixed(10, minute)).has(10)
		},
		"a late refund restores extra credits": func(t *testing.T) {
			k := newKey(t, fixed(100, day)).use(100).credit(500)
			ls := k.lease(400, minute)
			k.wait(2*minute).Return(ls, 390, 0, 0)
			k.has(490).edit(fixed(100, minute)).has(590)
		},
		"debt is cancelled first": func(t *testing.T) {
			newKey(t, fixed(100, hour)).use(100).overrun(30).credit(40).owes(0).has(10)
		},
		"an unspent credit keeps its end under any limit": func(t *testing.T) {
			for _, l := range rates {
				newKey(t, fixed(100, day)).credit(500).edit(l).use(300).has(300).
					wait(2 * hour).has(400).reset().has(400).wait(22*hour - 2*ms).has(400).
					wait(ms).has(100)
			}
		},
		"a credit lapses with its calendar window": func(t *testing.T) {
			newKey(t, fixed(100, day)).credit(5).align(0, 25*hour).wait(day).has(105).
				align(25*hour, 49*hour).has(100)
			// A correction that ended the window in the past used to extend the credit.
			newKey(t, fixed(100, day)).credit(5).wait(day-minute).align(23*hour, 47*hour).has(100)
		},
	}.run(t)
}

func TestDebts(t *testing.T) {
	examples{
		"an overrun counts as soon as there is room": func(t *testing.T) {
			for _, l := range rates[:3] {
				newKey(t, l).use(100).overrun(30).has(0).wait(hour).has(70).wait(hour).has(100)
			}
		},
		"only an overrun is capped": func(t *testing.T) {
			newKey(t, sliding(100, hour)).use(90).overrun(500).owes(100).overspend(500).owes(600)
			newKey(t, fixed(100, hour)).overspend(500).has(0).owes(0).wait(hour).has(100)
		},
		"a refill pays the debt first": func(t *testing.T) {
			newKey(t, bucket(100, 100)).use(100).overrun(50).wait(30 * minute).owes(0).has(0).
				wait(30 * minute).has(50)
		},
		"a debt survives edits": func(t *testing.T) {
			newKey(t, fixed(100, hour)).use(100).overrun(30).edit(bucket(100, 100)).owes(30).
				edit(sliding(200, day)).owes(0).has(70)
		},
		"a large debt takes little time": func(t *testing.T) {
			const per = 10 * ms
			for l, early := range map[Limit]time.Duration{
				fixed(1, per): ms, firstHit(1, per): 1, sliding(1, per): 0,
			} {
				newKey(t, sliding(1, per)).wait(ms).overspend(1e10).edit(l).wait(1e9*per).
					owes(9e9-1).isReadyIn(1, 9e9*per-early)
			}
		},
		// The skip over periods of repayment used to assume that every window lasts one period.
		"a lockout repays nothing": func(t *testing.T) {
			newKey(t, sliding(10, hour)).wait(ms).overspend(1000).edit(firstHit(10, hour)).
				edit(firstHit(10, minute)).wait(30 * minute).owes(990)
		},
		// The skip used to leave no history.
		"repayments count after a revert": func(t *testing.T) {
			newKey(t, sliding(10, day)).overspend(1000).edit(sliding(10, minute)).wait(2 * hour).
				edit(sliding(2000, day)).has(1000)
		},
		// Align used to assume a fourth window of one day, which repaid 10 more.
		"each calendar window repays once": func(t *testing.T) {
			newKey(t, sliding(10, 30*day)).wait(ms).overspend(100).edit(fixed(10, 30*day)).
				align(0, 28*day).owes(90).align(89*day, 120*day).owes(60)
		},
	}.run(t)
}

func TestReadyAt(t *testing.T) {
	examples{
		"every kind": func(t *testing.T) {
			newKey(t, fixed(100, hour)).wait(minute).use(100).isReadyIn(1, 59*minute-ms)
			newKey(t, firstHit(100, hour)).wait(minute).use(100).isReadyIn(1, hour-ms)
			newKey(t, sliding(100, hour)).use(40).wait(minute-ms).use(60).
				isReadyIn(40, 59*minute).isReadyIn(41, hour)
			newKey(t, bucket(10, 10)).use(1).wait(2*minute).isReadyIn(10, 4*minute)
			k := newKey(t, slots(4, minute))
			k.lease(3, 30*second)
			k.isReadyIn(1, 0).isReadyIn(2, 30*second).isReadyIn(5, Never.Sub(k.At))
		},
		"scheduled changes count": func(t *testing.T) {
			newKey(t, fixed(10, hour)).use(10).
				isReadyIn(20, minute-ms, Change{epoch.Add(minute), fixed(30, hour)})
		},
		// It used to take a step for every nanosecond.
		"a debt and a larger gauge": func(t *testing.T) {
			newKey(t, bucket(10, 100)).use(100).edit(bucket(10, 50)).overrun(40).
				isReadyIn(1, 246*minute)
		},
		// Merges used to depend on how often the account was advanced.
		"merged charges": func(t *testing.T) {
			r, k := rand.New(rand.NewPCG(testseed.Get(t), 1)), newKey(t, sliding(500, minute))
			for range 2000 {
				k.wait(time.Duration(r.IntN(200))*ms).Grant(1, k.At.Add(5*second))
				var later Account
				n := min(k.Left()+1+Credits(r.IntN(500)), 500)
				ready := k.ReadyAt(n, nil, &later)
				k.CopyTo(&later)
				for later.At < ready {
					later.Advance(min(ready, later.At.Add(second)))
					if (later.Left() >= n) != (later.At == ready) {
						t.Fatalf("got %d left at %d, want %d from %d on", later.Left(), later.At, n, ready)
					}
				}
			}
		},
	}.run(t)
}

// TestMergingCostsLittle compares a sliding window at 120 % of its limit with an exact log. Merges
// that postponed the oldest charge used to cost up to 1.6 %.
func TestMergingCostsLittle(t *testing.T) {
	for _, c := range []struct {
		amount, maxCost Credits
		ttl             time.Duration
		maxLoss         float64 // in percent
	}{
		{maxSliding, 1, ms, 0},
		{1000, 1, ms, 1},
		{5_000_000, 9000, ms, 1},
		{1000, 1, 10 * minute, 1},
	} {
		r, k := rand.New(rand.NewPCG(testseed.Get(t), 1)), newKey(t, sliding(c.amount, hour))
		gap := float64(hour/ms) * float64(c.maxCost+1) / 2 / float64(c.amount) / 1.2
		var log []Charge
		var admitted, exact, counted Credits
		for k.At < epoch.Add(30*hour+30*minute) {
			k.wait(time.Duration(1+r.ExpFloat64()*gap) * ms)
			cost := Charge{k.At.Add(c.ttl), 1 + Credits(r.Int64N(int64(c.maxCost)))}
			if _, ok := k.Grant(cost.N, cost.End); ok {
				admitted += cost.N
			}
			for ; len(log) > 0 && log[0].End.Add(hour) <= k.At; log = log[1:] {
				counted -= log[0].N
			}
			if counted+cost.N <= c.amount {
				log, counted, exact = append(log, cost), counted+cost.N, exact+cost.N
			}
		}
		loss := 100 - 100*float64(admitted)/float64(exact)
		t.Logf("%d an hour, with leases of %v: %.2f %% less", c.amount, c.ttl, loss)
		if loss > c.maxLoss {
			t.Errorf("%+v: got a loss of %.2f %%", c, loss)
		}
	}
}

// TestSumsDoNotOverflow fills every list with charges of the largest amount.
func TestSumsDoNotOverflow(t *testing.T) {
	k := newKey(t, fixed(budget.MaxAmount, budget.MaxPer))
	for range 2000 {
		k.overspend(budget.MaxAmount).wait(second).has(0)
	}
	k.edit(bucket(1, budget.MaxAmount)).has(0).isReadyIn(budget.MaxAmount, Never.Sub(k.At))
	k.edit(sliding(budget.MaxAmount, minute)).wait(minute).has(budget.MaxAmount)
}

// Holders report their spending late and out of order. The merges that this causes once postponed
// the same credits again and again, which cost a busy window a tenth of its amount.
func TestLateReportsPostponeLittle(t *testing.T) {
	const perTick, tick = 10, 100 * ms
	r, k := rand.New(rand.NewPCG(testseed.Get(t), 1)), newKey(t, sliding(10_000, minute))
	for k.At < epoch.Add(3*minute) {
		k.wait(tick)
		end, _ := k.Grant(perTick, k.At.Add(minute))
		for range perTick {
			k.Return(Lease{End: end}, 0, 1, k.At.Add(-time.Duration(r.Int64N(int64(20*time.Second)))))
		}
		// On average, a credit is reported after 10 s and counts for 50 s more.
		if want := perTick * Credits(50*time.Second/tick); k.Used() > want+want/25 {
			t.Fatalf("%d credits count after %v, want about %d", k.Used(), k.At.Sub(epoch), want)
		}
	}
}
