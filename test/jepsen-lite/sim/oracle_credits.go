package sim

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/trace"
)

// gift is n credits that an operator added to an account. They count until a cluster time.
type gift struct{ n, until int64 }

// credited takes the event of a reset or a credit.
func (o *oracle) credited(e *trace.Event) {
	t, n := o.tally(account{e.Limit, e.Key}), e.Amount+e.Gift
	if e.Gift > 0 {
		t.extras = append(t.extras, gift{e.Gift, (t.limit.window(o.t) + 1) * t.limit.span})
	}
	switch l := t.limit; {
	case l.kind != kindFirstHit:
		// A gift counts until the end of the window in which the charges that it cancels end.
		last := o.t
		if l.kind != budget.KindWindow {
			last = max(l.lastExpiry, (l.window(o.t)+1)*l.span) + l.slots*l.span - 1
			// If a cancelled lease is returned, the refund reaches a lease that was granted by then.
			last += 2 * l.slots * l.span
		}
		t.gifts = append(t.gifts, gift{n, (l.window(last) + 1) * l.span})
		t.over -= float64(n)
	case e.OK:
		t.firstHit = nil
	case t.firstHit != nil:
		t.firstHit.gifts += n
	}
}

// inheritExtras passes the credits of a fixed window on to a limit that takes over its accounts.
// They can be spent until their own window ends, and then count as long as any other charge.
func (o *oracle) inheritExtras(e *trace.Event) {
	var heirs []*tally
	for a, old := range o.used {
		if a.serial == e.From && len(old.extras) > 0 {
			heirs = append(heirs, &tally{account: account{e.Limit, a.key}, limit: o.limit(e.Limit),
				extras: slices.Clone(old.extras)})
		}
	}
	for _, t := range heirs {
		o.used[t.account] = t
		for _, extra := range t.extras {
			if l := t.limit; extra.until > o.t {
				t.gifts = append(t.gifts, gift{extra.n, extra.until + 2*(l.slots+1)*l.span})
				t.over -= float64(extra.n)
			}
		}
	}
}

// gifted returns the sum of the gifts that count at cluster time now.
func (t *tally) gifted(now int64) (sum int64) {
	t.gifts = slices.DeleteFunc(t.gifts, func(g gift) bool { return g.until <= now })
	for _, g := range t.gifts {
		sum += g.n
	}
	return sum
}
