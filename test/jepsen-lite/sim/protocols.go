package sim

import (
	"math/rand/v2"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
)

// withProtocols varies how the processes of a schedule request credits. It draws from a source of
// its own, as withKinds does.
func withProtocols(o Options) Options {
	r := rand.New(rand.NewPCG(o.Seed, 0xc41d))
	// The unused draws keep the schedules of recorded seeds.
	_, o.Blocking, _ = r.IntN(3), r.IntN(2) == 0, r.IntN(3)
	o.Queue = r.IntN(2) * r.IntN(200)
	return o
}

// queued stands in for the leader's queue, whose choices must not matter for safety. It reserves
// arbitrary credits for other waiters, or denies a request outside the log and returns false.
func (c *cluster) queued(l *letter) (fsm.Command, bool) {
	r := l.cmd.Acquire
	if _, holds := l.from.(*process); !holds || r == nil || len(r.Asks) == 0 || !c.ready ||
		!c.w.odds(c.w.o.Queue) {
		return l.cmd, true
	}
	c.w.count(Queued)
	effects := len(r.Returns)+len(r.Spent)+len(r.Ended)+len(r.Parts) > 0 ||
		slices.ContainsFunc(r.Asks, func(a lease.Ask) bool { return a.Lease != 0 })
	// A deposed leader may deny a request that was granted.
	if !effects && c.w.rng.IntN(2) == 0 {
		l.answer(&fsm.Result{Code: fsm.CodeDenied, Revision: r.Revision, Denial: &lease.Denial{
			Limit: r.Asks[0].Limit, RetryAfter: 1 + c.w.spread(c.w.o.Limits[0].Per/8)}})
		return l.cmd, false
	}
	held := *r
	held.Asks = slices.Clone(r.Asks)
	held.Asks[0].Reserved = 1 + budget.Credits(c.w.rng.Int64N(int64(c.w.o.Limits[0].Amount)))
	return fsm.Command{Acquire: &held}, true
}
