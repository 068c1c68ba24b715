package ledger

import (
	"iter"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// The methods in this file report on an active limit, at the present time or later. They ignore
// sharing.

func (l *Limit) statusV9(key string, now budget.Instant) LimitStatus {
	l = l.viewAt(now)
	st := l.status(key, now)
	st.Debt = l.debtAt(key, now)
	return st
}

// status is Status for a limit that was advanced to now.
func (l *Limit) status(key string, now budget.Instant) LimitStatus {
	spec := l.ForKey(key)
	a := l.accountAt(key, now)
	opens := l.availableAt(&a, key, max(1, spec.Capacity()-l.parts.Counted(now)), now)
	if until := l.blockedUntil(key); until > 0 {
		opens = max(opens, min(until, now.Add(budget.MaxPer)))
	}
	debt := l.debtAt(key, now)
	if debt > 0 && (!spec.FirstHit || opens <= now) { // an open first-hit window keeps its end
		opens = max(opens, l.repaymentExpiry(now))
	}
	used, ends := l.reportedUsage(&a, key, now), l.expectedWindowEnd()
	if l.spec.FirstHit {
		ends = l.firstHitWindowEnd(&a, key, now)
	}
	return LimitStatus{Limit: spec, Serial: l.serial, Window: l.window, Ends: ends,
		Used: used, Parts: min(used, l.parts.Counted(now)), Opens: opens,
		Left: max(0, l.remaining(&a, key, now)-debt)}
}

func (l *Limit) summaryV9(key string, now budget.Instant) (st LimitStatus, idle bool) {
	l = l.viewAt(now)
	st = l.status(key, now)
	st.Debt = l.debtAt(key, now)
	st.CreditedAccounts, st.KeepsCredits = l.ledger.offsets.perLimit[l.serial], l.keepsCredits()
	return st, l.activeAccounts() == 0 && l.defaultOverride == nil
}

func (l *Limit) availableV9(key string, t budget.Instant) budget.Credits {
	t = max(t, l.now())
	l = l.fastViewAt(t)
	a := l.accountAt(key, t)
	return max(0, l.remaining(&a, key, t)-l.debtAt(key, t))
}

func (l *Limit) balanceV9(key string, t budget.Instant) lease.Balance {
	t = max(t, l.now())
	l = l.fastViewAt(t)
	a := l.accountAt(key, t)
	b := lease.Balance{Left: max(0, l.remaining(&a, key, t)-l.debtAt(key, t)),
		Holders: int(max(a.Askers, a.PrevAskers))}
	if blocked := l.blockedUntil(key); !l.spec.Concurrent() && blocked != never {
		b.Reset = min(max(1, max(blocked, l.resetAt(&a, key, t)).Sub(t)), budget.MaxWait)
	}
	if b.Left == 0 && l.spec.Timed() && b.Reset > 0 && l.blockedUntil(key) == 0 {
		next := l.availableAtUncapped(&a, key, l.debtAt(key, t)+1, t)
		b.Next = min(max(1, next.Sub(t)), budget.MaxWait)
	}
	return b
}

// resetAt returns when key's account, advanced to t, has the whole limit again. The limit is not a
// concurrency limit. Only a limit with predecessors scans its charges.
func (l *Limit) resetAt(a *budget.Account, key string, t budget.Instant) budget.Instant {
	switch {
	case l.Closed() || len(l.predecessors) > 0 && l.inheritedTotal(a, key) > 0,
		l.load != nil && l.spec.Refills():
		return l.availableAtUncapped(a, key, l.fullBalance(key, t), t)
	case l.spec.Refills():
		return l.ForKey(key).FullAt(*a, l.windowEnd())
	case l.spec.TrailingWindows() > 0:
		return l.slidingResetAt(a, key, t)
	case l.spec.FirstHit:
		return max(t, a.At)
	}
	return l.expectedWindowEnd()
}

func (l *Limit) throttleV9(key string, now budget.Instant) Throttle {
	l = l.viewAt(now).AsLastRequested(key)
	spec, a := l.ForKey(key), l.accountAt(key, now)
	t := Throttle{Denies: true, Debt: l.debtAt(key, now)}
	var until budget.Instant
	switch {
	case spec.Blocked:
		if t.Reason, until = ReasonBlocked, l.blockedUntil(key); until == never {
			return t
		}
	case l.Closed(), l.isStale(now):
		t.Reason, until = ReasonOpening, l.availableAt(&a, key, 1, now)
	case l.remaining(&a, key, now) <= t.Debt:
		need := min(spec.Capacity(), t.Debt+1)
		t.Reason, until = ReasonUsedUp, l.availableAt(&a, key, need, now)
		if l.spec.Refills() && len(l.predecessors) == 0 { // availableAt stops at the end of the window
			until = max(until, l.refilledAt(a, key, need))
		}
		if t.Debt >= spec.Capacity() { // the repayment takes the whole amount
			repaid := l.repaymentExpiry(now)
			if l.spec.Refills() {
				repaid = repaid.Add(spec.RefillTime(1))
			}
			until = max(until, repaid)
		}
	default:
		return Throttle{Debt: t.Debt}
	}
	t.Clears = max(time.Millisecond, until.Sub(now))
	return t
}

func (l *Limit) usageV9(
	keys []string, leased func(key string) budget.Credits, now budget.Instant,
) iter.Seq2[int, AccountLimit] {
	return func(yield func(int, AccountLimit) bool) {
		l := l.viewAt(now)
		for i, key := range keys {
			l := l.AsLastRequested(key)
			spec, account := l.ForKey(key), l.accountAt(key, now)
			// The leases may have been returned since they were added up.
			charged := account.Charged() + l.externalCharges(&account, key, now) + l.offsetAmount(key, now)
			usage := AccountLimit{Limit: spec, Leased: min(charged, leased(key)+l.parts.Counted(now)),
				Debt: l.debtAt(key, now)}
			usage.Left = max(0, l.remaining(&account, key, now)-usage.Debt)
			if usage.Spent = max(0, l.reportedUsage(&account, key, now)-usage.Leased); !spec.Blocked {
				usage.Amount = spec.Capacity()
			}
			if !yield(i, usage) {
				return
			}
		}
	}
}

func (l *Limit) unspentCreditV9(key string, now budget.Instant) budget.Credits {
	if !l.spec.Independent() || l.offsetOf(key) == nil {
		return 0
	}
	a := l.accountAt(key, now)
	return max(0, -l.spec.Used(a, l.externalCharges(&a, key, now)))
}

func (l *Limit) termsV9(key string) Terms {
	spec, now := l.ForKey(key), l.now()
	a := l.accounts.get(key)
	if a == nil { // regional parts need no account
		a = new(l.accountAt(key, now))
	}
	t := Terms{Cap: spec.Capacity()}
	if spec.Refills() {
		// A bucket may still hold the tokens and leases of a larger burst.
		t.Cap = max(t.Cap, a.Tokens+a.Charged()-l.offsetAmount(key, now))
		t.Rate, t.Used = spec.Amount, max(0, t.Cap-a.Tokens)
		return t
	}
	if o := l.offsetOf(key); o != nil {
		t.Gift = o.Extra
	}
	t.Used = max(0, a.Charged()+l.externalCharges(a, key, now)+t.Gift)
	if spec.FirstHit {
		t.WindowEnd = a.At
	}
	return t
}

// alignedAvailableAt is availableAt for an aligned limit.
func (l *Limit) alignedAvailableAt() budget.Instant {
	if l.Closed() {
		return l.nextWindowFrom(l.closedUntil)
	}
	return l.expectedWindowEnd()
}

// unfilledBuckets returns the first accounts of window w: those that a roll with keep past windows
// would drop although parts have kept them from filling. It changes nothing, and may return nil.
func (l *Limit) unfilledBuckets(w budget.Window, keep int) (carried *table) {
	if l.load == nil || !l.spec.Refills() {
		return nil
	}
	start := l.endOf(w - 1)
	for age, tbl := range l.tables() {
		if w-l.window+budget.Window(age) <= budget.Window(keep) {
			continue
		}
		for key, stored := range tbl.all() {
			a, unused := l.advanceAccount(key, stored, age, start), l.advanceAccount(key, nil, 0, start)
			if l.keyspec.keyed && a.Tokens == unused.Tokens && a.Parts == unused.Parts {
				continue
			}
			if carried == nil {
				carried = l.newTable()
			}
			carried.put(key, budget.Account{Tokens: a.Tokens, Parts: a.Parts, At: a.At, Peak: a.Peak,
				Size: a.Size})
		}
	}
	return carried
}
