package hostclock

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestClocksOfOneBootAgree(t *testing.T) {
	first, second := New(), New()
	if first.ID() != second.ID() {
		t.Fatalf("got the IDs %q and %q", first.ID(), second.ID())
	}
	if first.ID() == "" { // the readings are not comparable on this system
		return
	}
	const tolerance = 10 * time.Millisecond
	before, got, after := sinceBoot(), second.Now(), sinceBoot()
	if got < before-tolerance || got > after+tolerance {
		t.Errorf("got %s, want the kernel's %s to %s", got, before, after)
	}
}

func TestClockFollowsVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New()
		before := c.Now()
		time.Sleep(time.Hour) //nolint:forbidigo // virtual time
		if got := c.Now() - before; got != time.Hour {
			t.Errorf("got %s, want 1h", got)
		}
	})
}
