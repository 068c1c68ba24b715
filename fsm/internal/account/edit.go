package account

import (
	"slices"

	"github.com/leased-io/leased/budget"
)

// Edit puts a limit in force. Any limit can follow any other, and no charge changes. A change of
// plan, an override and its expiry are edits too. For a Fixed limit, w is one of its windows.
func (a *Account) Edit(l Limit, w Window) {
	old := a.Limit
	if old.Kind == Fixed && (l.Kind != Fixed || l.Per != old.Per || w != a.Window) {
		a.spendExtra()
	}
	a.Limit, a.Memory = l, max(a.Memory, l.reach())
	if next := a.windowAfterEdit(old, w); next != a.Window {
		// Leases can be returned until their window ends, which may take longer than a period.
		a.Window, a.Memory = next, max(a.Memory, a.Window.length())
	}
	a.resize(old)
	if l.Kind == Bucket && old.Kind == Bucket && l.Held < old.Held {
		a.charge(a.At, old.Held-l.Held) // the regions may have spent it just now
	}
	if l.Kind == Slots { // slots are never used up, so they cannot repay anything
		a.Debt = 0
	}
	if l.Kind != Bucket || l.Burst != old.Burst { // another rate makes no room
		a.repay()
	}
	a.compact()
}

func (a *Account) windowAfterEdit(old Limit, w Window) Window {
	l := &a.Limit
	switch {
	case l.Kind == Fixed:
		return w.containing(a.At, l.Per)
	case l.Kind != FirstHit:
		return Window{}
	case old.Kind == FirstHit && a.Window.End > 0: // a lockout is never shortened
		return Window{a.Window.Start, max(a.Window.End, l.windowFrom(a.Window.Start).End)}
	case old.Kind == FirstHit && old.Per >= l.Per:
		return Window{}
	}
	// The earliest charge that the new period still covers counts as the first hit.
	if i := a.Spent.search(a.At.Add(-l.Per) + 1); i < len(a.Spent.List) {
		return l.windowFrom(a.Spent.List[i].End - 1)
	}
	return Window{}
}

// maxGauges bounds the token buckets that an account remembers.
const maxGauges = 4

// resize adapts the gauges to a new limit. An earlier bucket stays until it has refilled. A larger
// one caps the new one's tokens, so a lower burst adds none: 14 of 20 left become 5 of 5, and 14
// of 20 again. A smaller one keeps its usage in case the key returns to it: 0 of 10 become 990 of
// 1,000, and 0 of 10 again.
func (a *Account) resize(old Limit) {
	l := &a.Limit
	switch {
	case l.Kind != Bucket:
	case l.Burst == old.Burst:
		a.Gauges[a.own()].setRate(l.rate())
	case old.Kind == Bucket:
		a.insert(Gauge{Burst: l.Burst, Rate: l.rate()})
	default:
		// Usage beyond the burst goes into a larger bucket, so that a later raise counts it.
		if all := min(a.Spent.Sum+a.Open.Sum, maxCharge); all > l.Burst {
			a.insert(a.replay(all))
		}
		a.insert(a.replay(l.Burst))
	}
	for i := range a.Gauges {
		g := &a.Gauges[i]
		switch {
		case l.Kind == Bucket && g.Burst >= l.Burst:
			g.Until = 0
			if g.Rate.less(l.rate()) {
				g.setRate(l.rate())
			}
		case g.Until == 0: // its leases end within one fill time, and it refills in another
			g.Until = a.At.Add(2 * min(g.Rate.timeFor(g.Burst, 0), budget.MaxWait))
		}
	}
	if l.Burst != old.Burst {
		a.forgetGauges(a.At, old.Held)
	}
	for len(a.Gauges) > maxGauges {
		a.dropGauge()
	}
}

// replay returns a bucket with the limit's rate that has counted the spent charges.
func (a *Account) replay(burst Credits) Gauge {
	g, at := Gauge{Burst: burst, Rate: a.Limit.rate()}, a.horizon()
	for _, c := range a.Spent.List {
		g.refill(max(0, c.End.Sub(at)))
		g.add(c.N)
		at = c.End
	}
	g.refill(a.At.Sub(at))
	return g
}

// insert adds a bucket, with at least the usage of every bucket that is not larger, and at most the
// tokens of every larger one. So it refills at its own rate. It replaces one of the same size.
func (a *Account) insert(g Gauge) {
	smaller, notLarger := 0, 0
	for ; notLarger < len(a.Gauges) && a.Gauges[notLarger].Burst <= g.Burst; notLarger++ {
		g.raise(a.Gauges[notLarger])
		if a.Gauges[notLarger].Burst < g.Burst {
			smaller++
		}
	}
	for _, larger := range a.Gauges[notLarger:] {
		larger.Used -= larger.Burst - g.Burst
		if larger.Used > 0 {
			g.raise(larger)
		}
	}
	a.Gauges = slices.Replace(a.Gauges, smaller, notLarger, g)
}

// dropGauge forgets the largest bucket that is smaller than the account's own, or else an unused
// one that the next smaller one implies. Failing that, it replaces the two largest with one that is
// at least as strict as both.
func (a *Account) dropGauge() {
	if i := a.own(); i > 0 {
		a.Gauges = slices.Delete(a.Gauges, i-1, i)
		return
	}
	n := len(a.Gauges)
	for i := 1; i < n-1; i++ {
		if g, below := &a.Gauges[i], &a.Gauges[i-1]; g.Used == 0 && !g.Rate.less(below.Rate) {
			a.Gauges = slices.Delete(a.Gauges, i, i+1)
			return
		}
	}
	smaller, largest := a.Gauges[n-2], a.Gauges[n-1]
	if smaller.Rate.less(largest.Rate) {
		largest.setRate(smaller.Rate)
	}
	smaller.Used += largest.Burst - smaller.Burst
	largest.raise(smaller)
	a.Gauges = append(a.Gauges[:n-2], largest)
}
