package impact

import "time"

// MaxPoints bounds the points of a Timeline, and so the bars of a chart.
const MaxPoints = 240

// steps are the lengths of a timeline's intervals in seconds. Each is a multiple of the one before,
// so that intervals merge exactly. After the last one, the length doubles.
var steps = [...]int64{1, 5, 15, 60, 300, 900, 3600, 3 * 3600, 6 * 3600, 24 * 3600}

// Timeline counts requests in consecutive intervals, which get longer as it grows. The zero value
// is empty.
type Timeline struct {
	Start       time.Time `json:"start"`
	StepSeconds int64     `json:"step_seconds"`
	Points      []Counts  `json:"points"`
}

// Add adds requests at a time. A time before Start counts in the first interval.
func (t *Timeline) Add(at time.Time, c Counts) {
	if t.StepSeconds == 0 {
		t.Start, t.StepSeconds = time.Unix(at.Unix(), 0).UTC(), steps[0]
	}
	for at.Unix()-t.Start.Unix() >= MaxPoints*t.StepSeconds {
		t.downsample()
	}
	t.add(at, c)
}

// At returns the start of interval i.
func (t *Timeline) At(i int) time.Time {
	return time.Unix(t.Start.Unix()+int64(i)*t.StepSeconds, 0).UTC()
}

func (t *Timeline) add(at time.Time, c Counts) {
	i := int(max(0, at.Unix()-t.Start.Unix()) / t.StepSeconds)
	for len(t.Points) <= i {
		t.Points = append(t.Points, Counts{})
	}
	t.Points[i].Add(c)
}

// downsample merges the points into intervals of the next length.
func (t *Timeline) downsample() {
	old, step := *t, 2*t.StepSeconds
	for _, s := range steps {
		if s > old.StepSeconds {
			step = s
			break
		}
	}
	*t = Timeline{Start: time.Unix(old.Start.Unix()/step*step, 0).UTC(), StepSeconds: step}
	for i, c := range old.Points {
		t.add(old.At(i), c)
	}
}
