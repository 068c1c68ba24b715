package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
)

// timedLedger is a naive model of one account of a sliding window or a token bucket. It lists every
// charge for ever and knows no windows, tables or sums. It predicts exactly what is left.
type timedLedger struct {
	t     *testing.T
	rng   *rand.Rand
	apply func(budget.Instant, Command) Result
	state *State
	log   strings.Builder

	limit    budget.Limit
	now      budget.Instant
	level    int64 // of a bucket, in credits times nanoseconds of its period
	leases   []*ledgerLease
	reported []budget.Out // credits that have left their leases
	sessions [3]struct {
		id  lease.SessionID
		seq uint64
	}
}

// ledgerLease is n credits that may be spent until u, of which open may still be returned.
type ledgerLease struct {
	lease.Grant
	session lease.SessionID
	from, u budget.Instant
	end     budget.Instant // the expiry, of which u is rounded up
	n, open budget.Credits
}

func (w *timedLedger) fail(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("%s\n%+v at %v: %s", &w.log, w.limit, clock(w.now), fmt.Sprintf(format, args...))
}

func (w *timedLedger) do(c Command) Result {
	fmt.Fprintf(&w.log, "%v: %+v\n", clock(w.now), told(c))
	return w.apply(w.now, c)
}

func (w *timedLedger) charges() []budget.Out {
	all := slices.Clone(w.reported)
	for _, l := range w.leases {
		all = append(all, budget.Out{Until: l.u, N: l.n})
	}
	return all
}

// after returns the credits that may be spent at t or later.
func (w *timedLedger) after(t budget.Instant) (n budget.Credits) {
	for _, c := range w.charges() {
		if c.Until > t {
			n += c.N
		}
	}
	return n
}

// pace returns the period in cluster time, which may run 0.5 % fast.
func (w *timedLedger) pace() int64 { return int64(w.limit.Per + w.limit.Per/200) }

// levelAt returns the level of the bucket at t. It refills in steps from one expiry to the next.
func (w *timedLedger) levelAt(t budget.Instant) int64 {
	level := w.level
	for at := w.now; at < t; {
		to := t
		for _, c := range w.charges() {
			if c.Until > at {
				to = min(to, c.Until)
			}
		}
		room := int64(w.limit.Burst-w.after(at)) * w.pace()
		level, at = min(room, level+int64(to-at)*int64(w.limit.Amount)), to
	}
	return level
}

func (w *timedLedger) leftAt(t budget.Instant) budget.Credits {
	if w.limit.Refills() {
		return budget.Credits(w.levelAt(t) / w.pace())
	}
	return w.limit.Amount - w.after(t.Add(-w.limit.Memory()))
}

// round rounds the end of a charge up to a millisecond, but not from the past into the future.
// Version 9 rounds it up to about a 1,024th of the longest lease.
func (w *timedLedger) round(t budget.Instant) budget.Instant {
	if !w.state.version.before10() {
		const ms = budget.Instant(time.Millisecond)
		if t <= w.now {
			return min(w.now, (t+ms-1)/ms*ms)
		}
		return (t + ms - 1) / ms * ms
	}
	step := budget.Instant(w.limit.Per / 1024)
	if w.limit.Refills() {
		step = budget.Instant(w.limit.Lease / 64)
	}
	return t + (step-t%step)%step
}

// counts reports whether the credits of a lease can still come back.
func (w *timedLedger) counts(l *ledgerLease) bool {
	return w.now < l.end || !w.limit.Refills() && w.now < l.end.Add(w.limit.Memory())
}

// report reports some credits of a session's timed leases as spent, even if it is too late.
func (w *timedLedger) report(session lease.SessionID) (spent []lease.Spent) {
	for _, l := range w.leases {
		if l.session != session || !l.Timed || l.open == 0 || w.rng.IntN(4) > 0 {
			continue
		}
		sp := lease.Spent{Lease: l.Lease, Window: l.Window,
			Amount: 1 + budget.Credits(w.rng.Int64N(int64(l.open)+1)),
			Early:  1 + time.Duration(w.rng.Int64N(int64(l.TTL*5/4)))}
		spent = append(spent, sp)
		if !w.counts(l) || sp.Amount > l.open {
			continue
		}
		u := max(l.end.Add(-sp.Early), l.from+1)
		if w.limit.Refills() && w.state.version.before10() {
			u = max(u, w.now+1)
		}
		l.n, l.open = l.n-sp.Amount, l.open-sp.Amount
		w.reported = append(w.reported, budget.Out{Until: w.round(u), N: sp.Amount})
	}
	return spent
}

