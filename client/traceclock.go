package client

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/lease"
)

const (
	// minTracedSuspend is the shortest suspend that a traceClock follows. The checker's slack covers
	// a shorter one.
	minTracedSuspend = 10 * time.Millisecond
	// maxTracedSuspends bounds a traceClock's history. A limiter records its readings within seconds.
	maxTracedSuspends = 16
)

// traceClock converts readings of Go's monotonic clock, which stops while the host is suspended, to
// the recorder's clock, which may run on. An event can hold readings from both sides of a suspend,
// so each reading keeps the offset that applied when it was taken.
type traceClock struct {
	read     func() lease.Reading
	recorder func() int64

	mu        sync.Mutex                      // serializes the writers of intervals
	intervals atomic.Pointer[[]awakeInterval] // oldest first, never empty, copied on write
}

// awakeInterval is the time between two suspends.
type awakeInterval struct {
	from       int64 // its first Mono
	wallOffset int64 // Wall minus Mono, which a suspend raises
	offset     int64 // the recorder's clock minus Mono
}

func (i *awakeInterval) matches(r lease.Reading) bool {
	return time.Duration(r.Wall-r.Mono-i.wallOffset).Abs() <= minTracedSuspend
}

func newTraceClock(read func() lease.Reading, recorder func() int64) *traceClock {
	c, now := &traceClock{read: read, recorder: recorder}, read()
	c.intervals.Store(&[]awakeInterval{{0, now.Wall - now.Mono, clockOffset(read, recorder)}})
	return c
}

// observe must see every reading before it is converted.
func (c *traceClock) observe(r lease.Reading) {
	intervals := *c.intervals.Load()
	if last := &intervals[len(intervals)-1]; r.Mono < last.from || !last.matches(r) {
		c.update(r)
	}
}

func (c *traceClock) update(r lease.Reading) {
	c.mu.Lock()
	defer c.mu.Unlock()
	intervals := slices.Clone(*c.intervals.Load())
	switch last := &intervals[len(intervals)-1]; {
	case last.matches(r): // another goroutine saw the suspend first, in a later reading
		last.from = min(last.from, r.Mono)
	case r.Mono >= last.from:
		next := awakeInterval{r.Mono, r.Wall - r.Mono, clockOffset(c.read, c.recorder)}
		if time.Duration(next.offset-last.offset) > minTracedSuspend {
			intervals = append(intervals[max(0, len(intervals)-maxTracedSuspends):], next)
		} else {
			last.wallOffset = next.wallOffset // the wall clock was stepped
		}
	}
	c.intervals.Store(&intervals)
}

// convert returns the recorder's time of a Mono.
func (c *traceClock) convert(mono int64) int64 {
	intervals := *c.intervals.Load()
	i := len(intervals) - 1
	for i > 0 && mono < intervals[i].from {
		i--
	}
	return mono + intervals[i].offset
}
