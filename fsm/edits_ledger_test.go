package fsm

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
)

// editLedger is a naive model of one budget that is edited at random. It lists every admission, and
// each limit lists the admissions that it has to count. It knows nothing of leases or accounts.
type editLedger struct {
	t          *testing.T
	rng        *rand.Rand
	apply      func(budget.Instant, Command) Result
	state      *State
	now        budget.Instant
	log        strings.Builder
	limits     []*ledgerLimit
	admissions []*admission
	edits      int
	inherited  int // checks that counted an admission of a replaced limit
}

type admission struct {
	at  budget.Instant
	key string
	n   budget.Credits // reserved, or used once it is settled
}

type ledgerLimit struct {
	budget.Limit
	serial         uint64
	keyed, retired bool
	own, inherited []*admission
	largestBurst   budget.Credits
	fastestRate    float64 // in credits per nanosecond
	// absorbed has the retired buckets that have taken over each inherited admission: see absorbs.
	absorbed map[*admission][]*ledgerLimit
	// These have the admissions of all limits.
	beforeCreation, beforeRetirement []*admission
	// inheritedAtCreation is kept when a bucket's resize clears inherited.
	inheritedAtCreation []*admission
	// lastEdit numbers the latest edit that found the limit in force. Siblings has all limits that
	// were in force just before that edit.
	lastEdit int
	siblings []*ledgerLimit
}

// counts reports whether an admission is in the interval that the limit bounds at now.
func (l *ledgerLimit) counts(a *admission, now budget.Instant) bool {
	if l.Kind == budget.KindWindow {
		return l.WindowAt(a.at) == l.WindowAt(now)
	}
	return now.Sub(a.at) < l.Per
}

// passesOn returns the admissions that a retired limit leaves to a new one. A token bucket keeps no
// history: it passes on only how empty it is, which binds buckets that refill at least as fast.
func (l *ledgerLimit) passesOn(to *ledgerLimit) []*admission {
	switch {
	case l.keyed != to.keyed: // they have no key in common
	case !l.Refills():
		return slices.Concat(l.own, l.inherited)
	case to.Refills() && !l.refillsFaster(to):
		return l.own
	}
	return nil
}

func (l *ledgerLimit) noteSize() {
	l.largestBurst = max(l.largestBurst, l.Burst)
	l.fastestRate = max(l.fastestRate, float64(l.Amount)/float64(l.Per))
}

func (l *ledgerLimit) refillsFaster(other *ledgerLimit) bool {
	return int64(l.Amount)*int64(other.Per) > int64(other.Amount)*int64(l.Per)
}

// absorbs reports whether a new bucket starts from the tokens of the retired bucket l, which
// already account for an earlier admission. Both cases behave like an edit of one bucket's amount:
// a lowered burst only caps the tokens, and what a higher rate has refilled stays refilled.
func (l *ledgerLimit) absorbs(a *admission, to *ledgerLimit) bool {
	switch {
	case !l.retired || !l.Refills() || !to.Refills() || l.keyed != to.keyed:
		return false
	case l.Per == to.Per && l.largestBurst > min(l.Burst, to.Burst):
		return slices.Contains(l.beforeRetirement, a)
	}
	return l.largestBurst >= to.Burst && l.refillsFaster(to) && slices.Contains(l.beforeCreation, a)
}

// absorbers returns the retired buckets that absorb an admission for a new limit. A bucket
// continues the accounts of one with the same period, and so keeps what was refilled for that one.
func (w *editLedger) absorbers(a *admission, to *ledgerLimit) (all []*ledgerLimit) {
	for _, old := range w.limits {
		if old.absorbs(a, to) {
			all = append(all, old)
		}
		if old.retired && to.Refills() && old.Per == to.Per && old.keyed == to.keyed {
			all = append(all, old.absorbed[a]...)
		}
	}
	return all
}

// predates reports whether a new limit replaces an equal one that was added after the admission,
// beside a limit that had it. An added limit starts unused, and replacing it does not change that.
// The cluster still counts outstanding leases, which TestCorrectedLimits checks.
func (w *editLedger) predates(a *admission, to *ledgerLimit) bool {
	for _, old := range w.limits {
		if !old.retired || !slices.Contains(old.own, a) {
			continue
		}
		for _, added := range old.siblings {
			// A window counts a limit that retired together with the added one, and a bucket might not.
			outlived := added.lastEdit > old.lastEdit || to.Refills()
			if outlived && added.ID() == to.ID() && slices.Contains(added.beforeCreation, a) &&
				!slices.Contains(added.inheritedAtCreation, a) {
				return true
			}
		}
	}
	return false
}

