package client

import (
	"testing"
	"time"

	"github.com/leased-io/leased/lease"
)

// A fixed offset would leave the client's events behind the nodes' after a suspend, and the checker
// would see admissions before their grants.
func TestTraceClockFollowsSuspends(t *testing.T) {
	now, recorder := lease.Reading{Mono: 1, Wall: 1e18}, int64(5e9)
	c := newTraceClock(func() lease.Reading { return now }, func() int64 { return recorder })
	want := map[int64]int64{} // by Mono
	read := func(suspend, wallStep time.Duration) lease.Reading {
		now.Mono += int64(time.Second)
		now.Wall += int64(time.Second + suspend + wallStep)
		recorder += int64(time.Second + suspend)
		want[now.Mono] = recorder
		return now
	}
	c.observe(read(0, 0))
	c.observe(read(8*time.Hour, 0))
	c.observe(read(0, -time.Hour))
	c.observe(read(0, 2*time.Hour))
	// Goroutines report their readings around a suspend in the opposite order.
	before, first, second := read(0, 0), read(time.Minute, 0), read(0, 0)
	c.observe(second)
	c.observe(first)
	c.observe(before)
	for mono, at := range want {
		if got := c.convert(mono); got != at {
			t.Errorf("reading %d: got %d, want %d", mono, got, at)
		}
	}
	for range 2 * maxTracedSuspends {
		c.observe(read(time.Hour, 0))
	}
	if n := len(*c.intervals.Load()); n > maxTracedSuspends+1 || c.convert(now.Mono) != recorder {
		t.Errorf("got %d intervals and %d, want %d", n, c.convert(now.Mono), recorder)
	}
}
