package budget

// Account is the replicated state of one limit for one key. It belongs to the window in which
// credits were last requested from it.
//
// Its fields change through Charge and Return, and over time through Limit.Advance. Used is always
// at most Peak, and Peak is at most the largest bound that was ever in effect. The guarantee that
// no window grants more than its limit (R8, NoOverGrant) depends on this.
type Account struct {
	// Used is what is charged to the window: the credits that were granted, less those that were
	// returned. 0..Peak.
	Used Credits `cbor:"1,keyasint"`
	// Peak is the largest bound that was in effect when the window was charged.
	Peak Credits `cbor:"2,keyasint"`
	// Askers counts the sessions that requested credits in this window, and PrevAskers those in the
	// previous one. They determine how much Share grants, but are not a bound.
	Askers     uint32 `cbor:"3,keyasint,omitempty"`
	PrevAskers uint32 `cbor:"4,keyasint,omitempty"`

	// Tokens are the credits in a token bucket at the instant At, and Parts the fraction of one more:
	// see refill. Tokens plus Charged is at most the burst. They are 0 for the other kinds,
	// except that At is the end of the open window of a first-hit limit, and see SetRequestAmount.
	Tokens Credits `cbor:"5,keyasint,omitempty"`
	Parts  uint64  `cbor:"6,keyasint,omitempty"`
	At     Instant `cbor:"7,keyasint,omitempty"`

	// Out lists the leased slots by lease expiry, earliest first, as of the instant At. Used is its
	// sum. For the other kinds, it lists the used credits that are settled: see Settle. A copy of the
	// account shares the slice and is valid until the next change.
	Out []Out `cbor:"8,keyasint,omitempty"`

	// Tenants are the tenants of a shared account. A copy of the account shares them.
	Tenants *Tenants `cbor:"11,keyasint,omitempty"`

	// Ticked is nil if no tick data is recorded. A copy of the account shares it.
	Ticked *Ticked `cbor:"12,keyasint,omitempty"`

	// Timed has the charges of timed leases, whichever window they were granted in. They are not part
	// of Used. A copy of the account shares them.
	Timed Charges `cbor:"13,keyasint,omitzero"`

	// Size is set while a token bucket must remember its size: see Resize.
	Size *BucketSize `cbor:"14,keyasint,omitempty"`
}

// NewAccount returns the initial account for a key at t. The paces are as in Advance.
func (l Limit) NewAccount(was []Pace, t Instant) (a Account) {
	initAccount(&l, &a, was, t)
	return a
}

// Advance returns an account as it is at t. The window that the account belongs to ends at end. The
// paces are the earlier ones of a limit that refills, oldest first.
func (l Limit) Advance(a Account, was []Pace, end, t Instant) Account {
	advance(&l, &a, was, end, t)
	return a
}

// ReadyAt returns when an account may have need credits to grant, if nothing is granted or returned
// earlier. The account must be advanced to the present, and its window ends at end. A limit with
// trailing windows may be ready only later, when enough of their charges no longer count.
func (l Limit) ReadyAt(a Account, need Credits, end Instant) Instant {
	return l.row().readyAt(l, a, need, end)
}

// Used returns what counts against the limit in an account that was advanced to the present. For a
// bucket it is what is missing until it is full. Before is as in Account.Left.
func (l Limit) Used(a Account, before Credits) Credits {
	if l.Refills() {
		return l.capacity() - max(0, remaining(&l, &a, before))
	}
	return a.Charged() + before
}

// Left returns what l may still grant from an account that was advanced to the present. Before is
// the charge in the trailing windows of a sliding limit, and 0 for the other kinds. A limit that is
// blocked, or was lowered below its usage, has nothing left and no debt.
func (a *Account) Left(l Limit, before Credits) Credits {
	if l.Blocked {
		return 0
	}
	return max(0, remaining(&l, a, before))
}

// Charge takes n credits under l, and reports whether it did. It does nothing if n is not in
// 1..Left.
func (a *Account) Charge(l Limit, before, n Credits) bool {
	if n < 1 || n > a.Left(l, before) {
		return false
	}
	charge(&l, a, n)
	a.Used += n
	a.Peak = max(a.Peak, l.Capacity())
	return true
}

// Return puts n charged credits back, and reports whether it did. It does nothing if n is not in
// 1..Used. The caller has checked the lease, its window, and that this is the lease's only return
// (R8). Slots are returned by Free.
func (a *Account) Return(l Limit, n Credits) bool {
	if n < 1 || n > a.Used {
		return false
	}
	*a = l.row().refund(l, *a, n)
	a.Used -= n
	return true
}

// Share returns how much of left to grant to a holder with the given need and want. The result is
// the want, capped at half of the holder's equal share of left, but never less than the need.
// Grants therefore shrink as the account runs out, so that few credits are stranded and late
// holders still get some. This only affects efficiency: the bound holds for any result in
// need..left.
//
// Share returns 0 if left is less than need. A need below 1 counts as 1, and a want below the need
// as the need.
func (a Account) Share(need, want, left Credits) Credits {
	need = max(1, need)
	if left < need {
		return 0
	}
	holders := Credits(max(1, a.Askers, a.PrevAskers))
	share := (left + 2*holders - 1) / (2 * holders)
	return max(need, min(want, share))
}

// leastShareParts: GrantSize may always add this fraction of a holder's equal share of the whole
// limit, so that a large limit that is nearly used up is not leased credit by credit.
const leastShareParts = 64

// GrantSize is Share for a holder that says how many credits are due, because callers are waiting
// for them. These are granted as far as any are left. The rest of want is a prefetch, capped at
// half of the holder's equal share of what remains, rounded down. So the last credits of a small
// limit go only to callers that are waiting.
func (a Account) GrantSize(l Limit, need, due, want, left Credits) Credits {
	need = max(1, need)
	if left < need {
		return 0
	}
	base := max(need, min(due, left))
	holders := Credits(max(1, a.Askers, a.PrevAskers))
	share := max((left-base)/(2*holders), l.Capacity()/(leastShareParts*holders))
	return base + max(0, min(want-base, left-base, share))
}
