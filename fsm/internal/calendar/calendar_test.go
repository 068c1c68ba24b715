package calendar

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

const second = budget.Instant(time.Second)

var start = time.Duration(budget.MinCalendar)

func correct(t *testing.T, c *Calendar, now budget.Instant, forward, back time.Duration) bool {
	t.Helper()
	announced, err := c.Correct(now, c.Status(now).Revision, forward, back)
	if err != nil {
		t.Fatal(err)
	}
	return announced
}

func wantOffset(t *testing.T, c *Calendar, before, now budget.Instant, want time.Duration) {
	t.Helper()
	if c.Advance(before, now); c.offset != want {
		t.Errorf("at %d: got the offset %v, want %v", now, c.offset, want)
	}
}

func TestSlowDownRunsAtHalfSpeed(t *testing.T) {
	c := &Calendar{}
	if correct(t, c, 0, start, 0) || correct(t, c, 0, 0, 3*time.Second) {
		t.Error("a leap is announced")
	}
	wantOffset(t, c, 0, 1, start)
	wantOffset(t, c, 1, 4*second+1, start-2*time.Second)
	wantOffset(t, c, 4*second+1, 9*second, start-3*time.Second)
	wantOffset(t, c, 9*second, 20*second, start-c.Slowed())
}

// TestAnnouncedLeap follows a leap through a snapshot. Readers see it once it is due, even before
// the next entry applies it.
func TestAnnouncedLeap(t *testing.T) {
	old, c := &Calendar{}, &Calendar{}
	correct(t, old, 0, start, 0)
	if !correct(t, old, second, time.Hour, 0) {
		t.Fatal("no leap is announced")
	}
	if err := c.Restore(old.Snapshot()); err != nil {
		t.Fatal(err)
	}
	due := second.Add(budget.MaxAlignedLease)
	if st := c.Status(due - 1); st.Off != start || st.LeapIn != 1 || st.LeapBy != time.Hour {
		t.Errorf("just before the leap: got %+v", st)
	}
	if st := c.Status(due); st.Off != start+time.Hour || st.LeapBy != 0 || st.Revision != 2 {
		t.Errorf("when the leap is due: got %+v", st)
	}
	wantOffset(t, c, second, due-1, start)
	wantOffset(t, c, due-1, due, start+time.Hour)
	if st := c.Status(due); c.LeapAt() != 0 || st.Revision != 3 {
		t.Errorf("after the leap: got %+v", st)
	}
}

func TestCheckDetectsCorruption(t *testing.T) {
	tooLate := second.Add(budget.MaxRegionalLease + 1)
	for name, c := range map[string]Calendar{
		"offset while not set": {offset: 1},
		"before MinCalendar":   {set: true},
		"negative slow-down":   {set: true, offset: start, owed: -1},
		"overdue leap":         {set: true, offset: start, leap: leap{At: second, By: 1}},
		"distant leap":         {set: true, offset: start, leap: leap{At: tooLate, By: 1}},
	} {
		if c.Check(second, 0) == nil {
			t.Errorf("%s: not detected", name)
		}
	}
}
