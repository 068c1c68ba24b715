package twin

import (
	"cmp"
	"math"
	"slices"
)

// Sliding limits and buckets bound every interval of time (AnyInterval), whatever the windows and
// leases. So the admissions alone are judged, in their order on the time axis (placement.go).
//
// A process's file may tell an admission long after others of the time. But the admissions of a
// window are before those of the next (NoCarryOver), and when a window's leases are over all of
// them are known. So they are judged window by window, when all before are over. Admissions on
// timed leases may be later than those of the next window, and then wait to be judged with them.

// judge takes the admissions of an account in the order of the axis. It returns what was admitted
// in the fullest interval that ends with s, and what that may be.
type judge interface {
	take(s *spend) (admitted, bound int64)
}

// spend is an admit event: n credits anywhere in the interval [first, last] of the axis.
type spend struct {
	at          evidence // nil once it was judged
	first, last int64
	n, bound    int64  // bound: the amount in force when its lease was granted
	session     uint64 // 0 for an admission from parts
	reading     int64  // the event's First, on the holder's clock
	// openReservation is the reservation that may still refund it, or 0.
	openReservation uint64
}

// watch is one account of a sliding limit or a bucket, over all of its windows.
type watch struct {
	limit   *limit
	key     string
	queue   []*account // its windows that are not judged yet, oldest first
	newest  int64      // the last window in which its leases may be spent
	late    []spend    // admissions after the end of the window that was judged last
	timed   bool       // it had a timed lease
	judge   judge
	fullest IntervalTally
	before  []*generation // of limits whose leases may have been spent meanwhile
	taken   int64         // what was spent of these until then was judged

	deferred *deferred // nil unless the limit has had parts
}

// watches are those of a limit, by key.
type watches map[string]*watch

// IntervalTally is the interval of an account of a sliding limit or a bucket in which the largest
// part was admitted of what may be in any such interval; or the instant at which the largest part
// of an account of slots was believed to be held.
type IntervalTally struct {
	Kind   string `json:"kind"` // KindSliding, KindBucket or KindSlots
	Budget string `json:"budget"`
	Metric string `json:"metric"`
	Key    string `json:"key,omitempty"`
	Limit  uint64 `json:"limit"`
	Per    int64  `json:"per"`
	// Bound is the largest amount in force, or the burst.
	Bound int64 `json:"bound"`
	// Admitted is in an interval as long as the period; or the least burst of a bucket that would
	// have let through all that was admitted.
	Admitted int64 `json:"admitted"`
}

// tallyOf returns an empty tally of an account.
func tallyOf(l *limit, key string) IntervalTally {
	return IntervalTally{Kind: l.name, Budget: l.budget, Metric: l.metric, Key: key, Limit: l.serial,
		Per: l.per}
}

// fill notes that so much was admitted of what may be, if nothing was fuller before. It reports
// whether that is so.
func (t *IntervalTally) fill(admitted, bound int64) bool {
	if t.Bound > 0 && !fuller(admitted, bound, t.Admitted, t.Bound) {
		return false
	}
	t.Admitted, t.Bound = admitted, bound
	return true
}

// reportInterval puts a tally into the report, if it is the fullest of all accounts.
func (m *model) reportInterval(t IntervalTally) {
	if f := m.report.FullestInterval; f == nil || fuller(t.Admitted, t.Bound, f.Admitted, f.Bound) {
		fullest := t // so that t does not escape
		m.report.FullestInterval = &fullest
	}
}

// watch has the admissions on a new lease judged.
func (m *model) watch(g *lease, of *watches) {
	a := g.account
	l := a.window.limit
	w := of.of(l, a.key)
	w.newest, w.timed = max(w.newest, l.windowAt(g.ends-1)), w.timed || g.timed != nil
	if a.watch != nil {
		return
	}
	a.watch = w
	if len(w.queue) == 0 {
		m.watched[w] = true
	}
	w.queue = append(w.queue, a)
}

