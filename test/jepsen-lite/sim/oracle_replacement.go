package sim

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/trace"
)

// metricID names the limits of a budget that replace each other.
type metricID struct{ budget, metric string }

// succession is the history of a budget's limits on one metric.
type succession struct {
	inForce uint64 // the serial of the newest limit
	// ambiguous is set once two limits were in force together, since either may be replaced.
	ambiguous bool
}

// trackSuccession takes a limit's event, after its terms have.
func (o *oracle) trackSuccession(serial uint64) {
	l := o.limit(serial)
	id := metricID{l.budget, l.metric}
	s := o.successions[id]
	if serial > s.inForce {
		s.ambiguous = s.ambiguous || s.inForce != 0 && !o.limit(s.inForce).removed
		s.inForce = serial
		o.successions[id] = s
	}
}

// chargeSuccessor counts an admission on a lease of a replaced limit against the fixed or sliding
// window that is in force (Theorem 6). A token bucket's bound allows for old leases above its
// burst, and is left to the trace checker.
func (o *oracle) chargeSuccessor(e *trace.Event, old *tally) {
	s := o.successions[metricID{old.limit.budget, old.limit.metric}]
	replaced := s.inForce != old.serial && !o.limit(s.inForce).removed
	if !replaced || s.ambiguous || !o.checksReplacements {
		return
	}
	t := o.tally(account{s.inForce, old.key})
	switch t.limit.kind {
	case budget.KindSliding: // the successor's next own admission judges the sum
		t.slide(t.limit, spent{at: e.At, n: e.N})
	case budget.KindWindow:
		t.turn(t.limit.window(o.t))
		t.admitted += e.N
		if t.bound > 0 && t.admitted > t.bound { // the bound is 0 until the window has granted
			o.violate(e, "old leases exceed a replacement: limit %d key %q, %d admitted of %d",
				t.serial, t.key, t.admitted, t.bound)
		}
	}
}
