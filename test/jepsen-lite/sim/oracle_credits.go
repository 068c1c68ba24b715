package sim

import (
	"slices"

	"github.com/leased-io/leased/trace"
)

// gift is n credits that an operator added to an account. They count until a cluster time.
type gift struct{ n, until int64 }

// credited takes the event of a reset or a credit. The oracle ignores later corrections, which only
// withdraw a gift or move it with a charge.
func (o *oracle) credited(e *trace.Event) {
	if e.Lease != 0 || e.Direct || e.Lapse != 0 {
		return
	}
	t := o.tally(account{e.Limit, e.Key})
	switch {
	case t.limit.kind != kindFirstHit:
		// A gift counts until the end of the window in which the charge that it cancels ends.
		last := t.limit.window(max(o.t, e.Until-1))
		t.gifts = append(t.gifts, gift{e.Amount, (last + 1) * t.limit.span})
		t.over -= float64(e.Amount)
	case e.OK:
		t.firstHit = nil
	case t.firstHit != nil:
		t.firstHit.gifts += e.Amount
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
