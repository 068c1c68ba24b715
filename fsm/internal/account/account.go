// Package account decides what one key may be granted under one limit. It is the core of the
// project: every grant, denial and retry time comes from here, for every kind of limit.
//
// An account stores facts: which credits can still be spent, and which were spent when. A limit
// only reads them. So an edit replaces the limit and changes no charge. With 100 a minute, 30 spent
// and 20 leased, 50 are left; if the limit becomes 1,000 an hour, 950 are.
//
// # Invariant
//
// For every instant s, the stored charges that end after s are at least the credits that holders
// can really spend from s on, less what an operator has credited (spec/rocq/Charges.v). Every kind
// of limit grants less if charges are larger or later. So an account keeps its size bounded by
// moving charges to a later instant, and never to an earlier one.
//
// # Files
//
//   - account.go: the state, what is left, and grants and returns.
//   - advance.go: the passing of time, and retry times.
//   - edit.go: changes of the limit.
//   - credit.go: credits, resets and debts.
//   - check.go: what a well-formed account is.
//   - limit.go, charges.go and gauge.go: the types that those are built from.
//
// The package reads no clock and uses only integers. The caller adds the margin for clock drift to
// periods, and supplies the bounds of calendar windows.
package account

import (
	"time"

	"github.com/leased-io/leased/budget"
)

type (
	// Instant is a point in cluster time.
	Instant = budget.Instant
	// Credits is an amount of a metric.
	Credits = budget.Credits
)

// Account is the state of one limit for one key at the instant At. All methods but Advance and
// Align act at that instant. A copy shares memory with the original: see CopyTo.
type Account struct {
	Limit Limit
	At    Instant
	// Window contains At if the limit is a Fixed window, or a FirstHit window that is open.
	// Otherwise it is zero.
	Window Window

	// Open has the charges that end after At, and Spent those that have ended.
	Open, Spent Charges
	// Memory is how long Spent keeps a charge: the longest reach of any limit that the account has
	// had since it was last empty. So a shorter limit forgets nothing that a revert would count.
	Memory time.Duration
	// Gauges has the account's token bucket, and the earlier ones that it has not refilled yet. They
	// are ordered by burst.
	Gauges []Gauge

	// Extra has the unspent credits that an operator has added, each with the instant when it lapses.
	Extra Charges
	// Debt is usage for which the limit has had no room yet.
	Debt Credits
	// LastReset is zero unless a lease from before a reset may still be returned.
	LastReset Reset
}

// Lease identifies granted credits in a return. A session, reservation, hold or batch stores it.
type Lease struct {
	// ID orders the leases of a cluster by the time of their grants.
	ID uint64
	// End is the first instant at which the holder can no longer spend the credits.
	End Instant
}

// Init makes a an unused account at t, and reuses its memory. The window is as for Edit.
func (a *Account) Init(l Limit, w Window, t Instant) {
	*a = Account{At: t, Open: a.Open.emptied(), Spent: a.Spent.emptied(), Gauges: a.Gauges[:0],
		Extra: a.Extra.emptied()}
	a.Edit(l, w)
}

// Left returns what the account can grant. Every decision and report is derived from it.
func (a *Account) Left() Credits { return max(0, a.balance()-a.Debt) }

// Used returns what counts against the limit, without the debt. It exceeds the limit's capacity if
// that was lowered.
func (a *Account) Used() Credits { return max(0, a.Limit.Capacity()-a.balance()) }

// balance returns what the account has left before its debt. It may be negative.
func (a *Account) balance() Credits { return a.room() + a.extra() - a.Open.Sum }

// room returns what the limit leaves for open charges. It may be negative.
func (a *Account) room() Credits {
	if a.Limit.Kind == Bucket {
		return a.tokens() - a.Limit.Held
	}
	return a.Limit.Amount - a.Limit.Held - a.Spent.After(a.start())
}

// start returns the beginning of the interval that the limit bounds. Apart from a token bucket's
// gauges, it is all that distinguishes the kinds.
func (a *Account) start() Instant {
	switch {
	case a.Limit.Kind == Sliding:
		return a.At.Add(-a.Limit.Per)
	case a.Window.End > 0:
		return a.Window.Start
	}
	return a.At
}

// Grant charges n credits that can be spent before end, which is after At. It returns the end of
// their lease, which is earlier if the window ends earlier. It returns false and changes nothing
// unless n is in 1..Left.
func (a *Account) Grant(n Credits, end Instant) (_ Instant, ok bool) {
	if n < 1 || n > a.Left() {
		return 0, false
	}
	a.begin()
	if a.Window.End > 0 {
		end = min(end, a.Window.End)
	}
	a.charge(end, n)
	a.compact()
	return end, true
}

// Return refunds the unused credits of a lease, and records that others were spent before an
// instant. It is every return, report, confirmation and release, whichever limit granted the lease.
//
// The caller passes each credit at most once (R8), and only while the limit that granted it would
// count it. A token bucket refunds nothing after the lease's end, because it is refilling by then.
func (a *Account) Return(ls Lease, unused, spent Credits, before Instant) {
	if ls.ID < a.LastReset.NextLease {
		return
	}
	ended := a.Spent.take(ls.End, unused+spent)
	open := a.Open.take(ls.End, unused+spent-ended)
	before = min(before, ls.End)
	if before > a.At {
		a.charge(before, min(spent, open+ended))
	} else {
		// The gauges and the extra credits have already counted the part that had ended.
		a.charge(before, min(spent, open))
		a.record(Charge{before, min(spent-open, ended)})
	}
	a.repay()
	a.compact()
}

