package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/jepsen-lite/sim/randomlog"
)

// drawRates draws a schedule with overrides and up to three limits, mostly sliding ones or buckets.
func drawRates(seed uint64) Options {
	r := rand.New(rand.NewPCG(seed, 0x51de))
	o := drawBasic(seed)
	own := o.Limits[0]
	o.Limits = []budget.Limit{randomlog.DrawLimit(r, own.Metric, own.Amount, own.Per)}
	for range r.IntN(3) {
		metric := []string{own.Metric, "bytes"}[r.IntN(2)]
		amount, per := own.Amount*budget.Credits(1+r.IntN(4)), own.Per*time.Duration(1+r.IntN(3))
		more := append(slices.Clip(o.Limits), randomlog.DrawLimit(r, metric, amount, per))
		if (budget.Budget{Name: "b", Limits: more}).Validate() == nil { // not the same one twice
			o.Limits = more
		}
	}
	o.Override = o.Limits[0].Per * time.Duration(1+r.IntN(8))
	o.Local = false // one clock, so that intervals of real time can be judged
	quiet := seed%3 == 0
	if quiet { // demand is below the limit, so buckets refill completely
		o.Overload = 5 + r.IntN(20)
	}
	return withHealedPhase(o, quiet)
}

// drawSlots draws a schedule whose first limit, and sometimes others, is a concurrency limit.
func drawSlots(seed uint64) Options {
	r := rand.New(rand.NewPCG(seed, 0x5107))
	o := drawBasic(seed)
	if seed%2 == 0 {
		o = drawSmall(seed)
	}
	for i := range o.Limits {
		l := &o.Limits[i]
		l.Kind, l.Slots, l.Burst, l.Lease = budget.KindWindow, 0, 0, 0
		if i == 0 || r.IntN(2) == 0 {
			l.Kind, l.Amount = budget.KindSlots, min(l.Amount, 60)
			l.Per = min(max(l.Per, budget.MinSlotPer), 2*time.Minute)
		}
	}
	o.Limits[0].Amount = min(o.Limits[0].Amount, 2+budget.Credits(r.IntN(20)))
	if (budget.Budget{Name: "b", Limits: o.Limits}).Validate() != nil { // the same one twice
		o.Limits = o.Limits[:1]
	}
	per := o.Limits[0].Per
	if r.IntN(2) == 0 {
		o.Override = per * time.Duration(1+r.IntN(8))
	}
	o.Length = min(o.Length, 25*per)
	o.Local = r.IntN(4) == 0
	o.Healed = 0
	if hasSlotsForAll(o) {
		o.Healed = 12*per + 4*time.Second
	}
	return o
}

// drawParents draws a schedule with one to three ancestor budgets. Their limits are lower than the
// sum of the keys that share them.
func drawParents(seed uint64) Options {
	r := rand.New(rand.NewPCG(seed, 0xfa31))
	o := drawBasic(seed)
	if seed%2 == 0 {
		o = drawSmall(seed)
	}
	o.Keys = max(2, o.Keys)
	o.Weighs = r.IntN(2) == 0
	own := o.Limits[0]
	for range 1 + r.IntN(3) {
		l := randomlog.DrawLimit(r, own.Metric, own.Amount*budget.Credits(1+r.IntN(3)),
			own.Per*time.Duration(1+r.IntN(2)))
		if r.IntN(2) == 0 { // one that looks like the budget's own, or will when that is reshaped
			l = own
			l.Amount, l.Per = l.Amount*budget.Credits(1+r.IntN(3)), l.Per*time.Duration(1+r.IntN(2))
		}
		if l.Validate() != nil {
			l = own
		}
		o.Above = append(o.Above, l)
	}
	o.Local = r.IntN(4) == 0
	o.Healed = 0 // those of a team are not served in turn
	return o
}

// hasSlotsForAll reports whether the healed phase can serve every process in time.
func hasSlotsForAll(o Options) bool {
	for _, l := range o.Limits {
		if int(l.Amount) < 4*o.Holders || l.Per > 3*o.Limits[0].Per {
			return false
		}
	}
	return true
}

// drawFirstHit draws a schedule whose first limit starts each key's window at its first request.
func drawFirstHit(seed uint64) Options {
	o := drawBasic(seed)
	first := requests(o.Limits[0].Per, int(o.Limits[0].Amount))
	first.FirstHit = true
	o.Limits[0], o.Upgrade = first, time.Nanosecond
	if seed%2 == 0 {
		o.Override = 4 * first.Per
	}
	return o
}

// drawCredits draws a schedule in which an operator resets and credits accounts.
func drawCredits(seed uint64) Options {
	r := rand.New(rand.NewPCG(seed, 0xc4ed))
	o := []func(uint64) Options{drawBasic, drawRates, drawParents, drawFirstHit}[r.IntN(4)](seed)
	o.Credit, o.Upgrade = o.Limits[0].Per*time.Duration(1+r.IntN(8))/2, time.Nanosecond
	return o
}

// drawRestore draws a schedule that begins with the restore of a backup. In half of them, a removed
// limit has leases that outlast those of the present limits.
func drawRestore(seed uint64) Options {
	r := rand.New(rand.NewPCG(seed, 0x4e57))
	draws := []func(uint64) Options{drawBasic, drawRates, drawSlots, drawParents, drawFirstHit}
	o := draws[r.IntN(len(draws))](seed)
	o.Heir, o.Healed = true, 0 // the limits may stay closed until after the healed phase
	if r.IntN(2) == 0 {
		o.Removed, o.Upgrade = o.Limits[0].Per*time.Duration(2+r.IntN(4)), time.Nanosecond
	}
	return o
}
