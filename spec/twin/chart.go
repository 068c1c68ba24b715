package twin

import (
	"cmp"
	"slices"
)

// Chart is what counted against an account over cluster time.
type Chart struct {
	Usage
	Violated bool
	// Points are ordered by At. Each is the peak until the next one.
	Points []Point
}

// Point is the state of an account from the cluster time At on. Counted is what counted against the
// limit, including leased credits that no client accounts for. Admitted is the part of it that
// clients recorded. A Cap of 1<<52 or more means that the account has no amount of its own.
type Point struct{ At, Counted, Admitted, Cap int64 }

const (
	// maxCharts bounds Report.Charts, and busyCharts those that are chosen by usage alone.
	maxCharts  = 50
	busyCharts = 8
	// maxPoints bounds Chart.Points.
	maxPoints = 2000
)

// charts repeats the fourth check for some accounts, and records their meters between two instants.
func (c *checker) charts(from, to int64) []Chart {
	pick := func(accounts []*account, most int, wanted func(*account) bool) {
		for _, a := range accounts {
			if len(c.named) < most && wanted(a) && !slices.Contains(c.named, a) {
				c.named = append(c.named, a)
			}
		}
	}
	busiest := c.busiestAccounts()
	pick(c.accounts, busyCharts, func(a *account) bool { return a.exceeded })
	named := func(a *account) bool { return c.opts.Chart(a.limit.Budget, a.key) }
	pick(busiest, maxCharts-busyCharts, named)
	pick(c.accounts, maxCharts-busyCharts, named)
	pick(busiest, len(c.named)+busyCharts, func(*account) bool { return true })

	recorders := map[*account]*chartRecorder{}
	for _, a := range c.named {
		recorders[a] = &chartRecorder{next: a.limit.began, step: (to-from)/maxPoints + 1}
	}
	c.checkBound(recorders)
	charts := make([]Chart, len(c.named))
	for i, a := range c.named {
		r := recorders[a]
		r.sampleUntil(min(to, a.limit.endedAt), r.meters, cmp.Or(a.stated.rate, a.current.rate))
		charts[i] = Chart{Usage: a.usage(), Violated: a.exceeded, Points: r.points}
	}
	return charts
}

// chartRecorder keeps one point for each step of cluster time. Its methods do nothing on nil.
type chartRecorder struct {
	points     []Point
	next, step int64 // next is the start of the next step
	meters     []meter
}

// sampleUntil advances an account's meters through the steps that begin by an instant.
func (r *chartRecorder) sampleUntil(at int64, meters []meter, rate int64) {
	if r == nil || len(meters) == 0 {
		return
	}
	for r.meters = meters; r.next <= at; r.next += r.step {
		for i := range meters {
			meters[i].advance(meters[i].limit.timeAt(r.next), rate)
		}
		m := lowest(meters)
		// Of a run of equal points, the first and the last are enough.
		p := Point{r.next, m.counted(), m.admitted(), m.bound}
		if m.order == 0 {
			p.Cap = 0 // see sample
		}
		if n := len(r.points); n > 1 && r.points[n-1].sameLevel(p) && r.points[n-2].sameLevel(p) {
			r.points = r.points[:n-1]
		}
		r.points = append(r.points, p)
	}
}

// sample raises the point of the current step to a meter's level.
func (r *chartRecorder) sample(m *meter) {
	if r == nil {
		return
	}
	if p := &r.points[len(r.points)-1]; m.counted() >= p.Counted {
		p.Counted, p.Admitted, p.Cap = m.counted(), m.admitted(), m.bound
	}
	for i := len(r.points) - 2; i >= 0 && r.points[i].Cap == 0; i-- { // before the first grant
		r.points[i].Cap = m.bound
	}
}

func (p Point) sameLevel(q Point) bool {
	q.At = p.At
	return p == q
}

// timeAt returns the time of a limit's meters at an instant: see countsUntil.
func (l *limit) timeAt(at int64) int64 {
	if l.Kind != KindWindow {
		return at
	}
	i, _ := slices.BinarySearchFunc(l.windows, at, func(w window, at int64) int {
		if w.closes < at {
			return -1
		}
		return 1
	})
	return int64(i)
}
