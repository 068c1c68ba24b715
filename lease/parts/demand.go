package parts

import (
	"math"
	"time"

	"github.com/leased-io/leased/budget"
)

const (
	// Demand is averaged over one period, or over minWindow if that is longer. A second window, of a
	// sixth of that and at most maxRecentWindow, reveals a rise early.
	minWindow       = 4 * time.Second
	maxRecentWindow = 10 * time.Second
	windowSteps     = 24
	recentSteps     = 4
	// minCallers is for how many callers a limiter keeps parts, however rarely they come.
	minCallers = 3
	// minimumDeviations is the margin of Estimate.Minimum, in standard deviations. It covers both
	// random arrivals and the error of the mean.
	minimumDeviations = 4
	// warmUp is how long Estimate.Minimum covers only the demand so far. After a restart, the
	// credits that the previous process spent still count, so a whole period's would count twice.
	warmUp = 10 * time.Second
)

// Demand estimates how many parts a limiter needs, from the costs of its callers, admitted or not.
// The bound does not depend on it. Its times are as in Pool.
type Demand struct {
	period        time.Duration
	start         int64 // the time of the first cost
	whole, recent window
	last          budget.Credits // the latest cost; 0 before the first

	// peaks has the largest estimates since peakSince, and those of the interval before.
	peaks     [2]peak
	peakSince int64
}

type peak struct{ need, minimum budget.Credits }

// Estimate is a result of Demand.Estimate.
type Estimate struct {
	// Mean is the demand of one period.
	Mean float64
	// Need and Want are as in Ask.
	Need, Want budget.Credits
	// Minimum is how many parts serve the recent peak demand, without headroom for a rise.
	Minimum budget.Credits
	// Idle says that there was no demand recently.
	Idle bool
}

// SetPeriod sets the period of the parts. It must be called before the other methods. A change
// forgets the demand: see Seed.
func (d *Demand) SetPeriod(period time.Duration) {
	if period != d.period {
		length := max(period, minWindow)
		*d = Demand{period: period, whole: newWindow(length, windowSteps),
			recent: newWindow(min(length/6, maxRecentWindow), recentSteps)}
	}
}

// Seen reports whether any cost was recorded.
func (d *Demand) Seen() bool { return d.last > 0 }

// LastCost returns the latest cost, or 0.
func (d *Demand) LastCost() budget.Credits { return d.last }

// Seed starts a Demand that has seen no cost with a whole window of steady demand: rate credits per
// second, in requests of a positive cost.
func (d *Demand) Seed(now int64, rate float64, cost budget.Credits) {
	age := d.whole.length()
	d.start, d.peakSince, d.last = now-int64(age), now, cost
	d.whole.fill(age, rate, cost)
	d.recent.fill(age, rate, cost)
}

// Record counts a positive cost.
func (d *Demand) Record(now int64, n budget.Credits) {
	if !d.Seen() {
		d.start, d.peakSince = now, now
	}
	d.last = min(n, budget.MaxAmount)
	d.whole.record(d.age(now), d.last)
	d.recent.record(d.age(now), d.last)
}

// Refund subtracts what a reservation did not use of the cost that was recorded at an earlier time.
func (d *Demand) Refund(at int64, n budget.Credits) {
	d.whole.refund(d.age(at), n)
	d.recent.refund(d.age(at), n)
}

func (d *Demand) age(now int64) time.Duration { return time.Duration(now - d.start) }

// Estimate returns the demand at now, for a partition that lasts survive. It remembers a peak for
// one to two times as long.
func (d *Demand) Estimate(now int64, survive time.Duration) Estimate {
	if !d.Seen() {
		return Estimate{Idle: true}
	}
	mean, largest := d.whole.perPeriod(d.age(now), d.period)
	recent, _ := d.recent.perPeriod(d.age(now), d.period)
	rise := 1.5 * recent
	if horizon := max(survive, time.Minute); horizon < d.period { // no part is reused in a partition
		rise = mean + rise*float64(horizon)/float64(d.period)
	}
	// With twice the mean plus three standard deviations, fewer than 0.5 % of Poisson arrivals find no
	// free part.
	steady := 2*mean + 3*math.Sqrt(mean*largest)
	e := Estimate{Mean: mean, Need: roundUp(max(steady, rise, minCallers*largest))}
	noise := 3 * math.Sqrt(recent*largest*float64(d.period)/float64(d.recent.length()))
	confirmed := mean
	if age := d.age(now); age < d.whole.length() {
		e.Mean = max(mean, recent)
		if age >= warmUp { // the recent rate is too noisy for a peak, so this is the lifetime mean
			confirmed = mean * float64(d.whole.span(age)) / float64(age)
		}
	} else if recent > mean+noise {
		e.Mean, confirmed = recent, recent
	}
	if now-d.peakSince >= int64(survive) {
		d.peaks, d.peakSince = [2]peak{1: d.peaks[0]}, now
	}
	current, previous := &d.peaks[0], d.peaks[1]
	current.need = max(current.need, e.Need)
	current.minimum = max(current.minimum, minimumFor(confirmed, largest))
	need, floor := max(current.need, previous.need), min(minCallers*d.last, budget.MaxAmount)
	e.Want, e.Idle = max(need, floor), need == 0
	e.Minimum = max(current.minimum, previous.minimum, floor)
	if d.age(now) >= warmUp {
		e.Minimum = max(e.Minimum, minimumFor(e.Mean, largest))
	}
	return e
}

// minimumFor returns how many parts serve a mean demand per period, in costs up to largest.
func minimumFor(mean, largest float64) budget.Credits {
	return roundUp(max(mean+minimumDeviations*math.Sqrt(mean*largest), minCallers*largest))
}
