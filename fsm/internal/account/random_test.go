package account

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
)

// TestRandom plays random histories of one key, and has the oracle judge every step.
func TestRandom(t *testing.T) {
	runSeeds(t, tier.Sample[uint64](450))
}

func runSeeds(t *testing.T, n uint64) {
	for seed := range testseed.Range(t, n) {
		r := newRun(t, seed)
		for range r.steps {
			r.step()
		}
	}
}

// run is one history. It stands in for the ledger, the calendar, the holders and the regions.
type run struct {
	*rand.Rand
	oracle
	t      *testing.T
	seed   uint64
	events []event

	a Account
	// lazy is a as it was last written. It is advanced only to be compared.
	lazy   Account
	leases []*holding

	// These options are drawn from the seed.
	steps    int
	pers     []time.Duration
	unit     Credits       // the size of a typical request
	grid     time.Duration // most durations are multiples of it
	calendar bool          // fixed windows differ in length
	busy     bool          // many small requests fill the lists
	actions  []func()
}

type event struct {
	at     Instant
	format string
	args   []any
}

func pick[T any](r *run, values ...T) T { return values[r.IntN(len(values))] }

func newRun(t *testing.T, seed uint64) *run {
	r := &run{Rand: rand.New(rand.NewPCG(seed, 1)), t: t, seed: seed, steps: 120}
	first := r.IntN(len(periods) - 2)
	r.pers = periods[first : first+3]
	if r.IntN(8) == 0 {
		r.pers = periods
	}
	r.unit = pick(r, 1, 1, 1, 7, 1_000_003, budget.MaxAmount/100)
	r.grid = pick(r, time.Nanosecond, time.Millisecond)
	r.calendar, r.busy, r.drift = r.IntN(3) == 0, r.IntN(12) == 0, pick[int64](r, 0, 2, 5, 5, 5)
	r.now = pick(r, 1, Instant(budget.MaxWait), 1_800_000_000*Instant(time.Second))

	r.actions = slices.Repeat([]func(){r.request, r.request, r.giveBack, r.wait, r.wait}, 4)
	if r.busy {
		r.steps, r.actions = 500, slices.Repeat([]func(){r.request, r.wait}, 60)
		r.actions = append(r.actions, slices.Repeat([]func(){r.giveBack}, 10)...)
	}
	r.actions = append(r.actions, r.retry, r.retry, r.renew, r.moveCalendar)
	for _, f := range []func(){r.change, r.change, r.change, r.credit, r.overrun, r.overspend,
		r.reset, r.moveRegionalPart} {
		if r.IntN(2) == 0 { // a run without some features judges the others more strictly
			r.actions = append(r.actions, f)
		}
	}

	r.edit(r.configure(Limit{Kind: Kind(r.IntN(5))}, r.amount(), r.amount(), pick(r, r.pers...)), 0)
	r.window = r.fixedWindow(r.now)
	r.a.Init(r.limit, r.window, r.now)
	r.a.CopyTo(&r.lazy)
	r.note("init %+v", r.limit)
	return r
}

func (r *run) note(format string, args ...any) {
	r.events = append(r.events, event{r.now, format, args})
}

func (r *run) failf(format string, args ...any) {
	var b strings.Builder
	for _, e := range r.events[max(0, len(r.events)-40):] {
		fmt.Fprintf(&b, "%d: %s\n", e.at, fmt.Sprintf(e.format, e.args...))
	}
	r.t.Fatalf("%s=%d: %s\n%s%+v", testseed.Env, r.seed, fmt.Sprintf(format, args...), &b, r.a)
}

func (r *run) step() {
	pick(r, r.actions...)()
	r.judge()
}

// judge checks the account's shape, and both sides of Left.
func (r *run) judge() {
	if err := r.a.Check(); err != nil {
		r.failf("%v", err)
	}
	if r.a.At != r.now || r.a.Window != r.window {
		r.failf("window: want %v at %d", r.window, r.now)
	}
	left := r.a.Left()
	if left > 0 && left > r.atMost() {
		r.failf("upper bound: %d are left, want at most %d", left, r.atMost())
	}
	least := r.atLeast()
	if left < least-r.a.Debt {
		r.failf("lower bound: %d are left, want at least %d", left, least-r.a.Debt)
	}
	if r.a.Debt > 0 && least > 0 && r.limit.Kind != Bucket {
		r.failf("lower bound: there is room to repay %d", least)
	}
}

