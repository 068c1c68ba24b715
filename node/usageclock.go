package node

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
)

// usageClockTolerance is how far the log's wall time may drift from the voters' wall clocks.
const usageClockTolerance = 250 * time.Millisecond

// usageClock adds the voters' wall time to log entries, so that the usage history can name its
// hours and a later leader can measure downtime. Only the committer's goroutine uses it.
type usageClock struct {
	wall func() time.Time // nil: no entry gets a wall time
	// epoch is that of the last entry with a wall time, and offset its wall time minus its stamp.
	epoch  uint64
	offset time.Duration
}

// stamp sets Entry.Wall in the first entry of an epoch, and whenever the wall clock has moved
// against cluster time. An entry that is lost ends its epoch, so the next leader sets it again.
func (c *usageClock) stamp(e *fsm.Entry) {
	// An upgrade is applied by the old rules, which may ignore a wall time. And members of every
	// release must be able to read it, to say that they are too old.
	if c.wall == nil || len(e.Commands) == 1 && e.Commands[0].Upgrade != nil {
		return
	}
	wall := max(1, budget.CalendarOf(c.wall()))
	offset := wall.Sub(budget.Calendar(e.Stamp))
	if e.Epoch != c.epoch || (offset-c.offset).Abs() > usageClockTolerance {
		e.Wall, c.epoch, c.offset = wall, e.Epoch, offset
	}
}

// steppedForward reports whether the wall clock has moved ahead of cluster time since the last
// entry with a wall time.
func (c *usageClock) steppedForward(clock *epochClock) bool {
	if c.epoch != clock.epoch {
		return false
	}
	wall := budget.CalendarOf(c.wall())
	return wall.Sub(budget.Calendar(clock.now()))-c.offset > usageClockTolerance
}
