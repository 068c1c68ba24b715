package parts

import (
	"math"
	"time"

	"github.com/leased-io/leased/budget"
)

// window is a sliding sum of costs. Its times count from the start of the Demand.
type window struct {
	step    time.Duration
	current int64        // the number of the latest step
	steps   []windowStep // a ring: a whole window, and the latest step
}

type windowStep struct{ sum, largest budget.Credits }

func newWindow(length time.Duration, steps int) window {
	return window{step: length / time.Duration(steps), steps: make([]windowStep, steps+1)}
}

func (w *window) length() time.Duration { return time.Duration(len(w.steps)-1) * w.step }

func (w *window) record(now time.Duration, n budget.Credits) {
	w.advance(now)
	s := w.stepAt(0)
	s.sum, s.largest = min(s.sum+n, budget.MaxAmount), max(s.largest, n)
}

func (w *window) refund(at time.Duration, n budget.Credits) {
	if age := w.current - int64(at/w.step); age >= 0 && age < int64(len(w.steps)) {
		s := w.stepAt(age)
		s.sum = max(0, s.sum-n)
	}
}

// fill sets the whole steps before now to rate credits per second, in requests of one cost.
func (w *window) fill(now time.Duration, rate float64, cost budget.Credits) {
	w.advance(now)
	total := func(steps int64) budget.Credits {
		return roundUp(rate * w.step.Seconds() * float64(steps))
	}
	for age := range int64(len(w.steps) - 1) {
		if n := total(age+1) - total(age); n > 0 {
			*w.stepAt(age + 1) = windowStep{sum: n, largest: cost}
		}
	}
}

// perPeriod returns the mean demand per period, and the largest cost.
func (w *window) perPeriod(now, period time.Duration) (mean, largest float64) {
	w.advance(now)
	for _, s := range w.steps {
		mean, largest = mean+float64(s.sum), max(largest, float64(s.largest))
	}
	return mean * float64(period) / float64(w.span(now)), largest
}

// span returns the time that the steps cover at now, including any before the first cost.
func (w *window) span(now time.Duration) time.Duration { return w.length() + now%w.step }

func (w *window) advance(now time.Duration) {
	to := int64(now / w.step)
	for w.current = max(w.current, to-int64(len(w.steps))); w.current < to; {
		w.current++
		*w.stepAt(0) = windowStep{}
	}
}

// stepAt returns the step that lies age steps before the latest one.
func (w *window) stepAt(age int64) *windowStep {
	n := int64(len(w.steps))
	return &w.steps[(w.current-age+n)%n]
}

// roundUp converts an estimate to credits, at most budget.MaxAmount.
func roundUp(n float64) budget.Credits {
	return budget.Credits(min(math.Ceil(n), float64(budget.MaxAmount)))
}
