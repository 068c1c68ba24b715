package client

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
)

// Limiters that may have missed a notice ask again within askWithin, and askEach for each of them.
// So a process with very many keys asks at 10,000 a second at most.
const (
	askWithin = 2 * time.Second
	askEach   = 100 * time.Microsecond
)

// sessions finds limiters by their sessions, for the notices of nodes.
type sessions struct {
	mu       sync.Mutex
	limiters map[lease.SessionID]*leaseCache
	direct   map[lease.SessionID]*directState // by the session that carries its batches
	tickets  map[direct.Ticket]*waiter
}

// put notes the limiter's session, in place of the one that it had before. Session 0 stands for
// none.
func (s *sessions) put(l *leaseCache, id lease.SessionID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.noticesFor == id {
		return
	}
	delete(s.limiters, l.noticesFor)
	if l.noticesFor = id; id == 0 {
		return
	}
	if s.limiters == nil {
		s.limiters = make(map[lease.SessionID]*leaseCache)
	}
	s.limiters[id] = l
}

// of returns the limiters of those sessions that are known.
func (s *sessions) of(ids []uint64) (limiters []*leaseCache) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		if l := s.limiters[lease.SessionID(id)]; l != nil {
			limiters = append(limiters, l)
		}
	}
	return limiters
}

// putDirect notes that the batches of d, whose mu is held, have another session, or none if id is
// 0.
func (s *sessions) putDirect(d *directState, id lease.SessionID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d.session != nil {
		delete(s.direct, d.session.ID())
	}
	if id == 0 {
		return
	}
	if s.direct == nil {
		s.direct = make(map[lease.SessionID]*directState)
	}
	s.direct[id] = d
}

// putTicket notes the waiter of a ticket, or that there is none.
func (s *sessions) putTicket(t direct.Ticket, w *waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if delete(s.tickets, t); w == nil {
		return
	}
	if s.tickets == nil {
		s.tickets = make(map[direct.Ticket]*waiter)
	}
	s.tickets[t] = w
}

// retryDirect drops the cached denials of direct decisions under these sessions, and notifies the
// waiters with these tickets.
func (s *sessions) retryDirect(ids []uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		if d := s.direct[lease.SessionID(id)]; d != nil {
			d.dropDenials()
		} else if w := s.tickets[rpc.Untag(lease.SessionID(id))]; w != nil {
			w.notify()
		}
	}
}

func (s *sessions) all() (limiters []*leaseCache) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.limiters {
		limiters = append(limiters, l)
	}
	return limiters
}

// resumed has limiters that were refused ask again, since notices may have been lost.
func (c *Client) resumed() {
	all := c.sessions.all()
	within := askWithin + time.Duration(len(all))*askEach
	for _, l := range all {
		l.notify(func(now lease.Reading) bool {
			return l.holder.NotifyMissed(now, rand.N(within))
		})
	}
}

// interrupted has the limiters with waiting callers ask again after a stream has ended, because the
// leader has removed them from its queue. It has also forgotten their unspent credits.
func (c *Client) interrupted() {
	all := c.sessions.all()
	for _, l := range all {
		l.notify(func(now lease.Reading) bool {
			return l.holder.HasBacklog() && l.holder.NotifyCredits(now)
		})
	}
	reportHoldings(all)
	for _, s := range c.setups() {
		s.waiters.wakeAll(nil)
	}
}

// reportHoldings has those of some limiters that have unspent credits report them, one by one.
func reportHoldings(limiters []*leaseCache) {
	for i, l := range limiters {
		l.notify(func(now lease.Reading) bool {
			return l.holder.NotifyHoldingsLost(now, time.Duration(i)*askEach)
		})
	}
}

// notified passes on a notice.
func (c *Client) notified(n *leasedv1.Notice) {
	c.sessions.retryDirect(n.GetAgain())
	again := c.sessions.of(n.GetAgain())
	for _, l := range again {
		l.notify(l.creditsReturnedLocked)
	}
	reportHoldings(again) // a new leader causes this notice
	for _, l := range c.sessions.of(n.GetWanted()) {
		l.notify(l.holder.NotifyWanted)
	}
	for _, r := range n.GetRecalled() {
		for _, l := range c.sessions.of([]uint64{r.GetSession()}) {
			l.notify(func(now lease.Reading) bool { return l.holder.NotifyRecalled(now, int(r.GetLimit())) })
		}
	}
}

// creditsReturnedLocked has the holder ask again. For waiting callers the denial remains the reason
// until the response: the leader also sends this notice when their deadline passes.
func (l *leaseCache) creditsReturnedLocked(now lease.Reading) bool {
	if !l.holder.HasBacklog() {
		l.denial = denial{}
	}
	return l.holder.NotifyCredits(now)
}

// notify gives the holder a notice, and wakes the limiter if that may bring about a request.
func (l *leaseCache) notify(notice func(now lease.Reading) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed && !l.lost && notice(l.clock.now()) {
		l.wakeLocked()
	}
}
