package twin

import (
	"cmp"
	"container/heap"
	"slices"

	"github.com/leased-io/leased/trace"
)

// A timed lease of a sliding limit or a bucket has its own expiry, which may be before or after the
// end of the window that granted it. Its credits are charged to that expiry, or to the earlier
// instant that a report or a settlement moves them to (Charges!Grant, Charges!Told). The account of
// the granting window only keeps its tally.

// timedLeases is the cluster version that has timed leases.
const timedLeases = 7

// timedKind is a kind of limit that grants timed leases.
type timedKind interface {
	// maxTTL returns the longest timed lease before rounding, of a limit with that amount.
	maxTTL(amount int64) int64
	// move charges n credits of key to an earlier instant.
	move(key string, from, to, n int64)
	// frees reports whether more is left for key after exactly d than just before.
	frees(key string, now, d int64) (bool, step)
}

var (
	_ timedKind = (*slidingLimit)(nil)
	_ timedKind = (*bucketLimit)(nil)
)

// timed is what the model knows of a timed lease in addition. Each session keeps up to
// maxReturnable of them, so their size matters.
type timed struct {
	// moved are the credits that are charged to an instant before the expiry, or nil.
	moved *expiries
	// spent are the admissions, by the time since the attempt was sent. reports are the accepted
	// reports, by how long before the expiry the credits were spent.
	spent, reports expiries
	keyWindow      *keyWindow // nil unless the limit is a first-hit limit
}

// expiring is a heap of the timed leases that have not expired, with the earliest at its root.
type expiring []timedLease

type timedLease struct {
	ends  int64 // a copy, so that a comparison does not read the lease
	lease *lease
}

var _ heap.Interface = (*expiring)(nil)

func (h expiring) Len() int           { return len(h) }
func (h expiring) Less(i, j int) bool { return h[i].ends < h[j].ends }
func (h expiring) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *expiring) Push(x any)        { *h = append(*h, x.(timedLease)) }
func (h *expiring) Pop() any {
	last := (*h)[len(*h)-1]
	*h = slices.Delete(*h, len(*h)-1, len(*h))
	return last
}

// longestTimed returns the longest timed lease that l may grant now, or 0 if it grants none.
func (m *model) longestTimed(l *limit) int64 {
	k, ok := l.kind.(timedKind)
	if !ok || m.version < timedLeases {
		return 0
	}
	return rounded(k.maxTTL(l.amount))
}

// rounded returns an upper bound on the longest lease after its expiry is rounded up.
func rounded(maxTTL int64) int64 { return maxTTL + maxTTL/256 }

// mayLast is the guard for the duration of a new lease.
func (m *model) mayLast(l *limit, e *trace.Event) *Violation {
	if e.Until != 0 && e.Kind == trace.KindGrant {
		return m.mayExtend(l, e)
	}
	if k, is := l.kind.(*firstHitLimit); is {
		if v := k.mayEnd(e); v != nil {
			return v
		}
	}
	ends := l.kind.ends(m.T)
	if stale := l.staleAt(); stale < ends && (!m.upgrading() || e.TTL <= stale-m.T) {
		ends = stale
	}
	switch longest := m.longestTimed(l); {
	case e.Kind == trace.KindCharge && l.name == KindWindow && !e.Timed && e.TTL >= 1 &&
		e.TTL <= ends-m.T: // it counts for its whole window, and for a successor only until it expires
	case !e.Timed && e.TTL != ends-m.T:
		return refuse("Grant", "Ttl", "the lease was told %d ns; from %d to its end it has %d", e.TTL,
			m.T, ends-m.T)
	case e.Timed && (e.TTL < 1 || e.TTL > longest):
		return refuse("Grant", "Timed", "a timed lease of %d ns is granted; those of limit %d last at "+
			"most %d ns", e.TTL, l.serial, longest)
	}
	return nil
}

// beginTimed gives a new lease its own expiry.
func (m *model) beginTimed(g *lease) {
	g.timed, g.timedTerm = &timed{}, m.pools.newTerm(g.window)
	g.limit.lastExpiry = max(g.limit.lastExpiry, g.ends)
	heap.Push(&m.expiring, timedLease{g.ends, g})
	m.counts.step(grantsTimed)
}

