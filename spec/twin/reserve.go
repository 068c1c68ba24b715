package twin

import (
	"cmp"
	"maps"
	"slices"

	"github.com/leased-io/leased/trace"
)

// A reservation is an admission that may turn out to have used less. Its credits count as admitted
// until it is settled, so that what is proved of admissions holds at every instant. What it did not
// use was never admitted, as far as the proof goes: the credit goes back to its lease, once, and
// may be admitted while that lives.
//
// What was used beyond that was used without a lease. It is owed, and its session admits nothing
// of that limit before it is repaid.

// reserved is what a reservation took of a lease, and when.
type reserved struct{ n, at int64 }

// debtor names a limit as its holder does.
type debtor struct {
	budget, metric string
	per            int64
}

// names reports whether a debt under this name can be one of l. Slots have no debts.
func (d debtor) names(l *limit) bool {
	return l.name != KindSlots && d == debtor{l.budget, l.metric, l.per}
}

// debt is what a session owes of a limit, and since when.
type debt struct {
	n, since int64
	serial   uint64 // of the limit that had the debtor's name at that time; 0: none
	// ambiguous says that the holder may know of several limits with the debtor's name. It does not
	// record which of them it owes, so the debt is not checked.
	ambiguous bool
	// lastLease is the newest lease at the latest removal of one of those limits. A holder that
	// accepts a later lease has learned of the removal.
	lastLease uint64
	// removed says that its limit was removed, so that n is only an upper bound.
	removed bool
}

// gaveUp is a part of a lease that its holder gave up, and how much it kept to give up later: what
// open reservations have taken.
type gaveUp struct {
	n, kept  int64
	previous *gaveUp // a slice would enlarge every lease
}

// mayGiveUp reports whether a holder may give up more of a lease than it has.
func (g *lease) mayGiveUp() bool {
	return g.lastGaveUp == nil || g.lastGaveUp.kept > 0
}

// gaveThatUp reports whether a holder gave up what is returned. Rules before version 3 keep nothing
// for a later return.
func (g *lease) gaveThatUp(e *trace.Event) bool {
	if g.slots != nil {
		return g.givenUp >= e.Amount
	}
	for u := g.lastGaveUp; u != nil; u = u.previous {
		if u.n == e.Amount && (u.kept == e.Kept || e.Kept == 0) {
			return true
		}
	}
	return false
}

// reserve notes an admission that is for a reservation.
func (g *lease) reserve(p *process, e *trace.Event) *Violation {
	if e.Reservation == 0 {
		return nil
	}
	if _, again := g.reserved[e.Reservation]; again && !p.gap {
		return refuse("Admit", "Reserved", "reservation %d takes credits of lease %d again",
			e.Reservation, g.id)
	}
	if g.reserved == nil {
		g.reserved = make(map[uint64]reserved)
	}
	g.reserved[e.Reservation] = reserved{n: e.N, at: e.First}
	return nil
}

// refund settles a reservation: n of what it took of a lease were not used.
func (m *model) refund(p *process, g *lease, e *trace.Event) *Violation {
	r, open := g.reserved[e.Reservation]
	switch {
	case !open && (p.gap || g.partial):
		return nil // what it took was lost in the gap
	case !open:
		return refuse("Refund", "Reserved",
			"reservation %d is refunded %d credits of lease %d; it took none, or was settled before",
			e.Reservation, e.N, g.id)
	case e.N > r.n:
		return refuse("Refund", "Amount",
			"reservation %d is refunded %d credits of lease %d; it took %d",
			e.Reservation, e.N, g.id, r.n)
	}
	delete(g.reserved, e.Reservation)
	settleSpend(g.account.spent, e, r.n)
	settleSpend(g.ahead, e, r.n)
	if g.limit.retired != nil {
		settleSpend(g.limit.retired.spent[g.key], e, r.n)
	}
	if e.N == 0 {
		m.counts.step(refundsNone)
		return nil
	}
	a := g.account
	g.admitted -= e.N
	m.spentAt(p, g, r.at, -e.N)
	a.tally.Admitted -= e.N
	g.timed.admit(-e.N)
	m.report.Credits -= e.N
	m.counts.step(refunds)
	if g.limit != nil {
		m.counts.proved[g.limit.theorem()][admits] -= e.N
	}
	return nil
}

