package ledger

import (
	"math"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

func (d *Direct) startV9(ttl time.Duration) {
	l, now := d.Limit, d.at
	if d.v9 == nil {
		d.v9 = new(directV9)
	}
	d.Terms, d.ttl = Lease{Limit: l.serial, Window: l.window}, min(ttl, l.grantExpiry(now).Sub(now))
	if expires := l.timedExpiry(lease.Ask{TTL: ttl}, now); expires > 0 {
		d.Terms.Granted, d.Terms.Expires, d.ttl = now, expires, expires.Sub(now)
		d.confirmed = l.ConfirmedUntil(d.Terms, now)
	}
}

// Repay repays the debt of a draw's account, if it has one, as far as credits are available.
func (d *Direct) Repay(w *Draw) {
	if _, hasDebt := d.debts[w.Key]; hasDebt {
		d.SetRequestAmount(w.Amount)
		d.RepayDebt(strings.Clone(w.Key))
		d.SetRequestAmount(0)
		d.directWrites++
	}
}

func (d *Direct) checkV9(w *Draw) {
	c := d.load(w.Key)
	withheld := w.withheld(&c.spec)
	if w.TooLarge = w.Need > c.spec.Bound()-withheld && !c.spec.Blocked; w.TooLarge {
		return
	}
	w.Left = max(0, c.left-withheld-w.Reserved)
	w.NeedsAccount = c.stored == nil || c.at.age > 0 && !d.migrates(c.stored)
}

// withheld returns by how much the draw's own amount is below that of the key's limit.
func (w *Draw) withheld(spec *budget.Limit) budget.Credits {
	if w.Amount == 0 {
		return 0
	}
	return max(0, spec.Amount-w.Amount)
}

func (d *Direct) chargeV9(w *Draw, creator uint64) {
	c, expires := d.load(w.Key), d.Terms.Expires
	if w.NeedsAccount {
		d.countAccount(w.Key, creator)
	}
	a := d.writable(c)
	if w.TTL = d.ttl; d.spec.FirstHit {
		expires = d.enterFirstHitWindow(a)
		d.Terms.Expires, w.TTL = expires, expires.Sub(d.at)
	}
	d.accounts.rows.Reserve(expires > 0)
	d.charge(w.Key, a, w.Cost, expires)
	// An agent counts a denied request by exhausting an amount that is one larger.
	if w.Amount != a.RequestAmount()+1 || w.Left > w.Cost || a.RequestAmount() == 0 {
		d.recordAmount(a, w.Amount)
	}
	if expires == 0 { // a successor counts it until the grant expires, not until the window ends
		a.Settle(w.Cost, d.at.Add(d.ttl), 0)
	}
	d.recordCharge(c, a, w.Cost)
	d.counters.granted += w.Cost
	if expires == 0 {
		d.writtenOff += w.Cost
		return
	}
	d.retainTimed(expires)
	d.Confirm = d.Confirm || d.confirmed > 0 && d.losesUnconfirmed(c)
}

// losesUnconfirmed reports whether an account that was just charged loses more than is tolerated if
// the charge stays until it expires. A token bucket loses refill only while its tokens and charges
// together reach the burst, and never more than those charges.
func (d *Direct) losesUnconfirmed(c *cachedAccount) bool {
	if !d.spec.Refills() || len(d.predecessors) > 0 || d.Limit.load != nil {
		return true
	}
	charged, tolerated := c.account.Charged(), c.spec.Burst/toleratedPart
	if charged <= tolerated {
		return false
	}
	room := c.spec.Burst - charged - c.account.Tokens - 1 // less a token that is partly refilled
	return c.spec.RefillTime(max(0, room+tolerated)) < d.ttl
}

func (d *Direct) denialV9(w *Draw) (retry time.Duration, guess bool, reason Reason) {
	now := d.at
	if until := d.blockedUntil(w.Key); until > 0 {
		return min(until.Sub(now), budget.MaxWait), until == never, ReasonBlocked
	}
	c := d.load(w.Key)
	ask := lease.Ask{Need: w.Need + w.withheld(&c.spec), Reserved: w.Reserved, TTL: d.ttl}
	own := d.afterConfirmation(&c.account, d.Terms.Expires)
	at := d.retryAt(own, w.Key, ask, now)
	if d.confirmed > 0 && own.Timed.Last() > own.Timed.Round(d.confirmed) {
		all := d.afterConfirmation(&c.account, 0)
		if early := d.retryAt(all, w.Key, ask, now); early < at {
			at, guess = early, true
		}
	}
	if poll, ok := d.pollForParts(at, now); ok {
		at, guess = poll, true
	}
	if reason = ReasonUsedUp; d.Closed() || d.isStale(now) {
		reason = ReasonOpening
	}
	return min(at.Sub(now), budget.MaxWait), guess || w.Reserved > 0 || at == never, reason
}

// afterConfirmation returns an account as if its timed charges were confirmed that end from an
// instant up to this batch's expiry. An account does not record which of them are direct. The
// result is valid until the next call.
func (d *Direct) afterConfirmation(a *budget.Account, from budget.Instant) *budget.Account {
	if d.confirmed == 0 || a.Timed.Last() <= d.confirmed {
		return a
	}
	d.v9.scratch = *a
	d.v9.scratch.Timed = a.Timed.Shortened(from, d.Terms.Expires, d.confirmed, d.v9.timed)
	d.v9.timed = d.v9.scratch.Timed.List
	return &d.v9.scratch
}

func (d *Direct) balanceV9(w *Draw, granted bool, b *direct.Balance) (left, bound budget.Credits) {
	c := d.load(w.Key)
	now, spec, left := d.at, &c.spec, c.left
	withheld := w.withheld(spec)
	*b = direct.Balance{Left: max(0, left-withheld-w.Reserved), Blocked: spec.Blocked}
	if amount := spec.Amount - withheld; amount != d.spec.Amount || spec.Burst != d.spec.Burst {
		b.Amount, b.Burst = amount, spec.Burst
	}
	var blocked budget.Instant
	if spec.Blocked {
		blocked = d.blockedUntil(w.Key)
	}
	if blocked != never {
		a := d.afterConfirmation(&c.account, 0)
		b.Reset = min(max(1, max(blocked, d.resetAt(a, w.Key, now)).Sub(now)), budget.MaxWait)
	}
	if granted && left <= withheld && d.spec.Timed() {
		next := d.availableAtUncapped(&c.account, w.Key, withheld+1, now)
		b.Next = min(max(1, next.Sub(now)), budget.MaxWait)
	}
	return max(0, left-withheld), spec.Bound() - withheld
}

func (l *Limit) refundDirectV9(key string, ls Lease) {
	l.counters.returned += ls.Amount
	affected := l.creditedAccounts(key)
	if !l.refund(key, nil, ls, ls.Amount) {
		panic(l.missingChargeMessage(ls.ID, ls.Amount))
	}
	l.ledger.adjustOffsetsOfDirect(affected, ls.ID)
	if !ls.Timed() {
		l.writtenOff -= ls.Amount
	}
	l.notifyFreed(key)
}

func (l *Limit) confirmDirectV9(key string, ls Lease, until budget.Instant) {
	affected := l.moveTimedCharge(key, ls, ls.Amount, until)
	l.ledger.adjustOffsetsOfDirect(affected, ls.ID)
	l.notifyFreed(key)
}

// adjustOffsetsOfDirect is adjustOffsets for a direct charge. All charges of a batch share one id,
// which only says whether they are older than a credit.
func (ld *Ledger) adjustOffsetsOfDirect(accounts []creditedAccount, id lease.ID) {
	for i, a := range accounts {
		rank := lease.ID(math.MaxUint64)
		if id <= a.limit.offsetOf(a.key).LastLease {
			rank = 0
		}
		accounts[i].key = strings.Clone(a.key) // the corrected offset may store it
		ld.adjustOffsets(accounts[i:i+1], rank)
	}
}
