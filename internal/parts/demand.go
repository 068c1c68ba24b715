package parts

import (
	"math"
	"time"

	"github.com/leased-io/leased/core/budget"
)

const (
	// Demand is averaged over one period, or over minWindow if that is longer. The window is divided
	// into windowSteps, of which the latest recentSteps reveal a rise early.
	minWindow   = 4 * time.Second
	windowSteps = 24
	recentSteps = 4
	// minCallers is for how many callers a limiter keeps parts, however rarely they come.
	minCallers = 3
)

// Demand estimates how many parts a limiter needs, from the costs of its callers, admitted or not.
// The bound does not depend on it. Its times are as in Pool.
type Demand struct {
	period time.Duration
	step   time.Duration

	start   int64                       // the time of the first cost
	current int64                       // the number of the latest step, counted from start
	steps   [windowSteps + 1]demandStep // a ring: a whole window, and the latest step
	last    budget.Credits              // the latest cost; 0 before the first

	// peaks has the largest Need since peakSince, and that of the interval before.
	peaks     [2]budget.Credits
	peakSince int64
}

type demandStep struct{ sum, largest budget.Credits }

// Estimate is a result of Demand.Estimate.
type Estimate struct {
	// Mean is the demand of one period.
	Mean float64
	// Need and Want are as in Ask.
	Need, Want budget.Credits
	// Idle says that there was no demand recently.
	Idle bool
}

// SetPeriod sets the period of the parts. It must be called before the other methods. A change
// forgets the demand: see Seed.
func (d *Demand) SetPeriod(period time.Duration) {
	if period != d.period {
		*d = Demand{period: period, step: max(period, minWindow) / windowSteps}
	}
}

// Seen reports whether any cost was recorded.
func (d *Demand) Seen() bool { return d.last > 0 }

// LastCost returns the latest cost, or 0.
func (d *Demand) LastCost() budget.Credits { return d.last }

// Seed starts a Demand that has seen no cost with a whole window of steady demand: rate credits per
// second, in requests of a positive cost.
func (d *Demand) Seed(now int64, rate float64, cost budget.Credits) {
	d.start, d.current, d.peakSince, d.last = now-int64(windowSteps*d.step), windowSteps, now, cost
	total := func(steps int64) budget.Credits {
		return budget.Credits(min(math.Ceil(rate*d.step.Seconds()*float64(steps)),
			float64(budget.MaxAmount)))
	}
	for age := range int64(windowSteps) {
		if n := total(age+1) - total(age); n > 0 {
			*d.stepAt(age + 1) = demandStep{sum: n, largest: cost}
		}
	}
}

// Record counts a positive cost.
func (d *Demand) Record(now int64, n budget.Credits) {
	if !d.Seen() {
		d.start, d.peakSince = now, now
	}
	d.advance(now)
	d.last = min(n, budget.MaxAmount)
	s := d.stepAt(0)
	s.sum, s.largest = min(s.sum+d.last, budget.MaxAmount), max(s.largest, d.last)
}

// Refund subtracts what a reservation did not use of the cost that was recorded at an earlier time.
func (d *Demand) Refund(at int64, n budget.Credits) {
	if age := d.current - (at-d.start)/int64(d.step); age >= 0 && age <= windowSteps {
		s := d.stepAt(age)
		s.sum = max(0, s.sum-n)
	}
}

func (d *Demand) advance(now int64) {
	to := (now - d.start) / int64(d.step)
	for d.current = max(d.current, to-int64(len(d.steps))); d.current < to; {
		d.current++
		*d.stepAt(0) = demandStep{}
	}
}

// stepAt returns the step that lies age steps before the latest one.
func (d *Demand) stepAt(age int64) *demandStep {
	n := int64(len(d.steps))
	return &d.steps[(d.current-age+n)%n]
}

// Estimate returns the demand at now. It remembers a peak for one to two times keepPeak.
func (d *Demand) Estimate(now int64, keepPeak time.Duration) Estimate {
	if !d.Seen() {
		return Estimate{Idle: true}
	}
	d.advance(now)
	partial := (now - d.start) % int64(d.step)
	mean, largest := d.perPeriod(windowSteps, partial)
	recent, _ := d.perPeriod(recentSteps, partial)
	// With twice the mean plus three standard deviations, fewer than 0.5 % of Poisson arrivals find no
	// free part.
	need := max(2*mean+3*math.Sqrt(mean*largest), 1.5*recent, minCallers*largest)
	e := Estimate{Mean: mean, Need: budget.Credits(min(math.Ceil(need), float64(budget.MaxAmount)))}
	if now-d.start < int64(windowSteps*d.step) {
		e.Mean = max(mean, recent)
	}
	if now-d.peakSince >= int64(keepPeak) {
		d.peaks, d.peakSince = [2]budget.Credits{0, d.peaks[0]}, now
	}
	d.peaks[0] = max(d.peaks[0], e.Need)
	peak := max(d.peaks[0], d.peaks[1])
	e.Want, e.Idle = max(peak, min(minCallers*d.last, budget.MaxAmount)), peak == 0
	return e
}

// perPeriod returns the demand per period and the largest cost, over n whole steps and the latest
// one, which has lasted for partial.
func (d *Demand) perPeriod(n, partial int64) (mean, largest float64) {
	for age := range n + 1 {
		s := d.stepAt(age)
		mean, largest = mean+float64(s.sum), max(largest, float64(s.largest))
	}
	return mean * float64(d.period) / float64(n*int64(d.step)+partial), largest
}