// discountOpenReservations refunds the open reservations of a process whose file is unfinished. The
// process may have refunded and returned their credits after the file's last event, and others may
// have spent them again. The report therefore does not count those credits as admitted.
func (m *model) discountOpenReservations(p *process) (v *Violation) {
	for _, g := range m.leasesOf(func(g *lease) bool {
		return g.session.process == p && g.state == leaseHeld && len(g.reserved) > 0
	}) {
		for _, id := range slices.Sorted(maps.Keys(g.reserved)) {
			refund := trace.Event{Session: g.session.id, Reservation: id, N: g.reserved[id].n}
			v = cmp.Or(v, m.refund(p, g, &refund))
		}
	}
	if p.gap { // The reservations of parts are unknown after a gap.
		return v
	}
	for _, s := range m.sessions { // The order is irrelevant, since each spend becomes 0.
		if s.process != p {
			continue
		}
		for _, sp := range s.parts {
			for _, id := range slices.Sorted(maps.Keys(sp.holder.reserved)) {
				refund := trace.Event{Session: s.id, Reservation: id, N: sp.holder.reserved[id].n}
				v = cmp.Or(v, m.refundParts(p, sp, &refund))
			}
		}
	}
	return v
}

// settleSpend applies a refund to the admission of n credits that its reservation made.
func settleSpend(spent []spend, refund *trace.Event, n int64) {
	for i := len(spent) - 1; i >= 0; i-- {
		s := &spent[i]
		if s.openReservation == refund.Reservation && s.session == refund.Session && s.n == n {
			s.n, s.openReservation = n-refund.N, 0
			return
		}
	}
}

// owe is what a session owes of a limit from now on. fell says that the violation is a debt that
// has fallen below the limit in force; the debt is not recorded then.
func (m *model) owe(p *process, at *Located) (fell bool, v *Violation) {
	e := &at.Event
	s, v := m.speaker("Owe", p, at)
	if v != nil {
		return false, v
	}
	if s == nil { // the session ended long ago, but the report must still mention the debt
		m.counts.step(owes)
		return false, nil
	}
	of := debtor{e.Budget, e.Metric, e.Per}
	if of.budget == "" {
		of.budget = s.owner.budget
	}
	var limit int64
	var serial, lineage uint64
	for _, l := range m.inForce {
		if of.names(l) {
			serial, lineage = l.serial, l.lineage
			key, _ := m.families.key(s.owner, l.budget)
			limit = max(limit, m.lowestDebtCap(l, key, s.debts[of]))
		} else if _, moved := s.debts[debtor{l.budget, l.metric, l.per}]; moved {
			// A later edit may bring the old name back, with a smaller debt.
			m.markRemovedDebts(s, l, m.lastLimit)
		}
	}
	before := s.debts[of]
	// After an edit, the event may be about another limit with the same name.
	ambiguous := before.ambiguous && s.lastLease <= before.lastLease || m.isAmbiguous(of)
	// If the limit was created after the debt was recorded, that debt may be on a removed limit.
	forgiven := before.removed || lineage > before.serial
	known := !p.gap && !forgiven && !before.ambiguous && !ambiguous
	if known && e.N < before.n && (limit == 0 || e.N < limit) {
		return true, refuse("Owe", "Forgotten", "session %d owes %d %s of budget %s, and owed %d",
			s.id, e.N, of.metric, of.budget, before.n)
	}
	if s.debts == nil {
		s.debts = make(map[debtor]debt)
	}
	if s.debts[of] = (debt{n: e.N, since: e.At, serial: serial}); ambiguous {
		s.debts[of] = debt{ambiguous: true, lastLease: before.lastLease}
	}
	s.line = nil // what is owed of one level may be held of another
	m.counts.step(owes)
	return false, nil
}

// lowestDebtCap returns the lowest amount to which a holder may cap a key's debt on l. For a paced
// bucket the cap is the configured burst. The trace has only the capacity, which stands for any
// burst from 1 to the capacity. Only an edit or a re-created limit can lower that cap.
func (m *model) lowestDebtCap(l *limit, key string, d debt) int64 {
	edited := l.edited || l.lineage != l.serial || d.serial != l.serial
	if size := l.sizeOf(key); edited && m.mayBePaced(l, size.amount, size.burst) {
		return 1
	}
	return min(l.kind.most(l.amount), l.whole(key))
}

