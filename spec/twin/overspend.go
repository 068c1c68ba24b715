package twin

import "github.com/leased-io/leased/trace"

// A hold of the spend ledger is a reservation that never expires. What it uses beyond its leases is
// overspend: a part of the account's debt that is not capped, does not expire, and is repaid first.
// The overspend of a fixed window ends with that window.

const (
	// hasHolds is the first version of the rules with the spend ledger.
	hasHolds = 8
	// leastHoldLife is a lifetime that no other reservation has: a year.
	leastHoldLife = 365 * 24 * 3600 * nanos
)

// overspend is the exact overspend of an account.
type overspend struct {
	n int64
	// fixed is the limit, if it is a fixed window, and window the one in which n counts.
	fixed  *limit
	window int64
}

func (o *overspend) amount() int64 {
	if o.fixed != nil && o.fixed.number != o.window {
		return 0
	}
	return o.n
}

func (o *overspend) add(l *limit, n int64) {
	o.n = min(o.amount()+n, mostCredits)
	if l.name == KindWindow {
		o.fixed, o.window = l, l.number
	}
}

// reduce subtracts up to n credits, and returns the rest of n.
func (o *overspend) reduce(n int64) (rest int64) {
	part := min(n, o.amount())
	o.n -= part
	return n - part
}

func (m *model) isHold(s *session) bool {
	return m.version >= hasHolds && s.until-m.T > leastHoldLife
}

// addOverspend adds to the overspend of an account. If that has no debt, it must have one before
// the entry ends.
func (m *model) addOverspend(l *limit, key string, n int64) {
	of := accountOf{l.serial, key}
	if o := m.owing[of]; o != nil {
		o.overspend.add(l, n)
	} else if n > 0 {
		m.entry.unowed = append(m.entry.unowed, unowed{of, n, m.entry.at, true})
	}
}

// carryOverspend passes the overspend of a limit that this entry has removed to its successor.
func (m *model) carryOverspend(e *trace.Event) *Violation {
	l, from := m.limits[e.Limit], accountOf{e.From, e.Key}
	for i, u := range m.entry.unowed {
		if u.isOverspend && u.accountOf == from && u.n == e.Amount && l != nil &&
			m.limits[e.From] == nil {
			m.entry.unowed[i].limit = l.serial
			return nil
		}
	}
	return refuse("Settle", "Owed", "key %q of limit %d inherits an overspend of %d, which it did "+
		"not have when limit %d was removed", e.Key, e.Limit, e.Amount, e.From)
}
