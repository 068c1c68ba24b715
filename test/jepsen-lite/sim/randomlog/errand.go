package randomlog

import (
	"encoding/binary"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
)

// maxJobs is how many reservations are remembered, to be settled and made again.
const maxJobs = 16

// errand reserves in the log, once or again, or settles: early or late, and more than once.
func (l *log) errand() {
	if len(l.jobs) == 0 || l.r.IntN(5) < 2 {
		next := l.job()
		if n := len(l.jobs); n > 0 && l.r.IntN(6) == 0 {
			other := l.jobs[l.r.IntN(n)].ID
			next.Instead = &other
		}
		l.jobs = append(l.jobs, next)
		l.jobs = l.jobs[max(0, len(l.jobs)-maxJobs):]
		l.do(min(l.wait(), l.wait()), fsm.Command{Reserve: &l.jobs[len(l.jobs)-1]})
		return
	}
	job := &l.jobs[l.r.IntN(len(l.jobs))]
	if l.r.IntN(6) == 0 {
		again := *job
		again.Seq += uint64(l.r.IntN(2))
		l.do(l.wait(), fsm.Command{Reserve: &again})
		return
	}
	settle := &fsm.Settle{ID: job.ID, Cancel: l.r.IntN(8) == 0}
	for _, c := range job.Cost {
		if l.r.IntN(8) > 0 {
			c.N = budget.Credits(l.r.Int64N(2*max(1, int64(c.N)) + 1))
			settle.Used = append(settle.Used, c)
		}
	}
	l.do(min(l.wait(), l.wait()), fsm.Command{Settle: settle})
}

// job draws a new reservation, of a part of what there is.
func (l *log) job() fsm.Reserve {
	r := fsm.Reserve{Whom: fsm.OpenSession{Budget: "b", Client: l.client()},
		Lifetime: fsm.MinReservationLifetime + time.Duration(l.r.Int64N(int64(20*time.Second)))}
	if l.s.Version() == fsm.LatestVersion && l.r.IntN(2) == 0 {
		r.TTL = time.Duration(1 + l.r.Int64N(int64(l.b.Limits[0].Per)))
	}
	l.number++
	binary.BigEndian.PutUint64(r.ID[:], l.number)
	if l.b.Keyed {
		r.Whom.Key = keys[l.r.IntN(len(keys))]
	}
	for _, m := range l.b.Limits { // in the order of their names
		if k := len(r.Cost); k == 0 || r.Cost[k-1].Name != m.Metric {
			r.Cost = append(r.Cost, fsm.Cost{Name: m.Metric, N: 1 + budget.Credits(l.r.Int64N(
				int64(m.Bound())/2+1))})
		}
	}
	if l.s.Version() == fsm.LatestVersion && l.number%8 == 0 {
		r.Cost[0].N = 0
	}
	return r
}