// noteMerges tells the oracle which lists are full, and checks their bounds.
func (r *run) noteMerges() {
	inWindow := maxHistory
	if r.limit.Kind == Sliding {
		inWindow = maxSliding
	}
	spent := r.a.Spent.List
	i := r.a.Spent.search(r.since())
	for _, l := range []struct {
		list []Charge
		most int
		from Instant
	}{{spent[:i], maxHistory, -Never}, {spent[i:], inWindow, r.since()},
		{r.a.Open.List, maxOpen, r.now}} {
		if l.from == r.now && r.limit.Kind == Slots || len(l.list) < l.most {
			continue
		}
		if len(l.list) > l.most {
			r.failf("size: %d charges after %d, want at most %d", len(l.list), l.from, l.most)
		}
		r.mayMerge(l.from, l.list[len(l.list)-1].End)
	}
}

// write changes the account, and logs the debt that this repays. f returns the debt that it adds.
func (r *run) write(f func() (debt Credits)) {
	r.compareLazy()
	debt := r.a.Debt
	debt += f()
	r.noteInheritedHit()
	r.noteRepayment(debt - r.a.Debt)
	r.forget()
	r.noteMerges()
	r.a.CopyTo(&r.lazy)
}

// noteRepayment logs debt that has just become usage, for which there must be room.
func (r *run) noteRepayment(n Credits) {
	if n <= 0 {
		return
	}
	r.use(n)
	if r.limit.Kind == Bucket { // its refill may have paid a part of the first credit
		r.log[len(r.log)-1].n--
	} else if most := r.atMost(); most < 0 {
		r.failf("upper bound: a repayment of %d exceeds the limit by %d", n, -most)
	}
}

// use logs credits that are spent now.
func (r *run) use(n Credits) {
	r.hit()
	if r.window != (Window{}) && r.window.Start == r.now {
		r.add(0, n, r.now+1)
	} else {
		r.add(0, n, r.now)
	}
}

// hit opens a first-hit window, unless one is open.
func (r *run) hit() {
	if r.limit.Kind == FirstHit && r.window == (Window{}) {
		r.window = Window{r.now, r.now.Add(r.limit.Per)}
	}
}

// noteInheritedHit takes over a first-hit window that a lease of an earlier limit has opened by
// being spent. Its start is read from the account, because charges are rounded and merged.
func (r *run) noteInheritedHit() {
	w := r.a.Window
	if r.limit.Kind == FirstHit && r.window == (Window{}) && w.Start < r.now && len(r.terms) > 1 &&
		w.length() == r.limit.Per {
		r.window = w
	}
}

// duration returns a time of up to d.
func (r *run) duration(d time.Duration) time.Duration {
	d = 1 + time.Duration(r.Int64N(int64(max(d, 1))))
	if d > r.grid {
		d -= d % r.grid
	}
	return d
}

// wait lets time pass, often until just before or at an instant at which the account changes.
func (r *run) wait() {
	reach := min(reachOf(r.limit), budget.MaxPer)
	t := r.now.Add(r.duration(pick(r, reach/50, reach/10, reach/10, reach/2, reach, 4*reach)))
	if r.busy {
		t = r.now.Add(r.duration(reach / 90))
	} else if len(r.log) > 0 && r.IntN(3) == 0 {
		e := r.log[max(0, len(r.log)-1-r.IntN(6))]
		t = pick(r, e.end, e.latest, e.latest.Add(r.limit.Per), r.window.End) - Instant(r.IntN(2))
	}
	if t <= r.now || t > maxInstant/2 {
		return
	}
	r.note("wait %v", t.Sub(r.now))
	// The oracle learns of repayments and merges by stopping wherever the account may make one.
	for i := 0; i < 50 && r.a.nextEvent() < t; i++ {
		r.advance(r.a.nextEvent())
	}
	r.advance(t)
	if r.IntN(4) == 0 { // as the ledger does before most decisions
		r.a.Edit(r.limit, r.window)
	}
	if r.a.Idle() && r.IntN(2) == 0 {
		r.note("sweep")
		r.a.Init(r.limit, r.window, r.now)
	}
}

