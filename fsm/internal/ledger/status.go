package ledger

import (
	"iter"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// The methods in this file report on an active limit, at the present time or later. They ignore
// sharing.

// Status returns the limit with the usage of key's account at now.
func (l *Limit) Status(key string, now budget.Instant) LimitStatus {
	if l.table == nil {
		return l.statusV9(key, now)
	}
	v := l.view(key, now)
	defer v.release()
	l, used := v.limit, v.used()
	st := LimitStatus{Limit: v.spec, Serial: l.serial, Window: l.window, Ends: l.expectedWindowEnd(),
		Used: used, Debt: v.row.Debt, Left: v.left(), Parts: min(used, l.parts.Counted(v.t)),
		Opens: min(v.resetAt(&v.row.Account), v.t.Add(budget.MaxWait))}
	if v.spec.Blocked { // clients read MaxPer as a block without an end
		st.Opens = min(st.Opens, v.t.Add(budget.MaxPer))
	}
	if l.spec.FirstHit {
		st.Ends = max(v.t, v.row.Window.End)
		if v.row.Window.End == 0 && v.row.Open.Sum > 0 { // a replaced limit's leases join the next one
			st.Ends = v.t.Add(l.spec.Per)
		}
	}
	return st
}

// Summary is Status with CreditedAccounts and KeepsCredits. Idle reports that the limit has neither
// accounts nor an override for all keys.
func (l *Limit) Summary(key string, now budget.Instant) (st LimitStatus, idle bool) {
	if l.table == nil {
		return l.summaryV9(key, now)
	}
	st = l.Status(key, now)
	st.CreditedAccounts, st.KeepsCredits = l.table.Totals().Credited, true
	return st, l.table.Len() == 0 && !l.defaultOverride.InForce(now)
}

// Available returns what key's account can grant at t.
func (l *Limit) Available(key string, t budget.Instant) budget.Credits {
	if l.table == nil {
		return l.availableV9(key, t)
	}
	v := l.view(key, t)
	defer v.release()
	return v.left()
}

// Balance returns the balance of key's account at t.
func (l *Limit) Balance(key string, t budget.Instant) lease.Balance {
	if l.table == nil {
		return l.balanceV9(key, t)
	}
	v := l.view(key, t)
	defer v.release()
	b := lease.Balance{Left: v.left(), Holders: int(max(v.row.Holders, v.row.PrevHolders))}
	if l.spec.Concurrent() || v.spec.Blocked && v.limit.blockedUntil(key) == never {
		return b
	}
	b.Reset = v.wait(v.resetAt(&v.row.Account))
	if b.Left == 0 && l.spec.Timed() && !v.spec.Blocked {
		b.Next = v.wait(v.readyAt(1))
	} else if !v.spec.Blocked {
		b.Next = v.row.NextRefill()
	}
	return b
}

// Throttle returns whether and why the limit denies every request of a key at now.
func (l *Limit) Throttle(key string, now budget.Instant) Throttle {
	if l.table == nil {
		return l.throttleV9(key, now)
	}
	v := l.AsLastRequested(key).view(key, now)
	defer v.release()
	t := Throttle{Denies: v.left() == 0, Debt: v.row.Debt}
	if !t.Denies {
		return t
	}
	t.Reason = v.reason()
	if until := v.readyAt(1); until != never || t.Reason != ReasonBlocked {
		t.Clears = max(time.Millisecond, v.wait(until))
	}
	return t
}

// Usage yields the index and the usage at now of each of the keys. Leased returns the sum of a
// key's live leases, which may have been computed earlier.
func (l *Limit) Usage(
	keys []string, leased func(key string) budget.Credits, now budget.Instant,
) iter.Seq2[int, AccountLimit] {
	if l.table == nil {
		return l.usageV9(keys, leased, now)
	}
	return func(yield func(int, AccountLimit) bool) {
		for i, key := range keys {
			v := l.AsLastRequested(key).view(key, now)
			r, parts := v.row, v.limit.parts.Counted(v.t)
			usage := AccountLimit{Limit: v.spec, Left: v.left(), Debt: r.Debt,
				Leased: leased(key)}
			if r.LastReset.NextLease != 0 { // of an earlier lease, only what was carried is charged
				usage.Leased = min(usage.Leased, r.Open.Sum)
			}
			usage.Leased += parts
			usage.Spent = max(0, v.used()-usage.Leased)
			if !v.spec.Blocked {
				usage.Amount = v.spec.Capacity()
			}
			v.release()
			if !yield(i, usage) {
				return
			}
		}
	}
}

// unspentCredit returns by how much the extra credits of key's account exceed its usage at now.
func (l *Limit) unspentCredit(key string, now budget.Instant) budget.Credits {
	if l.table == nil {
		return l.unspentCreditV9(key, now)
	}
	v := l.view(key, now)
	defer v.release()
	return max(0, v.row.Left()-v.row.Limit.Capacity())
}

// DenialReason returns why key's account denied an ask for which only left credits were grantable.
func (l *Limit) DenialReason(key string, left budget.Credits) Reason {
	switch {
	case l.ForKey(key).Blocked:
		return ReasonBlocked
	case l.isOpening(l.now()):
		return ReasonOpening
	case l.sharing != nil && l.leftNow(key) > left:
		return ReasonShared
	}
	return ReasonUsedUp
}

// RetryAfter returns when a denied ask should be repeated: when the block ends, when the limit has
// enough, or when the tenant's part of a shared limit is large enough. Estimated is true if
// that depends on an operator or on parts. The division d is as for Grantable.
//
// A holder polls for slots, so their time may come before the limit has enough.
func (l *Limit) RetryAfter(
	key string, ask lease.Ask, d *budget.Division,
) (retry time.Duration, estimated bool) {
	if l.table == nil {
		return l.retryAfterV9(key, ask, d)
	}
	var who *budget.Requester
	if l.sharing != nil {
		who = &d.Requester
	}
	denial, _ := l.DenialAt(key, who, ask, l.now())
	return denial.RetryAfter, denial.Guess
}

// DenialAt returns the retry time and the reason of an ask that the limit will deny at t. Who is
// nil unless the limit is shared.
func (l *Limit) DenialAt(
	key string, who *budget.Requester, ask lease.Ask, t budget.Instant,
) (d lease.Denial, reason Reason) {
	if l.table == nil {
		return l.denialAtV9(key, ask, t)
	}
	v := l.view(key, t)
	defer v.release()
	if d.Limit = ask.Limit; who != nil {
		d.RetryAfter, d.Guess, reason = v.sharedDenial(*who, ask)
		return d, reason
	}
	d.RetryAfter, d.Guess = v.retryAfter(&v.row.Account, ask)
	return d, v.reason()
}

// RefilledAt returns when a token bucket has enough for an ask that is denied at t. It returns
// false if that is unknown, because it depends on parts or on a Resume.
func (l *Limit) RefilledAt(key string, ask lease.Ask, t budget.Instant) (budget.Instant, bool) {
	if l.table == nil {
		return l.refilledAtV9(key, ask, t)
	}
	v := l.view(key, t)
	defer v.release()
	return v.readyAt(v.limit.requiredCredits(key, ask)), !v.limit.Closed() && l.load == nil
}

// ReadyAt returns the first instant from t on at which key's account has need credits, if nothing
// is granted or returned until then. It returns the largest instant if the account cannot hold that
// many, or is blocked indefinitely.
func (l *Limit) ReadyAt(key string, need budget.Credits, t budget.Instant) budget.Instant {
	if l.table == nil {
		return l.readyAtV9(key, need, t)
	}
	v := l.view(key, t)
	defer v.release()
	if need > v.spec.Capacity() {
		return never
	}
	return v.readyAt(need)
}

// requiredCredits returns what an ask needs, including the credits that are reserved for earlier
// waiters.
func (l *Limit) requiredCredits(key string, ask lease.Ask) budget.Credits {
	if ask.Reserved == 0 {
		return ask.Need
	}
	return min(l.ForKey(key).Capacity(), max(1, ask.Need)+ask.Reserved)
}
