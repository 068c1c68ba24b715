package node

import (
	"sync/atomic"
	"time"
)

// majorityClock is the median of the voters' wall clocks, as a leader last read it. The log has its
// time, so that one wrong clock can move neither the start of a downtime nor the usage history.
type majorityClock struct {
	wall  func() time.Time // this node's
	ahead atomic.Int64     // of wall, as a time.Duration
}

func (c *majorityClock) now() time.Time { return c.wall().Add(time.Duration(c.ahead.Load())) }

// set takes the offset from this node's wall clock that is nearest to guess, among those that the
// median may have.
func (c *majorityClock) set(m median, guess time.Duration) {
	if m.knowsLow {
		guess = max(guess, m.low)
	}
	if m.knowsHigh {
		guess = min(guess, m.high)
	}
	c.ahead.Store(int64(guess))
}

// update takes a new reading. Voters that did not answer leave the offset as it is, if they can.
func (c *majorityClock) update(m median) { c.set(m, time.Duration(c.ahead.Load())) }