// expireTimed closes the terms of the timed leases that have expired at T (NoCarryOver).
func (m *model) expireTimed() *Violation {
	for len(m.expiring) > 0 && m.expiring[0].ends <= m.T {
		g := heap.Pop(&m.expiring).(timedLease).lease
		if v := m.closeTerm(g.timedTerm); v != nil {
			return v
		}
		if !g.forgotten && g.isClosed() && g.doneWith() {
			m.forget(g)
		}
	}
	return nil
}

// term returns the interval of the log in which a lease may be spent.
func (g *lease) term() *window {
	if g.timed != nil {
		return g.timedTerm
	}
	return g.account.window
}

// isClosed reports whether the log has left both the lease's window and its term.
func (g *lease) isClosed() bool { return g.account.window.closed != nil && g.term().closed != nil }

// move charges n credits of a timed lease to an earlier instant than its expiry.
func (g *lease) move(to, n int64) {
	if to >= g.ends || n == 0 {
		return
	}
	if g.folded {
		x := g.foldedCharges()
		x.add(g.ends, -n)
		x.add(to, n)
	} else {
		if g.timed.moved == nil {
			g.timed.moved = &expiries{}
		}
		g.timed.moved.add(to, n)
	}
	g.limit.kind.(timedKind).move(g.key, g.ends, to, n)
}

// reportTimed takes a report that credits of a timed lease were spent before its expiry.
func (m *model) reportTimed(g *lease, at *Located) *Violation {
	e := &at.Event
	if e.Until < g.ends-e.Early || e.Until > g.ends {
		return refuse("Told", "Early", "credits of lease %d, which expires at %d, were spent %d ns "+
			"before that, and are charged to %d", g.id, g.ends, e.Early, e.Until)
	}
	g.move(e.Until, e.Amount)
	g.timed.reports.add(e.Early, e.Amount)
	g.lastReport = nil
	if g.state != leaseGone && !g.forgotten { // else it is checked at once
		g.lastReport = copyOf(at)
	}
	m.counts.step(toldTimed)
	return nil
}

// settleTimed charges the rest of a session's timed leases of a limit to the settlement.
func (m *model) settleTimed(s *session, e *trace.Event) *Violation {
	if e.Until < m.T {
		return refuse("Settle", "Until", "session %d settles limit %d at %d, and its leases are "+
			"charged to %d", s.id, e.Limit, m.T, e.Until)
	}
	for _, g := range s.returnable {
		if g.timed != nil && g.limit.serial == e.Limit && !g.limit.gone {
			g.move(e.Until, g.unreported())
		}
	}
	return nil
}

// noteSpent records that n credits were admitted so long after the attempt was sent. A negative n
// is a refund of such an admission. Beyond capacity, every second admission counts as made earlier.
func (t *timed) noteSpent(elapsed, n int64, capacity int) {
	list := t.spent.list
	if n < 0 { // its admission may count as made earlier
		for _, s := range slices.Backward(list) {
			if s.at <= elapsed && s.n >= -n {
				t.spent.add(s.at, n)
				return
			}
		}
		return
	}
	if len(list) >= capacity {
		t.mergeSpent(capacity / 2)
	}
	t.spent.add(elapsed, n)
}

// mergeSpent merges neighbouring admissions until at most n are left. Each then counts as made with
// the first of its group.
func (t *timed) mergeSpent(n int) {
	list := t.spent.list
	if len(list) <= n {
		return
	}
	group := (len(list) + n - 1) / n
	t.spent = expiries{list: make([]expiry, 0, n)}
	for i, s := range list {
		t.spent.add(list[i-i%group].at, s.n)
	}
}

// reportedTruly checks that the holder of a timed lease has reported no credit as spent before it
// was: had the lease expired that much earlier, it would still have been alive (R5 to R7).
func (m *model) reportedTruly(g *lease, at *Located) *Violation {
	drift := max(m.report.DriftPPM, g.session.process.header.DriftPPM)
	reported, spent, admissions := int64(0), int64(0), g.timed.spent.list
	for _, r := range slices.Backward(g.timed.reports.list) {
		life := lifeOf(g.ttl-r.at, drift)
		for ; len(admissions) > 0 && admissions[0].at < life; admissions = admissions[1:] {
			spent += admissions[0].n
		}
		if reported += r.n; reported > spent {
			v := refuse("Told", "Tick", "the holder of lease %d reported %d credits as spent %d ns "+
				"before the expiry; it had surely admitted no more than %d by then",
				g.id, reported, r.at, spent)
			v.Events = []Located{*at, *cmp.Or(g.lastReport, at)}
			return v
		}
	}
	return nil
}
