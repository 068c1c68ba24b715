package lease

import (
	"math"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

const (
	// Demand is measured over a sliding window of sampleBuckets buckets. So the estimate is complete
	// one sampleWindow after the first offer, or after demand has risen.
	sampleBuckets = 6
	sampleBucket  = 2 * time.Second
	sampleWindow  = sampleBuckets * sampleBucket
	// A peak is remembered for one to two times peakMemory. A pause between two offers counts for at
	// most maxPause, so an idle holder keeps its estimate.
	peakMemory = budget.MaxSurvive
	maxPause   = 30 * time.Second
	// safetyFactor is the margin for random arrivals, in standard deviations.
	safetyFactor = 2
	// A forecast is credible up to volumeFactor times the demand of about peakMemory, or steadyFactor
	// times the median rate of steady demand, which is a noisy estimate.
	volumeFactor = 2
	steadyFactor = 3
	established  = 30 * time.Second // shorter steady demand is not extrapolated once it stops
)

// sample sums up offers. With Poisson arrivals, squares estimates the variance of sum.
type sample struct{ sum, squares float64 }

func (s sample) plus(o sample) sample { return sample{s.sum + o.sum, s.squares + o.squares} }

func (s sample) atLeast(o sample) sample {
	return sample{max(s.sum, o.sum), max(s.squares, o.squares)}
}

// sampleOf returns the sample of count equal offers, of n credits in total.
func sampleOf(n budget.Credits, count int64) sample {
	return sample{float64(n), float64(n) * float64(n) / float64(count)}
}

// peakDemand forecasts minutes of demand from the busiest recent sampleWindow. An average would
// lag behind a rise, and would forget bursts between them.
type peakDemand struct {
	buckets [sampleBuckets]sample // the current one first
	// first is the Reading.Mono of the first offer, if seen, and start that of the current bucket.
	first, start int64
	seen         bool
	// peak covers the last peakAge, and previousPeak the peakMemory before that.
	peak, previousPeak peak
	peakAge            time.Duration
	volume             float64 // the sum of all offers, which decays with the time constant peakMemory
}

// peak has the largest values of three measures of demand.
type peak struct {
	window sample
	volume float64
	steady float64 // the median demand per bucket, of a window with demand in each third
}

// record adds a sample at the monotonic reading now. A settlement's sample may be negative.
func (p *peakDemand) record(now int64, s sample) {
	if !p.seen {
		p.seen, p.first, p.start = true, now, now
	}
	previous := p.start
	p.advance(now)
	p.buckets[0] = p.buckets[0].plus(s)
	if a, b, c := p.thirds(); p.start != previous && min(a, b, c) > 0 {
		// A burst across a bucket boundary can fill two thirds, but not three buckets.
		var sums [sampleBuckets]float64
		for i := range sums {
			sums[i] = p.buckets[i].sum
		}
		slices.Sort(sums[:])
		median := max(min(a, b), min(max(a, b), c)) / 2
		p.peak.steady = max(p.peak.steady, min(median, sums[sampleBuckets-3]))
	}
	p.peak.window = p.peak.window.atLeast(p.window())
	p.volume = max(0, p.volume+s.sum)
	p.peak.volume = max(p.peak.volume, p.volume)
}

// seed gives a peakDemand that has seen no offer the peak of 3 windows of steady demand.
func (p *peakDemand) seed(now int64, d metricDemand) {
	p.record(now, sample{})
	sum := max(float64(d.cost), d.rate*sampleWindow.Seconds())
	p.peak = peak{sample{sum, sum * float64(d.cost)}, 3 * sum, sum / sampleBuckets}
}

// advance makes the bucket that contains now the current one.
func (p *peakDemand) advance(now int64) {
	passed := elapsed(p.start, now).Truncate(sampleBucket)
	if passed <= 0 {
		return
	}
	shift := min(passed/sampleBucket, sampleBuckets)
	copy(p.buckets[shift:], p.buckets[:])
	clear(p.buckets[:shift])
	p.start = after(p.start, passed)
	p.volume *= math.Exp(-passed.Seconds() / peakMemory.Seconds())
	if p.peakAge += min(passed, maxPause); p.peakAge >= peakMemory {
		p.peak, p.previousPeak, p.peakAge = peak{}, p.peak, 0
	}
}

func (p *peakDemand) window() (total sample) {
	for _, b := range p.buckets {
		total = total.plus(b)
	}
	return total
}

// thirds returns the demand in each third of the window, the current one first.
func (p *peakDemand) thirds() (a, b, c float64) {
	s := &p.buckets
	return s[0].sum + s[1].sum, s[2].sum + s[3].sum, s[4].sum + s[5].sum
}

// hasStopped reports whether steady demand has ended by now, before it was established.
func (p *peakDemand) hasStopped(now int64) bool {
	steady, current := max(p.peak.steady, p.previousPeak.steady), *p
	current.advance(now)
	a, b, _ := current.thirds()
	return a+b < steady/2 &&
		max(p.peak.volume, p.previousPeak.volume) < steady*float64(established/sampleBucket)
}

// forecast returns an amount that the demand of the next d is unlikely to exceed. The margin covers
// both the error of the sample and the variance of the future arrivals.
func (p *peakDemand) forecast(d time.Duration) budget.Credits {
	busiest := p.peak.window.atLeast(p.previousPeak.window)
	k := max(1, float64(d)/float64(sampleWindow))
	n := k*busiest.sum + safetyFactor*math.Sqrt(busiest.squares*k*(k+1))
	return budget.Credits(min(math.Ceil(n), float64(budget.MaxAmount)))
}

// credible returns the largest forecast for d that the demand so far supports. Only steady demand
// is extrapolated: a burst supports a multiple of its size, and so does demand that stopped early.
func (p *peakDemand) credible(now int64, d time.Duration) budget.Credits {
	n := volumeFactor * max(p.peak.volume, p.previousPeak.volume)
	if !p.hasStopped(now) {
		n = max(n, steadyFactor*max(p.peak.steady, p.previousPeak.steady)*float64(d/sampleBucket))
	}
	return budget.Credits(min(math.Ceil(n), float64(budget.MaxAmount)))
}

// rate returns the current demand in credits per second.
func (p *peakDemand) rate(now int64) float64 {
	current := *p
	current.advance(now)
	span := min(elapsed(p.first, now), sampleWindow-sampleBucket+elapsed(current.start, now))
	return max(0, current.window().sum) / max(span, sampleBucket).Seconds()
}
