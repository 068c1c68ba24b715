package account

import (
	"errors"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
)

// maxInstant is over 200 years of cluster time. No instant overflows when a wait is added to it.
const maxInstant = Never / 10 * 7

// Check returns an error unless the account is well formed, as every method leaves it. No method
// panics or loops on an account that passes, so the decoder of a snapshot calls it.
func (a *Account) Check() error {
	if !a.Limit.valid() {
		return fmt.Errorf("account: invalid limit %+v", a.Limit)
	}
	if !within(a.At, 0, maxInstant) || !within(a.Memory, a.Limit.reach(), budget.MaxWait) {
		return fmt.Errorf("account: invalid time %d or memory %v", a.At, a.Memory)
	}
	first, last := a.At.Add(-2*budget.MaxWait), a.At.Add(3*budget.MaxWait)
	if !a.validWindow(first, last) {
		return fmt.Errorf("account: invalid window %v at %d", a.Window, a.At)
	}
	if !within(a.Debt, 0, budget.MaxAmount) || a.Limit.Kind == Slots && a.Debt > 0 {
		return fmt.Errorf("account: invalid debt %d", a.Debt)
	}
	if a.LastReset != (Reset{}) && !within(a.LastReset.Until, a.At+1, last) {
		return fmt.Errorf("account: invalid reset %+v at %d", a.LastReset, a.At)
	}
	open := maxOpen
	if a.Limit.Kind == Slots {
		open = len(a.Open.List)
	}
	return errors.Join(
		a.Open.check("open", a.At+1, last, open, maxOpen*maxCharge),
		a.Spent.check("spent", first, a.At, maxSpent, maxSpent*maxCharge),
		a.Extra.check("extra", a.At+1, last, maxExtra, budget.MaxAmount),
		a.checkGauges(last),
	)
}

func within[T ~int64](x, lo, hi T) bool { return lo <= x && x <= hi }

func (l *Limit) valid() bool {
	if l.Kind == Bucket && !within(l.Burst, 1, budget.MaxAmount) || l.Kind != Bucket && l.Burst != 0 {
		return false
	}
	return l.Kind <= Slots && l.rate().valid() && l.Per >= time.Millisecond &&
		within(l.Held, 0, maxCharge) && within(l.HeldRate, 0, maxCharge)
}

func (r Rate) valid() bool {
	return within(r.N, 1, budget.MaxAmount) && within(r.Per, time.Nanosecond, budget.MaxWait)
}

func (a *Account) validWindow(first, last Instant) bool {
	if a.Window == (Window{}) {
		return a.Limit.Kind != Fixed
	}
	return (a.Limit.Kind == Fixed || a.Limit.Kind == FirstHit) &&
		within(a.Window.Start, first, a.At) && within(a.Window.End, a.At+1, last)
}

// check verifies a list whose ends are in first..last.
func (c *Charges) check(name string, first, last Instant, maxLen int, maxSum Credits) error {
	var sum Credits
	for _, x := range c.List {
		if !within(x.End, first, last) || !within(x.N, 1, min(maxCharge, maxSum-sum)) {
			return fmt.Errorf("account: invalid %s charge %+v", name, x)
		}
		first, sum = x.End+1, sum+x.N
	}
	if len(c.List) > maxLen || sum != c.Sum {
		return fmt.Errorf("account: %d %s charges of %d credits have the sum %d",
			len(c.List), name, sum, c.Sum)
	}
	return nil
}

func (a *Account) checkGauges(last Instant) error {
	if len(a.Gauges) > maxGauges {
		return fmt.Errorf("account: %d gauges", len(a.Gauges))
	}
	smaller, hasOwn := Credits(0), false
	for _, g := range a.Gauges {
		active := a.Limit.Kind == Bucket && g.Burst >= a.Limit.Burst
		if !within(g.Burst, smaller+1, maxCharge) || !within(g.Used, 0, g.Burst) || !g.Rate.valid() ||
			g.Part >= uint64(g.Rate.Per) || !within(g.Until, 0, last) || active != (g.Until == 0) {
			return fmt.Errorf("account: invalid gauge %+v", g)
		}
		smaller, hasOwn = g.Burst, hasOwn || a.isOwn(&g) && g.Rate == a.Limit.rate()
	}
	if a.Limit.Kind == Bucket && !hasOwn {
		return errors.New("account: the token bucket has no gauge")
	}
	return nil
}