// Renew extends n slots of a lease until end. It needs no room, so a lower limit revokes no slot.
// Slots from before a reset count again, so the caller gives the renewed lease a new ID.
func (a *Account) Renew(ls Lease, n Credits, end Instant) {
	a.Return(ls, n, 0, 0)
	a.charge(end, n)
	a.compact()
}

// begin prepares the account for new usage.
func (a *Account) begin() {
	if a.Open.Sum+a.Spent.Sum == 0 {
		a.Memory = a.Limit.reach()
	}
	if a.Limit.Kind == FirstHit && a.Window.End == 0 {
		a.Window = a.Limit.windowFrom(a.At)
	}
}

// charge adds n credits that are spent before end.
func (a *Account) charge(end Instant, n Credits) {
	switch {
	case n <= 0:
	case end <= a.At:
		a.spend(Charge{end, n})
	default:
		a.Open.add(Charge{a.round(end), n})
	}
}

// round returns the instant at which a charge that ends at t is stored. Rounding does not move a
// charge into the next window, or make a charge that has ended open again.
func (a *Account) round(t Instant) Instant {
	rounded := a.Limit.round(t)
	for _, bound := range [...]Instant{a.Window.Start, a.At, a.Window.End} {
		if t <= bound {
			rounded = min(rounded, bound)
		}
	}
	return rounded
}

// spend counts a charge that has ended. Extra credits pay for the part that exceeds the limit. In a
// fixed window they pay later: see spendExtra.
func (a *Account) spend(c Charge) {
	// A lease of a replaced limit may be the first hit.
	if a.Limit.Kind == FirstHit && a.Window.End == 0 && c.End-1 > a.At.Add(-a.Limit.Per) {
		a.Window = a.Limit.windowFrom(c.End - 1)
	}
	if a.extra() > 0 && a.Limit.Kind != Fixed && (a.Limit.Kind == Bucket || c.End > a.start()) {
		c.N -= a.Extra.take(0, c.N-max(0, a.room()))
	}
	for i := range a.Gauges {
		a.Gauges[i].add(c.N)
	}
	a.record(c)
}

// record adds a charge that has ended to the history.
func (a *Account) record(c Charge) {
	if c.N > 0 && c.End > a.horizon() {
		a.Spent.add(Charge{a.round(c.End), c.N})
	}
}

// horizon returns the instant up to which the account forgets its charges.
func (a *Account) horizon() Instant { return min(a.start(), a.At.Add(-a.Memory)) }

// These constants bound the size of an account, except for slots, which are never merged.
const (
	// maxOpen delays the end of an open charge by about 1/32 of the longest lease.
	maxOpen = 32
	// maxSliding bounds the charges within a sliding window. Smaller amounts are counted exactly.
	maxSliding = 128
	// maxHistory bounds the charges within another window, and the charges that no longer count.
	// Their times matter only after an edit.
	maxHistory = 8
	// maxSpent bounds all charges that have ended.
	maxSpent = maxSliding + maxHistory
)

// compact merges charges until the account is within its bounds. Left does not change.
func (a *Account) compact() {
	if a.Limit.Kind != Slots {
		a.Open.merge(a.At, Never, maxOpen, spacing{})
	}
	if len(a.Spent.List) <= maxHistory {
		return
	}
	history := spacing{now: a.At, minAge: a.Limit.reach() / 64}
	a.Spent.merge(a.horizon(), a.start(), maxHistory, history)
	if a.Limit.Kind == Sliding {
		// The window touches fewer cells than it has charges after the first, so two share a cell.
		a.Spent.merge(a.start(), a.At, maxSliding, spacing{cell: Instant(a.Limit.Per)/(maxSliding-2) + 1})
	} else {
		a.Spent.merge(a.start(), a.At, maxHistory, history)
	}
}

// Idle reports whether a new account would behave like a, under any limit.
func (a *Account) Idle() bool {
	for i := range a.Gauges {
		if g := &a.Gauges[i]; g.Used > 0 || !a.isOwn(g) {
			return false
		}
	}
	return a.Open.Sum+a.Spent.Sum+a.Extra.Sum+a.Debt == 0 && a.LastReset == Reset{} &&
		(a.Limit.Kind != FirstHit || a.Window.End == 0)
}

// CopyTo makes dst an independent copy of a, and reuses the memory of dst.
func (a *Account) CopyTo(dst *Account) {
	open, spent, extra, gauges := dst.Open, dst.Spent, dst.Extra, dst.Gauges
	*dst = *a
	dst.Open.List = append(open.List[:0], a.Open.List...)
	dst.Spent.List = append(spent.List[:0], a.Spent.List...)
	dst.Extra.List = append(extra.List[:0], a.Extra.List...)
	dst.Gauges = append(gauges[:0], a.Gauges...)
}
