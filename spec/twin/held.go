package twin

import (
	"slices"

	"github.com/leased-io/leased/trace"
)

// To the log, a reservation that it holds itself is a session with one request, which is charged in
// the entry that opens it. Whoever reserved may be dead, and says nothing: so all that it was
// charged counts as spent, until it is settled. Then the difference goes back to the window that
// was charged, if that is open. What was used beyond is owed by the account, and charged to it in
// the name of another session, before anybody else is granted anything. What nobody settles in the
// lifetime of a reservation stays spent.

// tellsUse is the version of the rules from which on traces say what was used of reservations, and
// for which accounts sessions owe.
const tellsUse = 5

// expiresDebts is the version of the rules from which on the debt of an idle account expires.
const expiresDebts = 7

// reservesZero is the version of the rules from which on a reservation may have a cost of 0.
const reservesZero = 7

// mostOwing is how many accounts owe something before that, at most. What others would is forgiven.
const mostOwing = 100_000

// accountOf names an account, whatever its window.
type accountOf struct {
	limit uint64
	key   string
}

// owing is what an account owes, in the name of a session. It is between least and most: where the
// limit was lowered since, the log tells only with the next charge that no more is owed than that
// has.
type owing struct {
	session     *session
	least, most int64
	since       int64     // the cluster time of the last overrun
	overspend   overspend // in addition
}

// unowed is what a settlement in this entry has used beyond its reservation. The account owes it
// before the entry ends.
type unowed struct {
	accountOf
	n           int64
	at          Located
	isOverspend bool
}

// pledge is what a reservation was charged of an account. It may be settled long after its lease is
// forgotten.
type pledge struct {
	accountOf
	n int64
}

// pledgeOf returns what a reservation was charged of a limit. A cost of 0 leaves no grant in the
// trace, so from reservesZero on that may be nothing, of any limit for which the session has a key.
func (m *model) pledgeOf(s *session, serial uint64) (p pledge, ok bool) {
	if i := slices.IndexFunc(s.pledges, func(p pledge) bool { return p.limit == serial }); i >= 0 {
		return s.pledges[i], true
	}
	p.limit, ok = serial, true
	if l := m.limits[serial]; l != nil {
		former := s.owner // its budget may have another parent by now, or be deleted
		former.budget = l.budget
		p.key, ok = m.families.key(former, l.budget)
	}
	return p, ok && m.version >= reservesZero
}

// useOf is a reservation that is settled: how much it has used of a limit.
func (m *model) useOf(s *session, at *Located) *Violation {
	if m.version < tellsUse || m.entry.at.Event.Version != 0 { // or before that, in the same entry
		m.forgives = true
		return nil
	}
	e, l := &at.Event, m.limits[at.Event.Limit]
	p, ok := m.pledgeOf(s, e.Limit)
	if !ok {
		return refuse("Settle", "Pledged", "reservation %d used %d credits of limit %d, and was charged "+
			"none", s.id, e.N, e.Limit)
	}
	for _, g := range s.leases {
		if g.forgotten || g.limit.serial != e.Limit {
			continue
		}
		unused := max(0, g.amount-e.N)
		open := l != nil && g.term().closed == nil // or else it may come back, or may not
		if g.returned != unused && (g.returned > 0 || open) {
			return refuse("Settle", "Unused", "%d of %d credits were used that lease %d had reserved, and "+
				"%d came back", e.N, g.amount, g.id, g.returned)
		}
	}
	if e.N <= p.n {
		return nil
	}
	if l == nil {
		m.releaseDebt(p.accountOf, e.N-p.n)
		return nil
	}
	if m.isHold(s) {
		m.addOverspend(l, p.key, e.N-p.n)
		return nil
	}
	m.addDebt(l, p.key, e.N-p.n, at)
	return nil
}

// addDebt adds to the debt of an account. If that has no debt, it must have one before the entry
// ends.
func (m *model) addDebt(l *limit, key string, n int64, at *Located) {
	of := accountOf{l.serial, key}
	if o := m.owing[of]; o != nil {
		o.add(n, l.whole(key))
		o.since = m.T
		return
	}
	m.entry.unowed = append(m.entry.unowed, unowed{of, n, *at, false})
}

// releaseDebt records up to n credits that an account no longer owes. If its limit is removed, a
// successor may inherit them in this entry.
func (m *model) releaseDebt(of accountOf, n int64) {
	if m.entry.releasedDebts == nil {
		m.entry.releasedDebts = map[accountOf]int64{}
	}
	m.entry.releasedDebts[of] += n
}

// carryDebt passes a debt or an overrun of a removed limit to its successor.
func (m *model) carryDebt(e *trace.Event) *Violation {
	l, from := m.limits[e.Limit], accountOf{e.From, e.Key}
	if m.entry.releasedDebts[from] < e.N { // the trace has no key for a reservation of 0
		from.key = ""
	}
	if m.version < namesAccounts || l == nil || m.limits[e.From] != nil || e.N < 0 ||
		m.entry.releasedDebts[from] < e.N {
		return refuse("Settle", "Owed", "key %q of limit %d inherits a debt of %d, which it did not "+
			"owe to the removed limit %d", e.Key, e.Limit, e.N, e.From)
	}
	m.entry.releasedDebts[from] -= e.N
	m.addDebt(l, e.Key, e.N, &m.entry.at)
	return nil
}

