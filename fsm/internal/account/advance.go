package account

import (
	"time"

	"github.com/leased-io/leased/budget"
)

// Advance lets the time until t pass. Apart from how the history is merged, the result does not
// depend on how often it was called before, so an idle account need not be visited.
func (a *Account) Advance(t Instant) {
	if t <= a.At {
		return
	}
	open := a.Open.List
	for a.At < t {
		a.skipRepayments(t)
		a.step(min(t, a.nextEvent()))
	}
	a.Open.List = append(open[:0], a.Open.List...) // Charges.pop has moved it forward in its array
	a.compact()
}

// nextEvent returns the next instant at which the order of changes matters.
func (a *Account) nextEvent() Instant {
	t := min(a.Open.firstEnd(), a.Extra.firstEnd())
	if a.Debt > 0 && a.Limit.Kind != Bucket && a.Spent.After(a.start()) > 0 {
		t = min(t, a.released(1))
	}
	return t
}

// step advances to t, which is not after the next event.
func (a *Account) step(t Instant) {
	a.refill(t)
	if a.Window.End < t { // a charge that ends with a window belongs to that window
		a.spendExtra()
		a.roll(t - 1)
	}
	a.At = t
	a.Spent.expire(a.horizon())
	if a.Open.firstEnd() == t {
		a.spend(a.Open.pop())
		if a.Limit.Kind == Sliding { // its merges change Left, so they must not depend on the calls
			a.compact()
		}
	}
	if a.Extra.firstEnd() <= t || a.Window.End <= t {
		a.spendExtra()
	}
	a.Extra.expire(t)
	if a.Window.End <= t {
		a.roll(t)
		a.Spent.expire(a.horizon())
	}
	if a.LastReset.Until <= t {
		a.LastReset = Reset{}
	}
	if a.Limit.Kind != Bucket { // its refill pays
		a.repay()
	}
}

// roll moves the account into the window that contains t, or ends a first-hit window.
func (a *Account) roll(t Instant) {
	if a.Limit.Kind == Fixed {
		a.Window = a.Window.containing(t, a.Limit.Per)
	} else {
		a.Window = Window{}
	}
}

// repaymentPeriods returns how many whole periods before t do nothing but repay the debt. Each of
// them repeats the charges of the last period, if that is of the usual length and exactly full.
func (a *Account) repaymentPeriods(t Instant) int64 {
	if a.Debt == 0 || a.Limit.Kind == Bucket {
		return 0
	}
	perPeriod := a.Spent.After(a.start())
	usual := a.Limit.Kind == Sliding || a.Window.length() == a.Limit.Per
	if !usual || perPeriod == 0 || a.balance() != 0 || a.room() < 0 {
		return 0
	}
	t = min(t, a.Open.firstEnd(), a.Extra.firstEnd())
	return max(0, min(int64(a.Debt/perPeriod)-1, int64((t.Sub(a.At)-1)/a.Limit.Per)))
}

// skipRepayments passes the repaymentPeriods at once, so that a large debt takes no more time. The
// history gets their charges as one, in the last of them.
func (a *Account) skipRepayments(t Instant) {
	periods := a.repaymentPeriods(t)
	if periods == 0 {
		return
	}
	per, perPeriod := a.Limit.Per, a.Spent.After(a.start())
	d := time.Duration(periods) * per
	for i := a.Spent.search(a.start()); i < len(a.Spent.List); i++ {
		a.Spent.List[i].End = a.Spent.List[i].End.Add(d)
	}
	if a.Window.End > 0 {
		a.Window = Window{a.Window.Start.Add(d), a.Window.End.Add(d)}
	}
	a.refill(a.At.Add(d))
	a.At, a.Debt = a.At.Add(d), a.Debt-Credits(periods)*perPeriod
	remembered := min(periods, int64(a.Memory/per)+1)
	a.spend(Charge{a.Spent.lastEnd().Add(-per), Credits(remembered) * perPeriod})
}

// Align advances the account of a Fixed limit into the limit's window w, which has begun and has
// not ended. The account assumes that all windows last for one period. Calendar windows differ in
// length, and corrections of the calendar move their ends. So call Align before Advance.
func (a *Account) Align(w Window) {
	if w == a.Window {
		return
	}
	// The window before w is the one that contains this instant, even if its bounds are assumed.
	if previous := w.Start.Add(-a.Limit.Per / 2); a.Window.Start <= previous {
		a.Advance(previous)
		a.moveWindowEnd(w.Start)
		a.Extra.expire(a.At)
	}
	a.Advance(w.Start)
	a.Window.Start = w.Start
	a.moveWindowEnd(w.End)
	a.repay()
	a.compact()
}

