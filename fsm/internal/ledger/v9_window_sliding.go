package ledger

import (
	"iter"

	"github.com/leased-io/leased/budget"
)

// A sliding limit counts the charges of its trailing windows: as many before the current one as its
// period has. A credit that was spent in a tick of the oldest window counts until the same tick of
// the current window. Credits without a report count until that window ends. Timed charges belong
// to no window: see v9_timed_lease.go.

// trailingCharges returns key's charges in earlier windows that still count at t.
func (l *Limit) trailingCharges(key string, t budget.Instant) (sum budget.Credits) {
	windows := l.spec.TrailingWindows()
	for i, tbl := range l.past[:min(windows, len(l.past))] {
		if tbl.windowTotal() == 0 {
			continue
		}
		expiredTicks := 0 // the number of ticks that no longer count
		if i == windows-1 {
			expiredTicks = l.spec.TickAt(t)
		}
		if a := tbl.get(key); a != nil {
			sum += a.UsedSince(expiredTicks)
		}
	}
	return sum
}

// slidingAvailableAt is availableAt for a limit with trailing windows: the first instant at which
// enough charges have expired.
func (l *Limit) slidingAvailableAt(
	a *budget.Account, key string, need budget.Credits, t budget.Instant,
) budget.Instant {
	left := l.ForKey(key).Amount - l.trailingCharges(key, t) - a.Charged()
	if left >= need {
		return l.windowEnd()
	}
	for at, n := range l.chargeExpiries(*a, key) {
		if at > t {
			left += n
		}
		if left >= need {
			return at
		}
	}
	return l.spec.End(l.window + budget.Window(l.spec.TrailingWindows()))
}

// chargeExpiries yields when key's charges stop counting, earliest first, and their amounts. The
// account is that of the current window. It is passed by value so that the caller's does not
// escape.
func (l *Limit) chargeExpiries(
	a budget.Account, key string,
) iter.Seq2[budget.Instant, budget.Credits] {
	return func(yield func(budget.Instant, budget.Credits) bool) {
		timed, memory := a.Timed, l.spec.Memory()
		yieldTimed := func(until budget.Instant) bool {
			for c := timed.First(); c.N > 0 && c.Until.Add(memory) <= until; c = timed.First() {
				if !yield(c.Until.Add(memory), c.N) {
					return false
				}
				timed.Expire(c.Until)
			}
			return true
		}
		for end, n := range l.windowChargeExpiries(&a, key) {
			if !yieldTimed(end) || !yield(end, n) {
				return
			}
		}
		yieldTimed(never)
	}
}

// windowChargeExpiries is chargeExpiries for the charges of window leases.
func (l *Limit) windowChargeExpiries(
	a *budget.Account, key string,
) iter.Seq2[budget.Instant, budget.Credits] {
	return func(yield func(budget.Instant, budget.Credits) bool) {
		windows := l.spec.TrailingWindows()
		for age := min(windows, len(l.past)); age >= 0; age-- {
			charged := a
			if age > 0 {
				if l.past[age-1].windowTotal() == 0 {
					continue
				}
				charged = l.past[age-1].get(key)
			}
			if charged == nil || charged.Used == 0 {
				continue
			}
			for tick := range budget.Ticks {
				end := l.spec.End(l.window + budget.Window(windows-age)).Add(-l.spec.AfterTick(tick))
				if n := charged.UsedIn(tick); n > 0 && !yield(end, n) {
					return
				}
			}
		}
	}
}

// slidingResetAt returns when the last charge of key stops counting, or t if none counts. The
// account is that of the current window.
func (l *Limit) slidingResetAt(a *budget.Account, key string, t budget.Instant) budget.Instant {
	if last := a.Timed.Last(); last > 0 {
		t = max(t, last.Add(l.spec.Memory()))
	}
	windows := l.spec.TrailingWindows()
	for age := range min(windows, len(l.past)) + 1 {
		a := a // in the loop's scope, an unpacked account does not escape
		if age > 0 {
			if l.past[age-1].windowTotal() == 0 {
				continue
			}
			a = l.past[age-1].get(key)
		}
		if a == nil || a.Used == 0 {
			continue
		}
		tick := budget.Ticks - 1
		for tick > 0 && a.UsedIn(tick) == 0 {
			tick--
		}
		return max(t, l.spec.End(l.window+budget.Window(windows-age)).Add(-l.spec.AfterTick(tick)))
	}
	return t
}