func (r *run) advance(t Instant) {
	from, debt, exact := r.now, r.a.Debt, t <= r.a.nextEvent()
	if next := r.fixedWindow(max(t, r.window.End.Add(r.limit.Per/2))); t >= r.window.End {
		if next.Start.Sub(r.window.End) < r.limit.Per/2 && r.limit.Kind == Fixed {
			next.Start = r.window.End // which may have moved
		}
		r.window = next
	}
	r.now = t
	r.catchUp(&r.a)
	r.noteInheritedHit()
	switch paid := debt - r.a.Debt; {
	case debt > 0 && r.limit.Kind == Bucket:
		refill := whole(mul(perNanosecond(r.limit.Amount-r.limit.HeldRate, r.limit.Per), t-from))
		if paid < min(debt, refill) || paid > refill+1 {
			r.failf("debt: a refill of %d has paid %d of %d", refill, paid, debt)
		}
		r.log = append(r.log, &entry{gauged: paid, end: from, latest: from})
	case exact:
		r.noteRepayment(paid)
	case paid > 0: // at unknown times
		r.window = r.a.Window
		r.add(0, paid, t+1).n = 0
	}
	r.forget()
	if !exact { // a list may have been full on the way
		r.mayMerge(-Never, t)
	}
	r.noteMerges()
}

func (r *run) catchUp(a *Account) {
	if r.limit.Kind == Fixed {
		a.Align(r.window)
	}
	a.Advance(r.now)
}

// fixedWindow returns the window that contains t if the limit is Fixed. The bounds of calendar
// windows are up to a tenth of a period late.
func (r *run) fixedWindow(t Instant) Window {
	if r.limit.Kind != Fixed {
		return Window{}
	}
	per := Instant(r.limit.Per)
	bound := func(k Instant) Instant {
		if !r.calendar {
			return k * per
		}
		return k*per + (k*3%5)*(per/40)
	}
	k := t / per
	if t < bound(k) {
		k--
	}
	return Window{bound(k), bound(k + 1)}
}

// compareLazy checks that an account that was not visited since its last write has the same state.
func (r *run) compareLazy() {
	before := r.lazy
	var lazy Account
	r.lazy.CopyTo(&lazy)
	r.catchUp(&lazy)
	// The bounds of calendar windows that an account has not seen are assumed.
	assumed := r.calendar && r.limit.Kind == Fixed && before.Window.End < r.window.Start
	if assumed && before.Debt > 0 && max(before.Open.lastEnd(), before.Extra.lastEnd()) > 0 {
		return
	}
	same := lazy.Left() == r.a.Left() && lazy.Debt == r.a.Debt && lazy.Window == r.a.Window &&
		slices.Equal(lazy.Extra.List, r.a.Extra.List) && lazy.LastReset == r.a.LastReset
	skipped := before.Debt > 0 && (assumed || r.now.Sub(before.At) > r.limit.Per)
	merged := len(before.Open.List)+len(before.Spent.List) > maxHistory ||
		len(r.a.Spent.List) >= maxHistory
	if !merged && !skipped {
		same = same && slices.Equal(lazy.Open.List, r.a.Open.List) && lazy.Idle() == r.a.Idle() &&
			slices.Equal(lazy.Spent.List, r.a.Spent.List) && slices.Equal(lazy.Gauges, r.a.Gauges)
	}
	if !same {
		r.failf("lazy and eager: the lazy account is\n%+v", lazy)
	}
}

// retry checks that ReadyAt returns the first instant at which a request fits, in few steps.
func (r *run) retry() {
	n := pick(r, r.a.Left()+1, r.a.Left()+r.unit, r.limit.Capacity(), r.amount())
	var changes []Change
	for at := r.now; len(changes) < 3 && r.IntN(3) == 0; {
		at = at.Add(r.duration(reachOf(r.limit)))
		l := r.limit
		l.Amount = r.amount()
		if l.Kind == Bucket {
			l.Burst = r.amount()
		}
		changes = append(changes, Change{at, l})
	}
	r.note("retry %d with %+v", n, changes)
	var c Account
	r.a.CopyTo(&c)
	for steps := 0; c.Left() < n && c.notReadyBefore(n) <= r.now.Add(budget.MaxWait); steps++ {
		if steps > 500 {
			r.failf("retry: too many steps")
		}
		c.Advance(c.notReadyBefore(n))
	}

	ready := r.a.ReadyAt(n, changes, &c)
	last := min(ready, r.now.Add(budget.MaxWait))
	probes := []Instant{last, last - 1, r.window.End, r.a.Extra.firstEnd() - 1,
		r.now.Add(r.duration(last.Sub(r.now)))}
	for _, change := range changes {
		probes = append(probes, change.At-1, change.At)
	}
	for _, t := range probes {
		if t < r.now || t > last {
			continue
		}
		r.a.CopyTo(&c)
		for _, change := range changes {
			if change.At <= t {
				c.Advance(change.At)
				c.Edit(change.Limit, c.Window)
			}
		}
		c.Advance(t)
		if (c.Left() >= n) != (t == ready) {
			r.failf("retry: ready at %d, but %d are left at %d", ready, c.Left(), t)
		}
	}
}
