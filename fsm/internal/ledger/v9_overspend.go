package ledger

import (
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// Overspend is money that was spent beyond a limit. It is the part of a debt that is repaid first.
// Unlike the rest, it is not capped at the limit's amount, does not expire, and passes to the
// limit's successor. On a fixed window it ends with that window. Other kinds repay it in full, on a
// timer if the account is idle.

// SessionOpener returns the id under which a trace reports the repayments of a new debt.
type SessionOpener func(l *Limit, key string, labels budget.Labels) lease.SessionID

func (l *Limit) addOverspendV9(key string, n budget.Credits, openSession func() lease.SessionID) {
	d, hasDebt := l.debts[key]
	if !hasDebt {
		l.ledger.debtCount++
		d.Session = openSession()
	}
	l.storeOverspend(key, d, l.overspendOf(d)+n)
	l.RepayDebt(key)
}

// overspendOf returns the overspend of a debt that counts in the limit's window.
func (l *Limit) overspendOf(d debt) budget.Credits {
	if d.Overspend == 0 || l.spec.Independent() && d.Window != l.window {
		return 0
	}
	return d.Overspend
}

// storeOverspend stores a debt with an overspend of n > 0, and restarts its timer.
func (l *Limit) storeOverspend(key string, d debt, n budget.Credits) {
	d.Overspend, d.Window, d.Expires = min(n, budget.MaxAmount), l.window, l.debtExpiry()
	if !l.spec.Independent() {
		d.Expires = l.now().Add(l.repaymentInterval())
	}
	l.ledger.debtTimers.set(l, key, d)
	l.setDebt(key, d)
}

// repaymentInterval returns the time in which a sliding window or a bucket recovers from a charge.
func (l *Limit) repaymentInterval() time.Duration { return l.spec.Span() + l.spec.Memory() }

// reduceDebt returns key's debt d less n credits, overspend first. The caller stores or ends it.
func (l *Limit) reduceDebt(key string, d debt, n budget.Credits) debt {
	overspend := l.overspendOf(d)
	d.Overspend, d.N = max(0, overspend-n), d.N-max(0, n-overspend)
	if overspend > 0 && d.Overspend == 0 { // the timer is an expiry again
		d.Expires = l.debtExpiry()
		l.ledger.debtTimers.set(l, key, d)
	}
	return d
}

// RepayOverspend repays the overspend whose timers Expire has found due. The caller has ended the
// expired overrides in between.
func (ld *Ledger) RepayOverspend() {
	for _, id := range ld.dueOverspend {
		ld.limits[id.limit].RepayDebt(id.key)
	}
	ld.dueOverspend = nil
}

// RepaymentTime returns for how many whole periods key's overspend takes all that a sliding window
// or a bucket grants, as a duration of at most budget.MaxPer. It is 0 for a fixed window.
func (l *Limit) RepaymentTime(key string) time.Duration {
	spec := l.ForKey(key)
	if spec.Independent() {
		return 0
	}
	periods := time.Duration(l.debts[key].Overspend / max(1, spec.Amount))
	return min(periods, budget.MaxPer/spec.Per) * spec.Per
}

// CarriedOverspend is the overspend of an account just before its limit is replaced, and the rest
// of its debt if the successor inherits that too.
type CarriedOverspend struct {
	from uint64 // the serial number of that limit
	to   int    // the index of its successor
	key  string
	n    budget.Credits
	debt budget.Credits
}

// OverspendToCarry returns the overspend of the limits that Put will replace when old becomes b.
func (ld *Ledger) OverspendToCarry(old, b budget.Budget) (all []CarriedOverspend) {
	kept, removed := ld.matchLimits(b)
	for from, to := range budget.CarryOver(old, b) {
		l := ld.byBudget[b.Name][from]
		if to < 0 || kept[to] != nil || b.Limits[to].Concurrent() || !slices.Contains(removed, l) {
			continue
		}
		for _, key := range slices.Sorted(maps.Keys(l.debts)) {
			d := l.debts[key]
			c := CarriedOverspend{from: l.serial, to: to, key: key, n: l.overspendOf(d)}
			if l.passesDebtsTo(b.Limits[to]) && !l.debtExpired(d, ld.now) {
				c.debt = d.N
			}
			if c.n+c.debt > 0 {
				all = append(all, c)
			}
		}
	}
	return all
}

// CarryOverspend charges a result of OverspendToCarry to the limits that Put has returned.
func (ld *Ledger) CarryOverspend(limits []*Limit, all []CarriedOverspend, open SessionOpener) {
	for _, c := range all {
		l := limits[c.to]
		labels, ok := l.keyspec.template.Match(c.key)
		if !ok && c.key != "" && ld.rules.NamedAccounts { // no request can have the key any more
			continue
		}
		if c.n > 0 {
			l.AddOverspend(c.key, c.n, func() lease.SessionID { return open(l, c.key, labels) })
		}
		if c.debt > 0 {
			l.InheritDebt(c.from, c.key, c.debt, open)
		}
	}
}
