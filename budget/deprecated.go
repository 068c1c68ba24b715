package budget

import "math"

// Advance refills a bucket's account.
//
// Deprecated: use Limit.Advance, which knows every kind.
func (a *Account) Advance(l Limit, was []Pace, end, t Instant) {
	now := *a
	bucketKind{}.advance(&l, &now, was, end, t)
	now.Peak, now.Askers, now.PrevAskers = a.Peak, a.Askers, a.PrevAskers
	*a = now
}

// Fill makes a the account of a full bucket.
//
// Deprecated: use Limit.NewAccount.
func (a *Account) Fill(burst Credits, t Instant) { a.Tokens, a.Parts, a.At = burst, 0, t }

// Has returns when a bucket has n credits to grant.
//
// Deprecated: use Limit.ReadyAt.
func (a *Account) Has(l Limit, n Credits) Instant { return a.refilledAt(&l, n) }

// Lapse frees the slots of leases that are over by t.
//
// Deprecated: use Limit.Advance.
func (a *Account) Lapse(t Instant) { slotsKind{}.advance(a, math.MaxInt64, t) }

// FreeAt returns when there are n slots to grant.
//
// Deprecated: use Limit.ReadyAt.
func (a *Account) FreeAt(l Limit, n Credits) Instant { return slotsKind{}.readyAt(l, *a, n, 0) }
