package node

import (
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/fsm"
)

// usageClockTolerance is how far the usage history's clock may drift from the leader's wall clock.
const usageClockTolerance = time.Second

// usageClock adds the leader's wall time to log entries, so that the usage history can name its
// hours. It proposes no entry of its own. Only the committer's goroutine uses it.
type usageClock struct {
	wall func() time.Time // nil means time.Now
	fsm  *fsm.FSM         // nil: no entry gets a wall time
	// epoch is that of the last entry with a wall time, and offset its wall time minus its stamp.
	epoch  uint64
	offset time.Duration
}

// stamp sets Entry.Wall in the first entry of an epoch, and whenever the wall clock has moved
// against cluster time. An entry that is lost ends its epoch, so the next leader sets it again.
func (c *usageClock) stamp(e *fsm.Entry) {
	if c.fsm == nil || !c.fsm.RecordsUsage() {
		return
	}
	now := time.Now
	if c.wall != nil {
		now = c.wall
	}
	wall := max(1, budget.CalendarOf(now()))
	offset := wall.Sub(budget.Calendar(e.Stamp))
	if e.Epoch != c.epoch || (offset-c.offset).Abs() > usageClockTolerance {
		e.Wall, c.epoch, c.offset = wall, e.Epoch, offset
	}
}