// isAmbiguous reports whether several limits in force have a debtor's name.
func (m *model) isAmbiguous(of debtor) bool {
	n := 0
	for _, l := range m.inForce {
		if of.names(l) {
			n++
		}
	}
	return n > 1
}

// markAmbiguousDebts is called before a limit is removed. If its name is ambiguous, it stays so for
// each open session, until the holder accepts a later lease and then records a debt.
func (m *model) markAmbiguousDebts(l *limit) {
	of := debtor{l.budget, l.metric, l.per}
	if !of.names(l) || !m.isAmbiguous(of) {
		return
	}
	for _, s := range m.sessions {
		if _, uses := m.families.key(s.owner, l.budget); uses || s.owner.budget == l.budget {
			if s.debts == nil {
				s.debts = make(map[debtor]debt)
			}
			s.debts[of] = debt{ambiguous: true, lastLease: m.lastLease}
		}
	}
}

// markRemovedDebts marks a session's debts on removed limits, when it uses the limit l.
// Its holder moves or forgives them without an event, once it learns of the removal. lastLimit is
// the newest limit that the holder can know of; a later one only reuses a name.
func (m *model) markRemovedDebts(s *session, l *limit, lastLimit uint64) {
	for of, d := range s.debts {
		// The holder may have forgiven the debt while no limit had its name.
		inherits := func(o *limit) bool {
			return of.names(o) && (o.lineage <= d.serial || d.serial == 0 && o == l)
		}
		isOwed := func(o *limit) bool {
			return o.serial == d.serial || inherits(o) && o.serial <= lastLimit
		}
		if !inherits(l) && !slices.ContainsFunc(m.inForce, isOwed) {
			d.removed = true
			s.debts[of] = d
		}
	}
}

// markDetachedDebts marks the debts on budgets that are no longer above their session's. A holder
// forgives them without an event.
func (m *model) markDetachedDebts() {
	for _, s := range m.sessions {
		for of, d := range s.debts {
			if !slices.Contains(m.families.line(s.owner.budget), of.budget) {
				d.removed = true
				s.debts[of] = d
			}
		}
	}
}

// owesNothing refuses an admission while its session owes something of that limit. Admissions may
// be told later than they were made, but not those of reservations.
func (s *session) owesNothing(l *limit, e *trace.Event) *Violation {
	if l == nil || l.name == KindSlots || len(s.debts) == 0 {
		return nil
	}
	d := s.debts[debtor{l.budget, l.metric, l.per}]
	if d.n > 0 && !d.removed && (e.Last > d.since || e.Reservation > 0) {
		return refuse("Admit", "Owing",
			"%d credits of limit %d are admitted, while the session owes %d", e.N, l.serial, d.n)
	}
	return nil
}

// repay is an admission in the place of the callers who had used what is owed.
func (m *model) repay(p *process, g *lease, at *Located) *Violation {
	paid := *at
	paid.Event.First, paid.Event.Last = at.Event.At, at.Event.At
	if v := m.admit(p, g, &paid); v != nil {
		return v
	}
	return m.reduceDebt(g.session, g.limit, at.Event.N)
}

// reduceDebt takes n repaid credits from what a session owes of a limit.
func (m *model) reduceDebt(s *session, l *limit, n int64) *Violation {
	of := debtor{l.budget, l.metric, l.per}
	d := s.debts[of]
	// The debt may have been read before the log had the second limit.
	if n > d.n && !d.ambiguous && !m.isAmbiguous(of) && !m.mayLackDebt(s, of) {
		return refuse("Owe", "Repaid", "session %d repays %d credits, and owed %d", s.id, n, d.n)
	}
	if d.n > 0 {
		d.n = max(0, d.n-n)
		s.debts[of] = d
	}
	if m.mayLackDebt(s, of) { // Levels cap debts differently, and the owe event may precede the file.
		s.line = nil
	}
	m.counts.step(repays)
	return nil
}
