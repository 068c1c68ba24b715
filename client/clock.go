package client

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/lease"
)

// clock reads a process's clocks. Its base lies a second back, so that no reading is zero, which a
// trace event takes for no time.
type clock struct {
	custom    func() lease.Reading // nil: Go's clocks
	base      time.Time
	monotonic bool // the wall clock is not read
	// traced converts readings for the trace. It is nil without one, or with WithTraceTime.
	traced atomic.Pointer[traceClock]
}

func newClock(o options) *clock {
	return &clock{custom: o.clock, monotonic: o.monotonic, base: time.Now().Add(-time.Second)}
}

// now returns a reading. It reads both clocks with one call of time.Now: about 50 ns on Linux.
func (c *clock) now() lease.Reading {
	switch {
	case c.monotonic:
		return lease.Reading{Mono: int64(time.Since(c.base))}
	case c.custom != nil:
		return c.custom()
	}
	r := c.readSystem()
	if traced := c.traced.Load(); traced != nil {
		traced.observe(r)
	}
	return r
}

func (c *clock) readSystem() lease.Reading {
	now := time.Now()
	return lease.Reading{Mono: int64(now.Sub(c.base)), Wall: now.UnixNano()}
}

// offsetSamples is how often two clocks are compared. The pair of readings that lies closest
// together counts, so that one preemption does not shift a whole trace.
const offsetSamples = 16

// clockOffset returns what to add to a Mono of clock to get the recorder's time.
func clockOffset(clock func() lease.Reading, recorder func() int64) int64 {
	closest, offset := int64(math.MaxInt64), int64(0)
	for range offsetSamples {
		before := clock().Mono
		there := recorder()
		after := clock().Mono
		if width := after - before; width < closest {
			closest, offset = width, there-before-width/2
		}
	}
	return offset
}
