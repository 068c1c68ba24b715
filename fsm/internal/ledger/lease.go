package ledger

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/calendar"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/lease"
)

// Lease is a lease that its holder may still return, as a whole or in part. The caller stores it,
// and includes it in snapshots.
type Lease struct {
	ID     lease.ID       `cbor:"1,keyasint"`
	Limit  uint64         `cbor:"2,keyasint"` // the limit's serial number
	Window budget.Window  `cbor:"3,keyasint"`
	Amount budget.Credits `cbor:"4,keyasint"`
	// Until is when a lease of slots ends. It is 0 for other leases.
	Until budget.Instant `cbor:"5,keyasint,omitempty"`
	// Expires is when a timed lease ends, and Granted when it began. They are 0 for other leases. A
	// lease with neither Until nor Expires ends with its window.
	Expires budget.Instant `cbor:"6,keyasint,omitempty"`
	Granted budget.Instant `cbor:"7,keyasint,omitempty"`
	// Unreturned is the part of a timed lease that a return neither refunded nor kept returnable. The
	// holder may still spend it. If it is set, Amount may be 0.
	Unreturned budget.Credits `cbor:"8,keyasint,omitempty"`
	// Hour is when the usage history recorded the lease, or 0. The ledger never reads it.
	Hour usage.Hour `cbor:"9,keyasint,omitempty"`
	// Deadline is the result of Limit.CountLease for a lease of a reservation, a hold or a batch.
	Deadline calendar.Deadline `cbor:"10,keyasint,omitempty"`
	// End is set if the credits cannot be spent for as long as they can be returned, as in a calendar
	// window or a direct decision. It is 0 before version 10.
	End budget.Instant `cbor:"11,keyasint,omitempty"`
}

// Timed reports whether the lease has its own expiry.
func (ls Lease) Timed() bool { return ls.Expires > 0 }

// Holder is the session or reservation that holds a lease.
type Holder interface {
	// SessionID identifies the holder in error messages.
	SessionID() lease.SessionID
	// Tenant returns the holder's value of the label by which a limit is shared.
	Tenant(label string) string
	// KeyFor returns the key of the holder's account in a limit.
	KeyFor(l *Limit) (string, error)
}

// Returnable reports whether the limit of a lease still exists, and accepts a return of it.
func (ld *Ledger) Returnable(ls Lease) bool {
	l := ld.limits[ls.Limit]
	if ls.Timed() {
		return l != nil && ld.now < l.returnDeadline(ls)
	}
	if l != nil && l.retirement != nil && l.retirement.leaseExpiry <= ld.now {
		return false
	}
	if ls.Until > 0 {
		return l != nil && ld.now < ls.Until
	}
	return l != nil && (l.window == ls.Window || l.acceptsLateReturn(ls))
}

// acceptsLateReturn reports whether a lease has ended, but its window still counts.
func (l *Limit) acceptsLateReturn(ls Lease) bool {
	return l.ledger.rules.SpentReports && l.retirement == nil && l.window > ls.Window &&
		l.window-ls.Window <= budget.Window(l.spec.TrailingWindows())
}

// SpendableUntil returns when a lease ends, or 0 if its holder can no longer spend it.
func (ld *Ledger) SpendableUntil(ls Lease) budget.Instant {
	if !ld.Spendable(ls) {
		return 0
	}
	if until := max(ls.Until, ls.Expires); until > 0 {
		return until
	}
	l := ld.limits[ls.Limit]
	if l.retirement != nil && l.spec.Align != "" { // it has no calendar after a restore
		return l.retirement.leaseExpiry
	}
	return l.expectedWindowEnd()
}

// Spendable reports whether the holder may still spend a lease.
func (ld *Ledger) Spendable(ls Lease) bool {
	if ls.Timed() {
		return ld.now < ls.Expires && ld.limits[ls.Limit] != nil
	}
	return ld.Returnable(ls) && !ld.limits[ls.Limit].acceptsLateReturn(ls)
}

// Obsolete reports whether the holder can discard a lease. A timed lease becomes obsolete only at
// the end of the window in which it became unreturnable, so that ExpiryEpoch covers it.
func (ld *Ledger) Obsolete(ls Lease) bool {
	if l := ld.limits[ls.Limit]; l != nil && ls.Timed() {
		return l.returnDeadline(ls) <= l.windowStart()
	}
	return !ld.Returnable(ls)
}

// WriteOff counts the rest of a lease as spent, because its holder discards it.
func (ld *Ledger) WriteOff(ls Lease) { ld.limits[ls.Limit].writeOff(ls) }

// writeOff is WriteOff for the lease's limit, which may be nil. Slots need no write-off: they stay
// in use until their lease ends.
func (l *Limit) writeOff(ls Lease) {
	switch {
	case l == nil:
	case l.table != nil:
		l.countSpent(ls, ls.Amount)
	case ls.Timed():
		l.counters.timedOutstanding.Remove(ls.Expires, ls.Amount)
	case l.retirement != nil && l.retirement.residual.N > 0 && l.retirement.leaseExpiry <= l.now():
		// A sweep may have dropped its charge.
	case l.window == ls.Window && ls.Until == 0:
		l.writtenOff += ls.Amount
	}
}

// Refundable is Returnable for a direct charge. Once such a charge has expired, a sweep may drop
// its account.
func (ld *Ledger) Refundable(key string, ls Lease) bool {
	l := ld.limits[ls.Limit]
	return ld.Returnable(ls) && (l.retirement == nil || l.retirement.residual.N == 0 || l.stores(key))
}