// opensDebtor is the session in whose name an account owes what was used beyond a reservation.
func (m *model) opensDebtor(s *session, limit uint64, key string) *Violation {
	of := accountOf{limit, key}
	o, l := &owing{session: s, since: m.T}, m.limits[limit]
	if m.successor.restoring && l != nil { // the old cluster has incurred it, so it may expire soon
		o.since -= l.leastDebtLife()
	}
	m.entry.unowed = slices.DeleteFunc(m.entry.unowed, func(u unowed) bool {
		if u.accountOf == of && l != nil && u.isOverspend {
			o.overspend.add(l, u.n)
		} else if u.accountOf == of && l != nil {
			o.add(u.n, l.whole(key))
		}
		return u.accountOf == of
	})
	switch {
	case o.most > 0 || o.overspend.n > 0:
	case m.forgives:
		o.most = mostCredits
	default:
		return refuse("OpenSession", "Owes", "session %d is opened for what key %q owes of limit %d; "+
			"nothing was used beyond a reservation", s.id, key, limit)
	}
	m.owing[of], s.owes = o, of
	m.counts.step(owes)
	return nil
}

// add is that n more credits are owed, of a limit that has so many in all.
func (o *owing) add(n, whole int64) { o.least, o.most = min(o.least+n, whole), o.most+n }

// total returns the most that is owed, including overspend.
func (o *owing) total() int64 { return o.most + o.overspend.amount() }

// lowerOwing has no account owe more for certain than the limit has, which was changed.
func (m *model) lowerOwing(l *limit) {
	for of, o := range m.owing {
		if of.limit == l.serial {
			o.least = min(o.least, l.whole(of.key))
		}
	}
}

// whole returns what key has of a limit when nothing was granted.
func (l *limit) whole(key string) int64 {
	if l.burst > 0 {
		return l.burstOf(key)
	}
	return l.amountOf(key)
}

// repaysFirst checks a grant on an account that owes something: nobody else is granted anything.
func (m *model) repaysFirst(s *session, l *limit, at *Located) *Violation {
	e := &at.Event
	o := m.owing[accountOf{l.serial, e.Key}]
	switch {
	case s.until > 0 && (s.opened != m.index || e.Seq != 1):
		return refuse("Grant", "Reserved", "reservation %d is charged again after it was made", s.id)
	case o == nil:
		if s.until > 0 {
			s.pledges = append(s.pledges, pledge{accountOf{l.serial, e.Key}, e.Amount})
		}
		return nil
	case o.session != s:
		return refuse("Grant", "Owing", "session %d was granted %d credits of limit %d, of which key %q "+
			"owes %d", s.id, e.Amount, l.serial, e.Key, o.total())
	case e.Amount > min(o.most, l.whole(e.Key))+o.overspend.amount() || e.Seq != s.decided+1:
		return refuse("Grant", "Owed", "%d credits of limit %d are charged for what key %q owes, which "+
			"is %d", e.Amount, l.serial, e.Key, o.total())
	}
	n := o.overspend.reduce(e.Amount)
	o.least, o.most = max(0, o.least-n), min(o.most, l.whole(e.Key))-n
	m.counts.step(repays)
	return nil
}

// endsReservation checks the end of a session that stands for a reservation, or for what is owed.
func (m *model) endsReservation(s *session, settled bool) *Violation {
	back := func(g *lease) bool { return g.returned > 0 }
	switch {
	case s.until > 0 && settled != (m.T < s.until):
		return refuse("EndSession", "Lifetime", "reservation %d ends at %d, settled: %t; it can be "+
			"settled until %d", s.id, m.T, settled, s.until)
	case s.until > 0 && !settled && slices.ContainsFunc(s.leases, back):
		return refuse("EndSession", "Spent", "nobody settled reservation %d, and credits of it came back",
			s.id)
	case s.owes.limit == 0:
		return nil
	}
	o := m.owing[s.owes]
	if l := m.limits[s.owes.limit]; !settled && (m.version < expiresDebts || l == nil ||
		m.T-o.since < l.leastDebtLife()) {
		return refuse("EndSession", "Expired", "the debt of key %q on limit %d expires at %d; it was "+
			"incurred at %d", s.owes.key, s.owes.limit, m.T, o.since)
	}
	// A debt is capped at the burst, which is only an upper bound for a key with its own rate.
	if l := m.limits[s.owes.limit]; settled && o.least > 0 && (l == nil || !l.hasKeyRates()) {
		m.entry.unowed = append(m.entry.unowed, unowed{s.owes, o.least, m.entry.at, false})
	}
	if n := o.overspend.amount(); n > 0 {
		m.entry.unowed = append(m.entry.unowed, unowed{s.owes, n, m.entry.at, true})
	}
	if settled && o.most > 0 {
		m.releaseDebt(s.owes, o.most)
	}
	delete(m.owing, s.owes)
	delete(m.successor.debts, s.owes)
	return nil
}

// leastDebtLife returns a time within which no debt expires: that of a window, which may repay it.
// Calendar windows are shorter than their nominal period at times, but never by half.
func (l *limit) leastDebtLife() int64 {
	if l.zone != nil {
		return l.per / 2
	}
	return l.span * (1 + l.slots)
}

// allOwed checks at the end of an entry that what was used beyond reservations is owed, unless its
// limit is gone.
func (m *model) allOwed() *Violation {
	// An entry that raises the version may have settlements under the old one.
	full := len(m.owing) >= mostOwing && (m.version < expiresDebts || m.entry.at.Event.Version != 0)
	for _, u := range m.entry.unowed {
		if m.limits[u.limit] != nil && (u.isOverspend || !m.forgives && !full) {
			v := refuse("Settle", "Owed", "key %q does not owe %d credits of limit %d, which were used "+
				"beyond a reservation", u.key, u.n, u.limit)
			v.Events = []Located{u.at}
			return v
		}
	}
	return nil
}
