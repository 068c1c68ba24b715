package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
)

const (
	// regions is how many groups of processes lose their WAN link together.
	regions = 3
	// longPer is the period of the limits whose credits regional holders lease ahead.
	longPer = time.Hour
)

// drawRegional returns the regional schedule of a seed. It lasts for three leases of parts. Each
// fault is absent from some schedules, so that others reach the limit.
func drawRegional(seed uint64) Options {
	r := rand.New(rand.NewPCG(seed, 0x4e610))
	per := []time.Duration{1, 2, 4, 4, 10, 60}[r.IntN(6)] * time.Second
	regional := budget.Regional{Survive: per, Percent: drawPercent(r)}
	ttl := regional.LeaseTTL()
	some, few := chances(r, ttl/4)
	o := Options{
		Seed: seed, Replicas: 2, Holders: 2 + r.IntN(4), Upgrade: time.Nanosecond,
		Regional: regional, Length: 3 * ttl, Overload: 60 + r.IntN(200),
		Limits:   []budget.Limit{ofAKind(r, requests(per, 4+r.IntN(20)))},
		DriftPPM: []int64{0, 5_000, 5_000, 100_000}[r.IntN(4)],
		Loss:     few(200), Dup: few(300), Slow: few(100), Sleep: few(50), Late: few(500),
		Exact: few(1000), Odd: few(300), Reserve: few(600), Queue: few(100),
		Patience: min(per, 4*time.Second) / 2, Insist: per / 4,
		Cut: ttl / time.Duration(1+r.IntN(3)), Shift: some(1, 3), Edit: some(2, 12),
		Failover: some(4, 20), Crash: some(8, 30), Suspend: some(4, 20), Close: some(4, 20),
		Restore: some(2, 10), Direct: some(1, 2) / 2,
		Local: r.IntN(2) == 0, Waves: r.IntN(3) == 0, Blocking: r.IntN(2) == 0, Heir: r.IntN(16) == 0,
	}
	if r.IntN(3) == 0 { // an edit overshoots only if all regions hold parts and use all that they get
		o.Cut, o.Shift, o.Failover, o.Crash, o.Suspend, o.Close, o.Reserve = 0, 0, 0, 0, 0, 0, 0
		o.Edit, o.Overload, o.Heir = ttl/2, 300, false
	}
	switch r.IntN(6) {
	case 0:
		o.Limits = append(o.Limits, ofAKind(r, tokens(2*per, 40+r.IntN(200))))
	case 1, 2: // a long limit, which some schedules exhaust
		long := requests(longPer, int(o.Limits[0].Amount)*int(ttl/per)*(1+r.IntN(20)))
		if r.IntN(2) == 0 {
			long = ofAKind(r, long)
		}
		o.Limits = append(o.Limits, long)
	}
	return o
}

func drawPercent(r *rand.Rand) int { return min(100, 25+r.IntN(100)) }

// regionalRules returns the rules that a result tells a holder. No schedule has any others.
func regionalRules(r *fsm.Result) budget.Rules {
	if r.Rules == nil {
		return budget.Rules{}
	}
	return budget.Rules{Regional: r.Rules.Regional}
}

// startRegionalFaults starts the faults that only regional schedules have.
func startRegionalFaults(w *world, c *cluster, fleet []*process) {
	w.every(w.o.Cut, func() { cutRegion(w, fleet) })
	w.every(w.o.Shift, func() { shiftDemand(w, fleet) })
	w.every(w.o.Edit, (&editor{c: c, fleet: fleet, current: w.o.budget(w.o.Limits)}).edit)
}

// outage draws the duration of a suspend or an election. In a regional schedule, some outlast a
// lease of parts.
func (w *world) outage(mean time.Duration) time.Duration {
	if w.o.Regional.Enabled() && w.rng.IntN(4) == 0 {
		mean = w.o.Regional.LeaseTTL() * 2 / 3
	}
	return w.spread(mean)
}

// cutRegion drops a region's requests, responses or both, for up to 1.5 leases of parts.
func cutRegion(w *world, fleet []*process) {
	d, direction := w.spread(w.o.Regional.LeaseTTL()*3/4), w.rng.IntN(4)
	for i := w.rng.IntN(regions); i < len(fleet); i += regions {
		p := fleet[i]
		w.count(WANCut)
		if direction != 0 {
			p.there.cutUntil = w.now + int64(d)
		}
		if direction != 1 {
			p.back.cutUntil = w.now + int64(d)
		}
	}
}

// shiftDemand moves most of the demand to one process. Sometimes it instead idles the fleet, so
// that buckets fill, and then has all processes spend what they can at once.
func shiftDemand(w *world, fleet []*process) {
	gap, limit := w.o.gap(), w.o.Limits[0]
	for _, p := range fleet {
		p.gap = gap * time.Duration(2+w.rng.IntN(10))
	}
	if w.rng.IntN(3) > 0 {
		fleet[w.rng.IntN(len(fleet))].gap = gap / time.Duration(len(fleet))
		return
	}
	w.after(w.spread(2*limit.Per), once(func() {
		for _, p := range fleet {
			for range limit.Bound() {
				p.awake((*use)(p), 0)
			}
		}
	}), 0)
}

// editor edits a regional budget, often just after it has cut off a region.
type editor struct {
	c       *cluster
	fleet   []*process
	current budget.Budget
}

func (e *editor) edit() {
	w, b := e.c.w, e.current
	b.Limits = slices.Clone(b.Limits)
	l, initial := &b.Limits[0], w.o.Limits[0]
	if w.rng.IntN(3) > 0 {
		cutRegion(w, e.fleet)
	}
	// Most edits keep about the initial rate, so that the demand reaches the new limit too.
	scale := 1 << w.rng.IntN(5)
	scaled := requests(initial.Per*time.Duration(scale)/2,
		max(2, int(initial.Amount)*scale*(1+w.rng.IntN(3))/4))
	switch n := w.rng.IntN(14); {
	case l.Kind == budget.KindWindow || n < 3:
		*l, b.Regional = ofAKind(w.rng, scaled), w.o.Regional
	case n < 6 && l.Kind == budget.KindBucket:
		l.Burst = l.Amount * budget.Credits(scale) / 2
	case n < 5:
		l.Per, l.Amount = scaled.Per, scaled.Amount
	case n < 8:
		l.Amount = 1 + budget.Credits(w.rng.Int64N(2*int64(l.Amount)))
	case n < 9 || !b.Regional.Enabled():
		b.Regional = budget.Regional{Percent: drawPercent(w.rng),
			Survive: max(time.Second, w.spread(w.o.Regional.Survive/2).Truncate(time.Second))}
	case n < 12:
		if b.Regional = (budget.Regional{}); n > 9 {
			*l = scaled
		}
	case n < 13:
		w.count(Deleted)
		e.c.propose(fsm.Command{DeleteBudget: &fsm.DeleteBudget{Name: b.Name}}, nil)
		w.after(w.spread(initial.Per), once(func() { putBudget(e.c, w.o, e.current) }), 0)
		return
	default:
		w.count(Override)
		o := w.o
		o.Limits = b.Limits
		override(e.c, o)
		return
	}
	if b.Validate() == nil {
		w.count(Change)
		e.current = b
		putBudget(e.c, w.o, b)
	}
}
