// Package hostclock reads the host's monotonic clock. Unlike Go's, its readings are comparable
// between the processes of one boot, and it runs while the host is suspended.
//
// The Go API of this package may change in any release.
package hostclock

import (
	"sync/atomic"
	"time"
)

// suspendThreshold is the change of the wall clock, against Go's monotonic clock, that makes a
// Clock ask the kernel whether the host was suspended.
const suspendThreshold = 10 * time.Millisecond

// Clock is the time since the host booted. Now makes no system call unless the wall clock has
// stepped, and follows virtual time in a synctest bubble. A Clock is safe for concurrent use.
type Clock struct {
	id     string
	origin time.Time
	// base is the time that the host had been awake at origin.
	base time.Duration
	// suspended is the time that the host has spent suspended. It only grows.
	suspended atomic.Int64
	// wallOffset is how far the wall clock had moved against Go's when suspended was last read.
	wallOffset atomic.Int64
}

// New returns the host's clock.
func New() *Clock {
	c := &Clock{id: bootID(), origin: time.Now()}
	c.base = difference(awake, func() time.Duration { return time.Since(c.origin) })
	c.readSuspended()
	return c
}

// ID names the clock's origin. Readings of two clocks with the same ID are comparable. The ID is
// empty if the system does not identify its boots.
func (c *Clock) ID() string { return c.id }

// Now returns the clock's reading.
func (c *Clock) Now() time.Duration {
	now := time.Now()
	elapsed := now.Sub(c.origin)
	// A suspend advances the wall clock, and not Go's monotonic clock.
	offset := time.Duration(now.UnixNano()-c.origin.UnixNano()) - elapsed
	if (offset - time.Duration(c.wallOffset.Load())).Abs() > suspendThreshold {
		c.readSuspended()
		c.wallOffset.Store(int64(offset))
	}
	return c.base + elapsed + time.Duration(c.suspended.Load())
}

// readSuspended raises c.suspended to a lower bound of the time spent suspended.
func (c *Clock) readSuspended() {
	for latest := int64(difference(sinceBoot, awake)); ; {
		known := c.suspended.Load()
		if latest <= known || c.suspended.CompareAndSwap(known, latest) {
			return
		}
	}
}

// difference returns how far clock a is ahead of clock b, and at least 0. A delay between the two
// readings lowers the result, so it takes the best of several.
func difference(a, b func() time.Duration) (best time.Duration) {
	for range 3 {
		first := a()
		best = max(best, first-b())
	}
	return best
}
