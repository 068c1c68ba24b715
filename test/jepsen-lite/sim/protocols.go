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
	o.Legacy, o.Blocking, o.Children = r.IntN(3) == 0, r.IntN(2) == 0, r.IntN(3) > 0
	o.Queue = r.IntN(2) * r.IntN(200)
	return o
}

// parent is the parent session of a process whose key has a session only while it holds leases.
type parent struct {
	session lease.SessionID
	serial  uint64
	closing []lease.SessionID // detached children, to be closed by the next opening request
}

// floorLag is how far the floor trails the serial, so that late duplicates of closed children reach
// the parent's table and not only its floor.
const floorLag = 4

// sessionOpener returns the command that opens the process's next session.
func (p *process) sessionOpener() *fsm.OpenSession {
	if p.w.o.Children && p.key != "" && !p.legacy {
		return &fsm.OpenSession{Budget: "b", Parent: true}
	}
	return p.opener
}

// nextOpen returns what identifies the next request of a holder that has no session.
func (p *process) nextOpen(waits bool) *lease.Open {
	u := &p.parent
	u.serial++
	open := &lease.Open{Parent: u.session, Serial: u.serial, Floor: u.serial - min(u.serial, floorLag),
		Key: p.opener.Key, Labels: p.opener.Labels, Close: u.closing, Waits: waits}
	u.closing = nil
	return open
}

// detach gives up the child session if the holder has no more use for it.
func (p *process) detach(now lease.Reading) {
	if p.parent.session == 0 {
		return
	}
	if child, ok := p.holder.Detach(now); ok {
		p.parent.closing = append(p.parent.closing, child)
	}
}

// withoutTimedLeases returns a request as an older client sends it.
func withoutTimedLeases(r lease.Request) lease.Request {
	r.Asks = slices.Clone(r.Asks)
	for i := range r.Asks {
		r.Asks[i].TTL, r.Asks[i].Due = 0, 0
	}
	r.Spent = slices.DeleteFunc(slices.Clone(r.Spent), func(s lease.Spent) bool { return s.Early > 0 })
	return r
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
