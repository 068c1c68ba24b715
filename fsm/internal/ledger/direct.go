package ledger

import (
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/account"
	"github.com/leased-io/leased/fsm/internal/cow"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// A direct decision is charged like a lease of exactly its cost, which is written off at once. It
// counts no holder. For one decision, the caller calls Direct.Repay and Direct.Check for every
// cost, then either Direct.Charge for every cost or Direct.RecordDenial and Direct.Denial, and
// finally Direct.Balance. It stores the charges, and passes each of them to RefundDirect or
// ConfirmDirect at most once.
//
// Check, Denial and Balance change nothing in the ledger, and are safe under a read lock.
//
// Keys are substrings of a batch. Tables copy them, and debts and offsets are given a clone.

// Direct makes the direct decisions of one batch in a limit for which NeedsLease is false. It
// is valid until time advances, or anything but a Direct changes the ledger.
type Direct struct {
	*Limit
	// Terms is the lease that every charge of the batch stands for, without ID and Amount. In a
	// first-hit limit, Charge sets its expiry for each account.
	Terms Lease
	// Tenant is that of the latest charge, if the limit is shared.
	Tenant string
	// Confirm says that a charge of the batch is worth a command that only confirms it.
	Confirm bool
	// ttl is how long a grant is valid, unless the limit is a first-hit limit.
	ttl time.Duration
	at  budget.Instant // the time of the decisions
	// confirmed is when the charges would end if they were confirmed now, or 0 if they would not move.
	confirmed budget.Instant
	// account is the one that was read last. It is valid if the limit's directWrites equals writes.
	account view
	writes  uint64
	assumed account.Account // see assumeConfirmed
	v9      *directV9
}

// Draw is one cost of a direct decision, and the account that it is charged to.
type Draw struct {
	Key string
	// Cost is what this draw charges. Need is the sum of the decision's costs in the same account, or
	// 0 if Cost is 0.
	Cost, Need budget.Credits
	// Amount lowers the amount of a fixed or sliding window for this decision, unless it is 0.
	Amount budget.Credits
	// Reserved is what the account must keep for earlier waiters.
	Reserved budget.Credits
	// Requester is nil unless the limit is shared.
	Requester *budget.Requester

	// Check sets the fields below.

	// Left is what the account can grant to this draw.
	Left budget.Credits
	// TooLarge says that Need exceeds what the limit ever grants at once.
	TooLarge bool
	// NeedsAccount says that Charge would add an account.
	NeedsAccount bool

	// TTL is how long the grant is valid (R5). Charge sets it.
	TTL time.Duration
}

// directStep is the grid on which the direct charges of fixed and first-hit windows end. A busy key
// then has a few open charges, and not one for each batch.
const directStep = budget.Instant(direct.BucketTTL / 4)

// NeedsLease reports whether the limit makes no direct decisions.
func (l *Limit) NeedsLease() bool {
	return l.table == nil && (l.spec.Concurrent() || l.sharing != nil)
}

// StartDirect prepares d for a batch with a positive ttl that is decided at now. If that is later
// than the ledger's time, the caller must not call Repay or Charge. It reuses the memory of d.
func (l *Limit) StartDirect(d *Direct, ttl time.Duration, now budget.Instant) {
	l = l.fastViewAt(now)
	switch {
	case l.spec.Refills():
		ttl = max(ttl, direct.BucketTTL, min(l.spec.RefillTime(1), direct.SlowBucketTTL))
	case !l.spec.Timed(), l.spec.FirstHit && l.table != nil:
		ttl = max(ttl, direct.BucketTTL)
	}
	d.Release()
	d.Limit, d.at = l, now
	if l.table == nil {
		d.startV9(ttl)
		return
	}
	d.Terms = l.newLease(lease.Ask{TTL: ttl}, now)
	switch end := (now.Add(ttl) + directStep - 1) / directStep * directStep; {
	case l.spec.FirstHit:
		d.Terms.End = end
	case !d.Terms.Timed():
		d.Terms.End = min(end, l.grantExpiry(now))
	}
	d.ttl, d.confirmed = l.chargeEnd(d.Terms).Sub(now), l.ConfirmedUntil(d.Terms, now)
}

// Release drops the references to the ledger, so that an idle Direct keeps no table in memory.
func (d *Direct) Release() {
	d.Limit, d.Terms, d.Tenant, d.Confirm, d.confirmed = nil, Lease{}, "", false, 0
	d.account.limit, d.account.key, d.account.row = nil, "", nil
	d.v9.release()
}

// InvalidateDirect must follow any other change of an account while a Direct is in use.
func (l *Limit) InvalidateDirect() { l.directWrites++ }

// read returns the account of a draw. The steps of a decision share it, so that they look it up and
// advance it once. Two sessions of a batch may charge the same limit, each through its own Direct.
func (d *Direct) read(w *Draw) *view {
	v := &d.account
	if v.limit == nil || d.writes != d.directWrites || v.key != w.Key || v.amount != w.Amount {
		v.load(d.Limit, w.Key, w.Amount, d.at)
		d.writes = d.directWrites
	}
	return v
}

// Check sets the results of a draw with a positive Cost. It adds no account, so a denied decision
// takes no room.
func (d *Direct) Check(w *Draw) {
	if d.table == nil {
		d.checkV9(w)
		return
	}
	v := d.read(w)
	w.TooLarge = w.Need > v.spec.Bound() && !v.spec.Blocked
	if w.TooLarge {
		return
	}
	left := v.left()
	if w.Requester != nil {
		left = v.share(*w.Requester, lease.Ask{Need: w.Need, Want: w.Need})
	}
	w.Left, w.NeedsAccount = max(0, left-w.Reserved), v.index < 0
}

// ExceedsShare reports whether Check has found too little for the draw in a shared limit.
func (w *Draw) ExceedsShare() bool { return w.Requester != nil && !w.TooLarge && w.Need > w.Left }

// RecordDenial counts a draw that exceeds its share as its tenant's demand.
func (d *Direct) RecordDenial(w *Draw) {
	if !w.ExceedsShare() {
		return
	}
	if v := d.read(w); v.index >= 0 {
		d.makeWritable(v)
		v.recordDemand(*w.Requester, w.Need)
	}
}

// makeWritable stores the account that was read last, which the caller then changes.
func (d *Direct) makeWritable(v *view) {
	if v.row == &v.buf {
		v.index, v.row = d.putRow(v.key, v.index, &v.buf)
	} else {
		d.markChanged()
		v.row = d.table.Writable(v.index)
	}
	d.directWrites++
	d.writes = d.directWrites
}

// Charge charges a draw for which Check has found enough left. The caller has checked the capacity
// for accounts. Creator is as for AddAccount.
func (d *Direct) Charge(w *Draw, creator uint64) {
	if d.table == nil {
		d.chargeV9(w, creator)
		return
	}
	v := d.read(w)
	if v.index < 0 {
		v.buf.Creator = creator
	}
	d.makeWritable(v)
	if who := w.Requester; who != nil {
		v.recordDemand(*who, w.Cost)
		v.row.Tenants.Row(d.sharing, who.Tenant).Grant(w.Cost)
		d.Tenant = strings.Clone(who.Tenant)
	}
	if d.spec.FirstHit {
		d.Terms.Expires = never
	}
	d.counters.granted += w.Cost
	d.counters.spent += d.chargeLease(v.row, &d.Terms, w.Cost)
	w.TTL = d.chargeEnd(d.Terms).Sub(d.at)
	// An agent counts a denied request by exhausting an amount that is one larger.
	if last := v.row.RequestAmount; w.Amount != last+1 || w.Left > w.Cost || last == 0 {
		d.recordRequestAmount(v.row, w.Amount)
	}
	d.Confirm = d.Confirm || d.confirmed > 0 && d.needsConfirmation(v)
}

// toleratedPart is the part of its burst that a token bucket may fail to refill for lack of a
// confirmation. Otherwise every decision of an otherwise idle client would take two commands.
const toleratedPart = 100

// needsConfirmation reports whether an account that was just charged loses more than is tolerated
// if the charge stays until it expires. A token bucket loses refill only while it has no spent
// credits to refill, and never more than its open charges.
func (d *Direct) needsConfirmation(v *view) bool {
	if !d.spec.Refills() || d.Limit.load != nil {
		return true
	}
	open, tolerated := v.row.Open.Sum, v.spec.Burst/toleratedPart
	spent := v.row.Used() - open - 1 // less a credit that is partly refilled
	return open > tolerated && v.spec.RefillTime(max(0, spent+tolerated)) < d.ttl
}

// Denial returns when a draw that has too little left should be repeated, and why it is denied. The
// time assumes that the charges of this batch are confirmed at once. Guess is true if the time also
// depends on other batches, on waiters or on an operator.
func (d *Direct) Denial(w *Draw) (retry time.Duration, guess bool, reason Reason) {
	if d.table == nil {
		return d.denialV9(w)
	}
	v, ask := d.read(w), lease.Ask{Need: w.Need, Reserved: w.Reserved}
	if w.Requester != nil {
		ask.Want = w.Need
		return v.sharedDenial(*w.Requester, ask)
	}
	own := d.assumeConfirmed(v, d.Terms.Expires)
	retry, guess = v.retryAfter(own, ask)
	if d.confirmed > 0 && own.Open.After(d.confirmed.Add(time.Millisecond)) > 0 {
		early, _ := v.retryAfter(d.assumeConfirmed(v, d.confirmed), ask)
		if early < retry-retry/closeRetryShares {
			retry, guess = early, true
		}
	}
	return retry, guess || !v.spec.Blocked && (w.Reserved > 0 || retry == budget.MaxWait), v.reason()
}

// closeRetryShares: a retry time that is at most this fraction too long is better than a guess.
const closeRetryShares = 128

// assumeConfirmed returns an account as if the charges were confirmed that end from an instant up
// to this batch's expiry. An account does not record which of them are direct. The result is valid
// until the next call.
func (d *Direct) assumeConfirmed(v *view, from budget.Instant) *account.Account {
	open := &v.row.Open
	if d.confirmed == 0 || open.Sum == 0 {
		return &v.row.Account
	}
	n := open.After(from-1) - open.After(d.Terms.Expires.Add(time.Millisecond)) // ends are rounded
	v.row.Account.CopyTo(&d.assumed)
	d.assumed.Return(account.Lease{ID: anyLease, End: from}, 0, n, d.confirmed)
	return &d.assumed
}

// Balance sets b to the balance of a draw's account. Its Reset assumes that all batches are
// confirmed at once. Balance returns what the account has left for any holder with the draw's
// amount, and its bound.
func (d *Direct) Balance(w *Draw, granted bool, b *direct.Balance) (left, bound budget.Credits) {
	if d.table == nil {
		return d.balanceV9(w, granted, b)
	}
	v := d.read(w)
	left = v.left()
	*b = direct.Balance{Left: max(0, left-w.Reserved), Blocked: v.spec.Blocked}
	if w.ExceedsShare() {
		b.Left = w.Left
	}
	if v.spec.Amount != d.spec.Amount || v.spec.Burst != d.spec.Burst {
		b.Amount, b.Burst = v.spec.Amount, v.spec.Burst
	}
	if !v.spec.Blocked || d.blockedUntil(w.Key) != never {
		b.Reset = v.wait(v.resetAt(d.assumeConfirmed(v, d.confirmed)))
	}
	if granted && left == 0 && d.spec.Timed() {
		b.Next = v.wait(v.readyAt(1))
	}
	return left, v.spec.Bound()
}

// RefundDirect refunds an unused direct charge, which must be Refundable (R8).
func (l *Limit) RefundDirect(key, tenant string, ls Lease) {
	if l.table == nil {
		l.refundDirectV9(key, ls)
		return
	}
	if ls.End == 0 && !ls.Timed() { // it is from before version 10, and the earliest end is safe
		ls.End = 1 // a retired limit has no calendar after a restore
		if !l.Retired() {
			ls.End = l.accountWindow().Start + 1
		}
	}
	l.refundLease(key, nil, tenant, ls, ls.Amount)
	l.notifyFreed(key)
	l.counters.returned += ls.Amount
	l.counters.spent -= ls.Amount
}

// minConfirmedPart is the part of a sliding window's period that a confirmation must gain. Moving a
// charge costs as much as a decision, which 0.5 % of the limit is not worth.
const minConfirmedPart = 200

// ConfirmedUntil returns when a direct charge would end if it were confirmed at t, or 0 if it would
// not move. It takes constant time, and the result is the same for all charges of a batch.
func (l *Limit) ConfirmedUntil(ls Lease, t budget.Instant) budget.Instant {
	if !ls.Timed() || l.spec.FirstHit {
		return 0
	}
	until := t + 1
	if l.table == nil {
		until = l.spec.RoundExpiry(until)
	}
	gain := ls.Expires.Sub(until)
	if gain <= 0 || !l.spec.Refills() && gain < l.spec.Per/minConfirmedPart {
		return 0
	}
	return until
}

// ConfirmDirect ends a timed direct charge at until, a positive result of ConfirmedUntil, because
// its client admits no more requests on it.
func (l *Limit) ConfirmDirect(key string, ls Lease, until budget.Instant) {
	if l.table == nil {
		l.confirmDirectV9(key, ls, until)
		return
	}
	l.markSpent(key, l.accountLease(ls), ls.Amount, until)
}

// Prefetch loads the accounts of a batch's keys into the CPU's cache. With a million keys, the
// decisions would otherwise wait for memory, one key after another.
func (l *Limit) Prefetch(keys *cow.Prefetcher) {
	if l.table == nil {
		l.prefetchV9(keys)
		return
	}
	l.table.Prefetch(keys)
}
