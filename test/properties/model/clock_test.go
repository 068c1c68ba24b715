package model

import (
	"sync"
	"time"

	"github.com/leased-io/leased/client"
)

// instant is a true time.
type instant struct {
	time.Time
	// delay is the sum of the delays of resets that the failures up to then have permitted.
	delay time.Duration
}

// earliest returns the time less all permitted delays. A limit must reset by this measure, and must
// not reset before it does by the true time.
func (i instant) earliest() time.Time { return i.Add(-i.delay) }

// trueClock is the simulation's real time, from which the clocks of all hosts derive. It is the
// virtual time of the synctest bubble plus the time that was skipped. No timer fires during a skip,
// as in a suspend, so a day costs no more CPU time than a second.
type trueClock struct {
	start time.Time

	mu    sync.Mutex
	skips []skip
	skew  map[string]time.Duration // the error of each node's wall clock
}

type skip struct {
	at     time.Time // in virtual time
	length time.Duration
	// suspendsClients reports that the monotonic clocks of the clients miss the skip.
	suspendsClients bool
}

func newTrueClock() *trueClock {
	return &trueClock{start: time.Now(), skew: map[string]time.Duration{}}
}

// skipped returns the length of the skips up to a virtual time, and of those that clients count.
func (c *trueClock) skipped(until time.Time) (all, awake time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.skips {
		if s.at.After(until) {
			break
		}
		if all += s.length; !s.suspendsClients {
			awake += s.length
		}
	}
	return all, awake
}

// at converts a virtual time into a true time.
func (c *trueClock) at(virtual time.Time) time.Time {
	all, _ := c.skipped(virtual)
	return virtual.Add(all)
}

func (c *trueClock) now() time.Time { return c.at(time.Now()) }

func (c *trueClock) skip(length time.Duration, suspendsClients bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.skips = append(c.skips, skip{time.Now(), length, suspendsClients})
}

func (c *trueClock) setSkew(node string, by time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.skew[node] = by
}

// nodeWall reads the wall clock of a node.
func (c *trueClock) nodeWall(node string) time.Time {
	now := c.now()
	c.mu.Lock()
	defer c.mu.Unlock()
	return now.Add(c.skew[node])
}

// reading is a reading of a client's monotonic and wall clocks, in nanoseconds.
type reading = struct{ Mono, Wall int64 }

// clientReading reads the clocks of a client. A trace takes a reading of 0 for none.
func (c *trueClock) clientReading() reading {
	now := time.Now()
	all, awake := c.skipped(now)
	return reading{Mono: int64(now.Sub(c.start)+awake) + 1, Wall: now.Add(all).UnixNano()}
}

// clientOptions returns the options that make a client use this clock.
func (c *trueClock) clientOptions() []client.Option {
	return []client.Option{
		clockOption(client.WithClock, c.clientReading), client.WithTraceTime(c.clientTraceTime),
	}
}

// clockOption calls client.WithClock without naming its type of readings, which belongs to a
// package of the implementation.
func clockOption[R ~reading](with func(func() R) client.Option, read func() reading) client.Option {
	return with(func() R { return R(read()) })
}

// traceTime returns the true time as a trace has it.
func (c *trueClock) traceTime() int64 { return int64(c.now().Sub(c.start)) + 1 }

// clientTraceTime converts a reading of a client's monotonic clock into a traceTime.
func (c *trueClock) clientTraceTime(mono int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	var awake, suspended time.Duration
	for _, s := range c.skips {
		switch {
		case !s.suspendsClients:
			awake += s.length
		case time.Duration(mono-1) >= s.at.Sub(c.start)+awake:
			suspended += s.length
		}
	}
	return mono + int64(suspended)
}