// giveBack returns parts of a session's leases, even if it is too late or they are too large.
func (w *timedLedger) giveBack(session lease.SessionID) (returns []lease.Return) {
	for _, l := range w.leases {
		if l.session != session || l.n == 0 || w.rng.IntN(5) > 0 {
			continue
		}
		r := lease.Return{Lease: l.Lease, Window: l.Window, Keep: budget.Credits(w.rng.IntN(3)),
			Amount: 1 + budget.Credits(w.rng.Int64N(int64(l.n)))}
		returns = append(returns, r)
		if w.counts(l) && r.Amount+r.Keep <= l.open {
			l.n, l.open = l.n-r.Amount, r.Keep
			w.level += int64(r.Amount) * w.pace()
		}
	}
	return returns
}

// settle ends all leases of a session.
func (w *timedLedger) settle(session lease.SessionID) {
	for _, l := range w.leases {
		if l.session != session {
			continue
		}
		if l.open = 0; l.Timed || !w.state.version.before10() {
			l.u = min(l.u, w.round(w.now+1))
		}
	}
}

func (w *timedLedger) step() {
	ss := &w.sessions[w.rng.IntN(len(w.sessions))]
	if ss.id == 0 {
		ss.id = w.do(sessionOn("b", "")).Session
	}
	if w.rng.IntN(10) == 0 {
		w.do(Command{Return: &Return{Session: ss.id, Returns: w.giveBack(ss.id), Close: true}})
		w.settle(ss.id)
		ss.id = 0
		return
	}
	ss.seq++
	r := &lease.Request{Session: ss.id, Seq: ss.seq, Revision: 1, Spent: w.report(ss.id)}
	r.Returns = w.giveBack(ss.id)
	if w.rng.IntN(20) == 0 {
		r.Ended = []uint64{1}
		w.settle(ss.id)
	}
	need := 1 + budget.Credits(w.rng.Int64N(int64(w.limit.Bound())/2))
	a := lease.Ask{Need: need, Want: need + budget.Credits(w.rng.IntN(5)),
		TTL: []time.Duration{0, 1, w.limit.Per / 30, w.limit.Per / 2, time.Hour}[w.rng.IntN(5)]}
	r.Asks = []lease.Ask{a}
	left := w.leftAt(w.now)
	res := w.do(Command{Acquire: r})
	if w.rng.IntN(5) == 0 { // a retry changes nothing
		w.do(Command{Acquire: r})
	}
	switch {
	case res.Code == CodeDone && left >= need:
		w.granted(ss.id, a, res.Grants[0])
	case res.Code != CodeDenied || left >= need || res.Denial.Left != left:
		w.fail("got %+v with %d left", res, left)
	case a.TTL > 0 || !w.state.version.before10():
		w.checkFirst("the retry", w.now.Add(res.Denial.RetryAfter), need)
	}
	if b := res.Balances[0]; b.Left != w.leftAt(w.now) {
		w.fail("got balance %+v, want %d left", b, w.leftAt(w.now))
	} else if b.Reset > 1 && timedCharges(w.state.ledger.Limit(1), w.now) <= 8 {
		w.checkFirst("the reset", w.now.Add(b.Reset), w.limit.Bound())
	}
}

