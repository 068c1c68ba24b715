package demo

import (
	"math"
	"time"
)

// The names of the phases, as in Phase.Name.
const (
	phaseLocal    = "local"
	phaseBounded  = "bounded"
	phaseFailover = "failover"
)

const (
	// normalLoad and overload are the offered tokens as a multiple of the token limit.
	normalLoad = 0.8
	overload   = 3.0
	// initialLimiters is the size of the fleet before it grows.
	initialLimiters = 5
	// maxGrowthSteps bounds the fleet sizes of the bounded phase, each of which is a line of output.
	maxGrowthSteps = 5
)

// step is a part of a phase with a constant load and fleet. It lasts whole windows of the budget,
// so that its admissions can be compared with the limit.
type step struct {
	phase    string
	load     float64
	limiters int
	windows  int64
}

// plan divides the duration into steps. The local phase gets 30 % of the windows, the failover
// phase 20 % and the bounded phase the rest, and each gets at least one.
func (c Config) plan() []step {
	total := int64(c.Duration.Round(c.Window) / c.Window)
	local, failover := max(1, total*3/10), max(1, total/5)
	if !c.Kill {
		failover = 0
	}
	bounded := max(1, total-local-failover)
	initial := min(initialLimiters, c.Limiters)

	steps := []step{{phaseLocal, normalLoad, initial, local}}
	n := min(bounded, maxGrowthSteps)
	for i := range n {
		size := c.Limiters
		if i < n-1 { // geometric growth
			factor := math.Pow(float64(c.Limiters)/float64(initial), float64(i)/float64(n-1))
			size = int(math.Round(float64(initial) * factor))
		}
		steps = append(steps, step{phaseBounded, overload, size, (bounded + i) / n})
	}
	if c.Kill {
		steps = append(steps, step{phaseFailover, normalLoad, c.Limiters, failover})
	}
	return steps
}

// windowClock maps the budget's windows, which count from cluster time 0, to this process's clock.
// It only schedules traffic: the trace says which window an admission was charged to.
type windowClock struct {
	origin time.Time // of cluster time
	length time.Duration
}

// start returns when a window starts.
func (c windowClock) start(window int64) time.Time {
	return c.origin.Add(time.Duration(window) * c.length)
}

// nearest returns the window whose start is nearest to t.
func (c windowClock) nearest(t time.Time) int64 {
	return int64(t.Sub(c.origin).Round(c.length) / c.length)
}
