package timeline

import (
	"time"

	"github.com/leased-io/leased/internal/timetext"
	"github.com/leased-io/leased/spec/twin"
)

const (
	day = 24 * time.Hour
	// maxTicks labels fit side by side. A narrow window shows every second one.
	maxTicks = 8
	// edgePercent of the width has no label at either end, where it would be cut off.
	edgePercent = 6
)

// tickSteps are the round distances between two labels. Beyond the last, they double.
var tickSteps = []time.Duration{200 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 15 * time.Second,
	30 * time.Second, time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute,
	15 * time.Minute, 30 * time.Minute, time.Hour, 2 * time.Hour, 3 * time.Hour, 6 * time.Hour,
	12 * time.Hour, day}

// axis is the time axis that all charts share. from and to are page times.
type axis struct {
	*clockMap
	from, to int64
}

// tick is a label of the axis, at X percent of its width.
type tick struct {
	X     float64
	Label string
}

func newAxis(m *clockMap, report *twin.Report) axis {
	from, to := m.span()
	// Some files may begin before the check does.
	if report.Checkpoint > 0 && !report.From.IsZero() {
		from = min(to, max(from, report.From.UnixNano()))
	}
	// The margin makes the last instant visible, which is where a violation often is.
	return axis{m, from, max(to+(to-from)/100, from+int64(time.Second))}
}

// percent returns the position of a page time, from 0 to 100.
func (a axis) percent(at int64) float64 {
	return min(100, max(0, 100*float64(at-a.from)/float64(a.to-a.from)))
}

// x returns the position of a page time in a plot's coordinates.
func (a axis) x(at int64) float64 { return a.percent(at) * plotWidth / 100 }

// format returns a page time as a time of day, with the date if the axis has several. Without
// dates, it is the time since the first entry.
func (a axis) format(at int64) string {
	switch {
	case !a.dated:
		return timetext.Format(time.Duration(max(0, at-a.from)))
	case min(at, a.from)/int64(day) == max(at, a.to)/int64(day):
		return time.Unix(0, at).UTC().Format(time.TimeOnly)
	}
	return time.Unix(0, at).UTC().Format(time.DateTime)
}

func (a axis) ticks() []tick {
	step := tickSteps[0]
	for i := 1; int64(step) < (a.to-a.from)/maxTicks; i++ {
		step *= 2
		if i < len(tickSteps) {
			step = tickSteps[i]
		}
	}
	first := a.from
	if a.dated {
		first -= a.from % int64(step)
	}
	var ticks []tick
	for i := range int64(maxTicks + 2) {
		at := first + i*int64(step)
		if x := a.percent(at); x >= edgePercent && x <= 100-edgePercent {
			ticks = append(ticks, tick{x, a.tickLabel(at, step)})
		}
	}
	return ticks
}

func (a axis) tickLabel(at int64, step time.Duration) string {
	layout := "15:04"
	switch {
	case !a.dated:
		return a.format(at)
	case step < time.Second:
		layout = "15:04:05.0"
	case step < time.Minute:
		layout = time.TimeOnly
	case step >= day:
		layout = "Jan 2"
	case a.from/int64(day) != a.to/int64(day):
		layout = "Jan 2 15:04"
	}
	return time.Unix(0, at).UTC().Format(layout)
}