// granted records a lease, and checks its duration and the bound of every interval that ends now.
func (w *timedLedger) granted(session lease.SessionID, a lease.Ask, g lease.Grant) {
	end := w.limit.Until(w.now)
	if a.TTL > 0 {
		end = w.now.Add(min(a.TTL, w.limit.MaxTTL()))
	}
	u := w.round(end)
	if w.state.version.before10() { // it rounds timed leases themselves, and no others
		if a.TTL > 0 {
			end = u
		}
		u = end
	}
	if g.Timed != (a.TTL > 0) || g.TTL != end.Sub(w.now) || g.Amount < a.Need || g.Amount > a.Want ||
		g.Timed && g.TTL > w.limit.LongestTimedLease() {
		w.fail("got %+v for %+v, want a lease until %v", g, a, clock(end))
	}
	w.leases = append(w.leases, &ledgerLease{g, session, w.now, u, end, g.Amount, g.Amount})
	w.level -= int64(g.Amount) * w.pace()
	for _, c := range w.charges() {
		from, most := min(c.Until-1, w.now), w.limit.Amount
		if w.limit.Refills() {
			most = w.limit.Burst + budget.Credits(int64(w.now-from)*int64(w.limit.Amount)/w.pace())
		} else if int64(w.now-from) >= w.pace() {
			continue
		}
		if n := w.after(from); n > most {
			w.fail("%d credits may be spent from %v on, want at most %d", n, clock(from), most)
		}
	}
}

// checkFirst fails unless at is the first instant with need credits.
func (w *timedLedger) checkFirst(what string, at budget.Instant, need budget.Credits) {
	w.t.Helper()
	if at < w.now || w.leftAt(at) < need || at > w.now && w.leftAt(at-1) >= need {
		w.fail("%s for %d credits is at %v, with %d left, and %d just before",
			what, need, clock(at), w.leftAt(at), w.leftAt(at-1))
	}
}

// checkForecast compares what the leader reads ahead of time with the model.
func (w *timedLedger) checkForecast(at budget.Instant) {
	l := w.state.ledger.Limit(1)
	if got := l.Available("", at); got != w.leftAt(at) {
		w.fail("%d are available at %v, want %d", got, clock(at), w.leftAt(at))
	}
	need := 1 + budget.Credits(w.rng.Int64N(int64(w.limit.Bound())))
	w.checkFirst("the forecast", l.ReadyAt("", need, w.now), need)
}

// TestTimedLeasesAgainstLedger mixes window leases and timed leases of every length with reports,
// returns, settlements and retries. Each grant is within the bound of every interval, a request is
// denied only if the model lacks the credits, and retry times and balances are exact.
func TestTimedLeasesAgainstLedger(t *testing.T) { forBothLedgers(t, testTimedLeasesAgainstLedger) }

func testTimedLeasesAgainstLedger(t *testing.T, v Version) {
	runs, withSnapshots, base := tier.Sample(sample(600)), tier.Sample(sample(24)), testseed.Get(t)
	for seed := range runs {
		r := openReplicas(t)
		w := &timedLedger{t: t, rng: rand.New(rand.NewPCG(27+base, uint64(seed))), state: r.a}
		w.apply = func(at budget.Instant, c Command) Result {
			if seed < withSnapshots { // a second replica is restored before every entry
				return r.at(t, at, c)[0]
			}
			return r.a.applyAt(at, c)[0]
		}
		l := limitOfKind(budget.KindSliding, budget.Credits(4+w.rng.IntN(40)), 5*time.Second)
		if l.Slots = 1 + w.rng.IntN(12); seed%2 == 0 {
			l.Kind, l.Slots, l.Burst = budget.KindBucket, 0, l.Amount/2+budget.Credits(w.rng.IntN(5))
		}
		fmt.Fprintf(&w.log, "seed %d\n", seed)
		w.now = budget.Instant(w.rng.Int64N(int64(time.Hour)))
		w.do(upgradeTo(v))
		w.do(put("b", l))
		w.limit = w.state.ledger.Limit(1).Spec()
		w.level = int64(w.limit.Burst) * w.pace()
		for range 80 {
			longest := []time.Duration{1, l.Per / 100, l.Per / 5, l.Per / 5, 2 * l.Per}[w.rng.IntN(5)]
			next := w.now + budget.Instant(w.rng.Int64N(int64(longest)))
			w.checkForecast(next)
			w.level, w.now = w.levelAt(next), next
			w.step()
		}
		if err := Check(w.state); err != nil {
			w.fail("%v", err)
		}
	}
}