// moveWindowEnd corrects the end of the window, and of the extra credits that lapse with it.
func (a *Account) moveWindowEnd(end Instant) {
	old := a.Window.End
	a.Window.End = end
	i := a.Extra.search(old - 1)
	if end != old && i < len(a.Extra.List) && a.Extra.List[i].End == old {
		a.Extra.add(Charge{end, a.Extra.take(old, a.Extra.List[i].N)})
	}
}

// Change is an edit that is scheduled, such as the expiry of an override. It keeps the windows.
type Change struct {
	At    Instant
	Limit Limit
}

// ReadyAt returns the first instant at which the account can grant n credits, if nothing happens
// but the changes, which are ordered by time. It returns Never if that takes more than
// budget.MaxWait. This is the retry time, and with the limit's capacity the reset time.
//
// ReadyAt does not estimate: it runs Advance and Left on a copy, for which it overwrites scratch.
func (a *Account) ReadyAt(n Credits, changes []Change, scratch *Account) Instant {
	if n <= a.Left() {
		return a.At
	}
	if len(changes) == 0 {
		if t, ok := a.readyAtWithoutCopy(n); ok {
			return t
		}
	}
	a.CopyTo(scratch)
	for deadline := a.At.Add(budget.MaxWait); n > scratch.Left(); {
		t := scratch.notReadyBefore(n)
		if len(changes) > 0 {
			t = min(t, changes[0].At)
		}
		if t > deadline {
			return Never
		}
		scratch.Advance(t)
		for ; len(changes) > 0 && changes[0].At <= t; changes = changes[1:] {
			scratch.Edit(changes[0].Limit, scratch.Window)
		}
	}
	return scratch.At
}

// readyAtWithoutCopy returns the result of ReadyAt in the usual cases of a window, in which spent
// credits only stop counting. The account has less than n left.
func (a *Account) readyAtWithoutCopy(n Credits) (_ Instant, ok bool) {
	most := a.Limit.Amount - a.Limit.Held
	switch {
	case a.Debt > 0 || n > most:
	case a.Window.End > 0: // the next window starts unused
		return a.Window.End, a.Open.lastEnd() <= a.Window.End
	case a.Limit.Kind != Sliding || a.Extra.Sum > 0:
	case a.Open.Sum == 0:
		return a.released(n - a.balance()), true
	case n == most: // the last charge must stop counting, whichever are merged
		last := a.Open.lastEnd()
		return last.Add(a.Limit.Per), a.Limit.round(last) == last
	}
	return 0, false
}

// notReadyBefore returns an instant after At before which the account cannot grant n credits.
func (a *Account) notReadyBefore(n Credits) Instant {
	most := a.Limit.Capacity() - a.Limit.Held + a.extra()
	switch {
	case n > most:
		return Never
	case n > most-a.Open.Sum:
		return endOf(a.Open.List, n-(most-a.Open.Sum))
	case a.Limit.Kind == Bucket:
		refilled := a.At.Add(max(1, min(a.refillTime(n), budget.MaxWait+1)))
		return min(refilled, a.nextEvent())
	case a.Debt > 0:
		periods := a.repaymentPeriods(a.At.Add(2 * budget.MaxWait))
		return max(a.nextEvent(), a.At.Add(time.Duration(periods)*a.Limit.Per))
	}
	return a.released(n - a.balance())
}

// released returns the first instant by which n spent credits of a window have stopped counting. If
// fewer count, it returns when the last one does.
func (a *Account) released(n Credits) Instant {
	if a.Limit.Kind != Sliding {
		return a.Window.End
	}
	return endOf(a.Spent.List[a.Spent.search(a.start()):], n).Add(a.Limit.Per)
}

// endOf returns when n credits of a list have ended, or all of them. The list is not empty.
func endOf(list []Charge, n Credits) Instant {
	for _, c := range list {
		n -= c.N
		if n <= 0 {
			return c.End
		}
	}
	return list[len(list)-1].End
}