// raisedBurst returns the credits that l gains from an earlier, smaller bucket with its period,
// created after the admission. That bucket started empty if it inherited more than its burst,
// and a larger burst then adds the difference.
func (w *editLedger) raisedBurst(l *ledgerLimit, a *admission) (gain budget.Credits) {
	from := slices.Index(l.inherited, a)
	if from < 0 {
		return 0
	}
	for _, old := range w.limits {
		if !l.Refills() || old.ID() != l.ID() || old.keyed != l.keyed ||
			!slices.Contains(old.beforeCreation, a) {
			continue
		}
		inherited := budget.Credits(0)
		for _, other := range l.inherited[from:] {
			if (!l.keyed || other.key == a.key) && slices.Contains(old.beforeCreation, other) {
				inherited += other.n
			}
		}
		gain = max(gain, min(l.Burst, inherited)-old.Burst)
	}
	return gain
}

func (w *editLedger) do(c Command) Result {
	res := w.apply(w.now, c)
	switch {
	case c.Reserve != nil && res.Code == CodeDone:
		fmt.Fprintln(&w.log, clock(w.now), "reserve", c.Reserve.ID[0], c.Reserve.Whom.Key, c.Reserve.Cost,
			c.Reserve.TTL)
	case c.Settle != nil:
		fmt.Fprintln(&w.log, clock(w.now), "settle", c.Settle.ID[0], c.Settle.Used)
	case c.DeleteBudget != nil:
		fmt.Fprintln(&w.log, clock(w.now), "delete", c.DeleteBudget.Name)
	case c.PutBudget != nil && c.PutBudget.Budget.Parent == "":
		fmt.Fprintln(&w.log, clock(w.now), "put", c.PutBudget.Budget.Keyed, c.PutBudget.Budget.Limits)
	}
	return res
}

// edit replaces some or all limits of budget "b", or deletes it. Budget "child" draws on it.
func (w *editLedger) edit() {
	old := w.state.budgets["b"]
	if old != nil && w.rng.IntN(4) == 0 {
		w.do(Command{DeleteBudget: &DeleteBudget{Name: "child"}})
		w.do(Command{DeleteBudget: &DeleteBudget{Name: "b"}})
		w.noteLimits(nil)
		return
	}
	b := budget.Budget{Name: "b", Keyed: w.rng.IntN(2) == 0}
	if old != nil && w.rng.IntN(4) > 0 {
		b.Keyed = old.Keyed
	}
	for range 1 + w.rng.IntN(3) {
		l := limitOfKind(
			[]budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket}[w.rng.IntN(3)],
			budget.Credits(20+w.rng.IntN(40)), []time.Duration{1, 2, 7, 60, 300}[w.rng.IntN(5)]*time.Second)
		if len(w.limits) > 0 && w.rng.IntN(3) == 0 { // one that is in force, or was
			l = w.limits[w.rng.IntN(len(w.limits))].Limit
			l.Lease = 0
		}
		b.Limits = append(b.Limits, l)
	}
	if b.Validate() != nil {
		return
	}
	w.do(Command{PutBudget: &PutBudget{Budget: b}})
	w.do(Command{PutBudget: &PutBudget{Budget: budget.Budget{Name: "child", Keyed: true, Parent: "b",
		Limits: []budget.Limit{limitOfKind(budget.KindWindow, 1e6, time.Hour)}}}})
	w.noteLimits(w.state.budgets["b"].states)
}

// noteLimits records which limits are in force. A new one inherits every admission that a retired
// limit would still count, except those that predates excludes.
func (w *editLedger) noteLimits(inForce []*ledger.Limit) {
	w.edits++
	active := slices.DeleteFunc(slices.Clone(w.limits), func(l *ledgerLimit) bool { return l.retired })
	for _, l := range w.limits {
		i := slices.IndexFunc(inForce, func(m *ledger.Limit) bool { return m.Serial() == l.serial })
		if !l.retired {
			l.beforeRetirement = w.admissions
			l.lastEdit, l.siblings = w.edits, active
		}
		if l.retired = i < 0; !l.retired && l.Limit != inForce[i].Spec() {
			l.Limit = inForce[i].Spec()
			l.noteSize()
			if l.Refills() { // the model has one rate per bucket
				l.own, l.inherited = nil, nil
			}
		}
	}
	for _, m := range inForce {
		if slices.ContainsFunc(w.limits, func(l *ledgerLimit) bool { return l.serial == m.Serial() }) {
			continue
		}
		l := &ledgerLimit{Limit: m.Spec(), serial: m.Serial(), keyed: w.state.budgets["b"].Keyed,
			absorbed: map[*admission][]*ledgerLimit{}, beforeCreation: w.admissions}
		l.noteSize()
		for _, a := range w.admissions {
			if !w.predates(a, l) && slices.ContainsFunc(w.limits, func(old *ledgerLimit) bool {
				return old.retired && old.counts(a, w.now) && slices.Contains(old.passesOn(l), a)
			}) {
				l.inherited = append(l.inherited, a)
				l.absorbed[a] = w.absorbers(a, l)
			}
		}
		l.inheritedAtCreation = l.inherited
		w.limits = append(w.limits, l)
	}
}

