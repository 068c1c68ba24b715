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
	switch l := t.limit; {
	case l.kind != kindFirstHit:
		// A gift counts until the end of the window in which the charges that it cancels end.
		last := o.t
		if l.kind != budget.KindWindow {
			last = max(l.lastExpiry, (l.window(o.t)+1)*l.span) + l.slots*l.span - 1
		}
		t.gifts = append(t.gifts, gift{n, (l.window(last) + 1) * l.span})
		t.over -= float64(n)
	case e.OK:
		t.firstHit = nil
	case t.firstHit != nil:
		t.firstHit.gifts += n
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
