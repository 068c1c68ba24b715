package parts

import (
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
)

// Holder is a session that holds or wants parts of a limit.
type Holder struct {
	Session uint64
	// Size is how many parts the session holds, for TTL. Need and Want are those of its last ask.
	Size, Need, Want budget.Credits
	TTL              time.Duration
	// Silent says that the session's next ask is overdue.
	Silent bool
}

// Holders returns the sessions that hold or want parts at now, by id.
func (t Table) Holders(now budget.Instant) (holders []Holder) {
	for _, row := range t.Sessions {
		h := Holder{Session: row.Session, Size: row.Lease.liveSize(now), Need: row.Need,
			Want: row.Want, TTL: max(0, row.Lease.Until.Sub(now)), Silent: now >= row.SilentAt}
		if h.Size > 0 || !h.Silent {
			holders = append(holders, h)
		}
	}
	return holders
}

// Held returns how many parts a session holds at now, and whether the table knows the session.
func (t Table) Held(session uint64, now budget.Instant) (budget.Credits, bool) {
	i, found := t.find(session)
	if !found {
		return 0, false
	}
	return t.Sessions[i].Lease.liveSize(now), true
}

// Counted returns how many parts count against the limit at now, including ended ones.
func (t Table) Counted(now budget.Instant) (n budget.Credits) {
	for l := range t.leases {
		if now < l.countsUntil() {
			n = min(n+l.Size, budget.MaxAmount)
		}
	}
	return n
}

// LastExpiry returns when the last lease ends, or 0 if there is none.
func (t Table) LastExpiry() (last budget.Instant) {
	for l := range t.leases {
		last = max(last, l.Until)
	}
	return last
}

// ObsoleteAt returns the instant from which the table has no effect on its own limit.
func (t Table) ObsoleteAt() (at budget.Instant) {
	for l := range t.leases {
		at = max(at, l.countsUntil())
	}
	for i := range t.Sessions {
		at = max(at, t.Sessions[i].SilentAt)
	}
	return at
}

// Check returns an error if the table is malformed or exceeds its bounds.
func (t Table) Check(retired bool) error {
	if len(t.Sessions) > MaxSessions || len(t.Sessions)+len(t.Ended) > MaxSessions+maxEnded {
		return fmt.Errorf("parts have %d sessions and %d ended leases", len(t.Sessions), len(t.Ended))
	}
	for i, row := range t.Sessions {
		if i > 0 && t.Sessions[i-1].Session >= row.Session || row.Lease.Size > row.Max ||
			min(row.Lease.Size, row.Need, row.Spent, row.Reserved.N) < 0 || row.Need > row.Want ||
			max(row.Max, row.Want, row.Spent, row.Reserved.N) > budget.MaxAmount {
			return fmt.Errorf("the parts of a session are out of order or range: %+v", row)
		}
	}
	for l := range t.leases {
		if l.Size < 1 || max(l.Size, l.Uses) > budget.MaxAmount || l.Period < 1 ||
			l.Period > budget.MaxPer || l.Until < 1 || retired != (l.Uses >= l.Size) {
			return fmt.Errorf("a lease of parts is out of range: %+v", *l)
		}
	}
	return nil
}