func (w *editLedger) reserve() {
	p := w.state.budgets["b"]
	if p == nil {
		return
	}
	a := &admission{w.now, []string{"k", "l"}[w.rng.IntN(2)], budget.Credits(1 + w.rng.IntN(20))}
	c := reserveOf(byte(len(w.admissions)+1), "child", a.n)
	if p.Keyed && w.rng.IntN(2) == 0 {
		c.Reserve.Whom.Budget = "b"
	}
	c.Reserve.Whom.Key = a.key
	c.Reserve.TTL = []time.Duration{0, 0, time.Millisecond, time.Second, time.Hour}[w.rng.IntN(5)]
	if w.do(c).Code != CodeDone {
		return
	}
	w.admissions = append(w.admissions, a)
	for _, l := range w.limits {
		if !l.retired {
			l.own = append(l.own, a)
			w.check(l, a.key)
		}
	}
}

func (w *editLedger) settle() {
	if len(w.admissions) == 0 {
		return
	}
	i := len(w.admissions) - 1 - w.rng.IntN(min(3, len(w.admissions)))
	w.admissions[i].n = budget.Credits(w.rng.Int64N(int64(w.admissions[i].n) + 1))
	w.do(settleOf(byte(i+1), w.admissions[i].n))
}

// check fails if the latest admission exceeds a limit. In an interval, a bucket admits its refill
// and its burst, or what it inherited if that is more.
func (w *editLedger) check(l *ledgerLimit, key string) {
	var used, inherited budget.Credits
	for i, a := range slices.Backward(slices.Concat(l.inherited, l.own)) {
		if l.keyed && a.key != key || !l.counts(a, w.now) {
			continue
		}
		if used += a.n; i < len(l.inherited) {
			inherited += a.n
			w.inherited++
		}
		most := l.Amount
		if l.Refills() {
			most = max(l.Burst, inherited) + l.Amount*budget.Credits(w.now-a.at)/budget.Credits(l.Per)
		}
		for _, old := range l.absorbed[a] { // the interval has had the old bucket's size and rate too
			refill := math.Ceil(max(l.fastestRate, old.fastestRate) * float64(w.now-a.at))
			most = max(most, max(old.largestBurst, l.Burst, inherited)+budget.Credits(refill))
		}
		if used > most+w.raisedBurst(l, a) {
			w.t.Fatalf("%s\nlimit %d, %+v, has admitted %d for key %q since %v, want at most %d",
				w.log.String(), l.serial, l.Limit, used, key, clock(a.at), most)
		}
	}
}

// TestEditsAgainstLedger edits up to three limits of one metric at random, between reservations
// with window leases and timed leases, and settlements. No limit admits more than its amount,
// counting what it inherits: see noteLimits, absorbers and raisedBurst.
func TestEditsAgainstLedger(t *testing.T) {
	tier.Long(t)
	runs, withSnapshots, base := sample(1000), sample(10), testseed.Get(t)
	inherited := 0
	for seed := range runs {
		r := openReplicas(t)
		w := &editLedger{t: t, rng: rand.New(rand.NewPCG(6+base, uint64(seed))), state: r.a}
		w.apply = func(at budget.Instant, c Command) Result {
			if seed < withSnapshots { // a second replica is restored before every entry
				return r.at(t, at, c)[0]
			}
			return r.a.applyAt(at, c)[0]
		}
		fmt.Fprintf(&w.log, "seed %d\n", seed)
		w.now = budget.Instant(w.rng.Int64N(int64(time.Hour)))
		w.do(upgradeTo(version9))
		for range 60 {
			w.now = w.now.Add([]time.Duration{0, 0, 1, time.Second / 3, 2 * time.Second,
				15 * time.Second}[w.rng.IntN(6)])
			[]func(){w.edit, w.settle, w.reserve, w.reserve, w.reserve}[w.rng.IntN(5)]()
		}
		if err := Check(w.state); err != nil {
			t.Fatalf("%s\n%v", w.log.String(), err)
		}
		inherited += w.inherited
	}
	if inherited < runs {
		t.Errorf("only %d checks in %d runs counted inherited usage", inherited, runs)
	}
}
