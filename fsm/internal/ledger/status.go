package ledger

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// The methods in this file report on an active limit, at the present time or later. They ignore
// sharing.

// LimitStatus is a limit, and the usage of one of its accounts.
type LimitStatus struct {
	Limit  budget.Limit  // effective for the key
	Serial uint64        // a limit that is removed and created again has another one
	Window budget.Window // the current one
	// Ends is when the window ends, in cluster time, taking an announced calendar leap into account.
	// In a first-hit limit it is the end of the key's window or inherited usage, or else the present.
	Ends budget.Instant
	// Used is what counts against the limit: see budget.Limit.Used. It is never negative, and does not
	// include what a token bucket lacks only because its burst was raised before version 9.
	Used budget.Credits
	// Debt was used beyond the limit, and is not part of Used.
	Debt budget.Credits
	// Left is what may be granted. It is 0 while the limit is closed.
	Left budget.Credits
	// Opens is when all of the limit may be granted again, in cluster time, if nothing is granted
	// until then. That excludes its own parts. For a bucket without parts, it is at most the end of
	// its window.
	Opens budget.Instant
	// CreditedAccounts counts the limit's accounts, of all keys, with a reset or credit in effect.
	// KeepsCredits says whether an edit that replaces the limit passes these on to its successor. Both
	// are set only in a BudgetStatus.
	CreditedAccounts int
	KeepsCredits     bool
	// Parts is how much of Used consists of the limit's parts, spent or not.
	Parts budget.Credits
}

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

// BudgetsWithParts returns the sorted names of the budgets that have a table of parts.
func (ld *Ledger) BudgetsWithParts() []string { return slices.Sorted(maps.Keys(ld.withParts)) }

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

// Throttle says whether a limit denies even the smallest request of a key, and why.
type Throttle struct {
	Denies bool
	// Reason and Clears are set if the limit denies. Clears is the time until it grants again; 0
	// means that an operator has to remove a block.
	Reason Reason
	Clears time.Duration
	// Debt is what the key owes for settlements above their reservations. It may postpone Clears.
	Debt budget.Credits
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

// AccountLimit is one key's usage of one limit.
type AccountLimit struct {
	Limit budget.Limit // effective for the key
	// Amount is the most that the key can have: the burst of a bucket, and 0 if it is blocked.
	Amount budget.Credits
	// Spent and Leased together count against the limit. Leased is in live leases, parts and open
	// reservations, whose holders may spend or return it. All slots in use are leased. None is
	// negative: resets and credits reduce Spent down to 0, and do not change Leased.
	Spent, Leased, Left budget.Credits
	// Debt was used beyond the limit, and is not part of Spent.
	Debt budget.Credits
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

// ClosedLimit is a closed limit that a Resume would open, or open earlier.
type ClosedLimit struct {
	Budget  string
	Keyed   bool
	Limit   budget.Limit // effective for keys without settings
	OpensIn time.Duration
	// Used is what the backup's usage takes of a limit without keys, and Credit what its unspent
	// credit adds.
	Used, Credit budget.Credits
}

// ClosedStatus describes the limit at now if it is closed and Resume would open it earlier. Resumed
// is the origin as it would be then.
func (l *Limit) ClosedStatus(now budget.Instant, resumed *Origin) (ClosedLimit, bool) {
	if l.closedUntil == 0 || l.closedUntil <= resumed.chargesExpireAt(l.budget, l.spec) {
		return ClosedLimit{}, false
	}
	l = l.fastViewAt(now)
	keepsWaiting := !resumed.waitsBriefly(l.budget) && !l.spec.Long() && // see shortenClosedUntil
		l.closedUntil <= now.Add(budget.LongPeriod+l.spec.Memory())
	if !l.Closed() || keepsWaiting {
		return ClosedLimit{}, false
	}
	closed := ClosedLimit{Budget: l.budget, Keyed: l.keyspec.keyed, Limit: l.spec,
		OpensIn: l.ClosedFor(now)}
	if !closed.Keyed {
		closed.Used, closed.Credit = l.Status("", now).Used, l.unspentCredit("", now)
	}
	return closed, true
}

func (l *Limit) unspentCreditV9(key string, now budget.Instant) budget.Credits {
	if !l.spec.Independent() || l.offsetOf(key) == nil {
		return 0
	}
	a := l.accountAt(key, now)
	return max(0, -l.spec.Used(a, l.externalCharges(&a, key, now)))
}
