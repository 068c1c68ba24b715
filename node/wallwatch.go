package node

import (
	"fmt"
	"sync"
	"time"

	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/internal/timetext"
)

const (
	// maxWallJump is the largest jump of the wall clock, and the largest lead of the calendar, that is
	// not reported.
	maxWallJump = 5 * time.Minute
	// maxPlausibleDowntime is the longest time that a single node may seem to have been off without a
	// report.
	maxPlausibleDowntime = 30 * 24 * time.Hour
	// wallJumpMemory is how long a jump is reported, unless the clock jumps back.
	wallJumpMemory = 24 * time.Hour
)

// wallWatch detects a wall clock that is far off, by comparing it with the monotonic clock and the
// log. That also works on a single host, where no other wall clock can disagree with it.
type wallWatch struct {
	mono func() time.Duration
	wall func() time.Time

	mu sync.Mutex
	// lastWall and lastMono are the previous readings.
	lastWall time.Time
	lastMono time.Duration
	// jump is the sum of the wall clock's recent jumps, and jumpedAt the time of the last one.
	jump, jumpedAt time.Duration
	// calendarLead is how far calendar time is ahead of the voters' wall clocks.
	calendarLead time.Duration
}

func newWallWatch(cfg Config) *wallWatch {
	return &wallWatch{mono: cfg.Clock, wall: cfg.Wall,
		lastWall: cfg.Wall().Round(0), lastMono: cfg.Clock()}
}

// noteStart takes the time by which the wall clock is ahead of what the log and the monotonic clock
// prove, when a single node begins to lead. After a reboot, that includes the downtime.
func (w *wallWatch) noteStart(unproven time.Duration, rebooted bool) {
	if !rebooted || unproven < 0 || unproven > maxPlausibleDowntime {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.addLocked(unproven)
	}
}

func (w *wallWatch) noteCalendar(lead time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.calendarLead = lead
}

func (w *wallWatch) addLocked(jump time.Duration) {
	if w.mono()-w.jumpedAt > wallJumpMemory {
		w.jump = 0
	}
	switch sum := w.jump + jump; {
	case jump.Abs() <= maxWallJump:
	case sum.Abs() < w.jump.Abs()/2: // a correction; the rest is downtime that noteStart included
		w.jump = 0
	default:
		w.jump, w.jumpedAt = sum, w.mono()
	}
}

// conditions reads the clocks, and returns what is wrong with them.
func (w *wallWatch) conditions() (all []overview.Condition) {
	w.mu.Lock()
	defer w.mu.Unlock()
	wall, mono := w.wall().Round(0), w.mono()
	w.addLocked(wall.Sub(w.lastWall.Add(mono - w.lastMono)))
	w.lastWall, w.lastMono = wall, mono
	if w.jump.Abs() > maxWallJump {
		direction := "forward"
		if w.jump < 0 {
			direction = "back"
		}
		all = append(all, overview.NewCondition(overview.ClockJumped,
			fmt.Sprintf("the wall clock has jumped %s by %s, and now shows %s", direction,
				timetext.Format(w.jump.Abs()), wall.UTC().Format("2006-01-02 15:04 MST")),
			"if that time is wrong, set the clock and synchronize it with NTP"))
	}
	if w.calendarLead > maxWallJump {
		all = append(all, overview.NewCondition(overview.CalendarAhead,
			fmt.Sprintf("calendar time is %s ahead of the wall clocks, so aligned windows end at the "+
				"wrong time", timetext.Format(w.calendarLead)),
			"check the nodes' wall clocks; if they are right, the leader corrects the calendar"))
	}
	return all
}
