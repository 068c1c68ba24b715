package node

import (
	"sync/atomic"
	"time"
)

// majorityClock is the median of the voters' wall clocks, as a leader last read it. The log has its
// time, so that one wrong clock can move neither the start of a downtime nor the usage history.
type majorityClock struct {
	wall func() time.Time // this node's clocks
	mono func() time.Duration
	last atomic.Pointer[medianReading] // nil before the first reading
}

// medianReading is the median at one instant.
type medianReading struct {
	time  time.Time
	mono  time.Duration
	ahead time.Duration // of this node's wall clock
}

// now follows this node's wall clock between two readings, but not backward: a time that is too
// early would count as downtime.
func (c *majorityClock) now() time.Time {
	wall, last := c.wall().Round(0), c.last.Load()
	if last == nil {
		return wall
	}
	return wall.Add(max(last.ahead, last.at(c.mono()).Sub(wall)))
}

// at extrapolates the reading on the monotonic clock.
func (r *medianReading) at(mono time.Duration) time.Time { return r.time.Add(mono - r.mono) }

// set takes the time that is nearest to guess, among those that the median may have. So guess
// settles a tie between two voters, while the third does not respond.
func (c *majorityClock) set(m median, guess time.Time) {
	wall := c.wall().Round(0)
	ahead := guess.Sub(wall)
	if m.knowsLow {
		ahead = max(ahead, m.low)
	}
	if m.knowsHigh {
		ahead = min(ahead, m.high)
	}
	c.last.Store(&medianReading{time: wall.Add(ahead), mono: c.mono(), ahead: ahead})
}

// update takes a new reading, with the previous one as the guess.
func (c *majorityClock) update(m median) {
	if last := c.last.Load(); last != nil {
		c.set(m, last.at(c.mono()))
	}
}