// of returns the watch of a key, and starts one if there is none.
func (ws *watches) of(l *limit, key string) *watch {
	w := (*ws)[key]
	if w == nil {
		w = &watch{limit: l, key: key, judge: l.kind.judge(l.m, key), fullest: tallyOf(l, key),
			before: l.before}
		if len(w.before) > 0 {
			w.taken = l.m.instantOf(l.born) + l.m.axisSlack()
		}
		if *ws == nil {
			*ws = make(watches)
		}
		(*ws)[key] = w
	}
	return w
}

// judged is called when nothing more is known to come of a's window.
func (m *model) judged(a *account) {
	a.told = true
	w := a.watch
	if w == nil {
		return
	}
	for len(w.queue) > 0 && w.queue[0].told {
		m.judge(w, w.queue[0])
		w.queue = slices.Delete(w.queue, 0, 1)
	}
	if len(w.queue) == 0 {
		delete(m.watched, w)
	}
}

// judge holds the admissions of one of w's windows against AnyInterval.
func (m *model) judge(w *watch, a *account) {
	left := m.endOf(a.window)
	if w.timed {
		left = w.holdBack(a, left)
	}
	if d := w.deferred; d != nil {
		d.add(a.spent)
		a.spent, d.complete = nil, left
		return
	}
	a.spent = append(a.spent, w.takeBefore(left)...)
	slices.SortFunc(a.spent, func(s, t spend) int {
		return cmp.Or(cmp.Compare(s.last, t.last), cmp.Compare(s.first, t.first))
	})
	for i := range a.spent {
		m.judgeSpend(w, &a.spent[i])
	}
	if j, is := w.judge.(*slidingJudge); is {
		j.coalesce(w.limit.gridCell(), m.spendCapacity())
	}
	a.spent = nil
}

// takeBefore returns the admissions of replaced limits up to an instant that are not judged yet.
func (w *watch) takeBefore(until int64) []spend {
	from := w.taken
	w.taken = max(from, until)
	return w.limit.spentBefore(w.before, w.key, from, until)
}

// judgeSpend checks the intervals that end with an admission.
func (m *model) judgeSpend(w *watch, s *spend) {
	admitted, bound := w.judge.take(s)
	if bound == 0 { // the limit had not granted anything yet: it bounds what is spent from then on
		return
	}
	if m.overshot == nil {
		m.overshot = checkAnyInterval(w, s, admitted, bound)
	}
	if w.fullest.fill(admitted, bound) {
		m.reportInterval(w.fullest)
	}
}

// holdBack leaves a the admissions that none of a later window can precede, and returns the instant
// up to which it has all. If no later window has a lease, that is all of them: the timed leases of
// a have expired, so any new lease is spent later.
func (w *watch) holdBack(a *account, left int64) int64 {
	all := a.spent
	if len(w.late) > 0 {
		all = append(w.late, a.spent...)
	}
	a.spent, w.late = all[:0], nil
	for _, s := range all {
		if len(w.queue) == 1 {
			left = max(left, s.last)
		}
		if s.last > left {
			w.late = append(w.late, s)
		} else {
			a.spent = append(a.spent, s)
		}
	}
	return left
}

// judgeStuck judges the windows of w that were over a horizon ago: their leases were taken, and
// never said to be over, which does not hold up the windows after them.
func (m *model) judgeStuck(w *window) {
	for _, a := range w.accounts {
		if !a.told {
			m.judged(a)
		}
	}
}

// judgeRest judges what is left when all files are at their ends.
func (m *model) judgeRest() *Violation {
	rest := make([]*watch, 0, len(m.watched))
	for w := range m.watched {
		rest = append(rest, w)
	}
	slices.SortFunc(rest, func(v, w *watch) int {
		return cmp.Or(cmp.Compare(v.limit.serial, w.limit.serial), cmp.Compare(v.key, w.key))
	})
	for _, w := range rest {
		for _, a := range slices.Clone(w.queue) {
			m.judged(a)
		}
	}
	for _, l := range m.withParts {
		m.judgeDeferred(l.parts.watch, math.MaxInt64)
	}
	return m.overshot
}

// recycle forgets those of which no interval reaches into the limit's window.
func (ws *watches) recycle(l *limit) {
	for key, w := range *ws {
		if len(w.queue) == 0 && w.deferred == nil &&
			(l.number-w.newest-1)*l.span > l.kind.memory(l.amount) {
			delete(*ws, key)
		}
	}
}
