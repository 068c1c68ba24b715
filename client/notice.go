package client

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
)

// Limiters that may have missed a notice ask again within askWithin, and askEach for each of them.
// So a process with very many keys asks at 10,000 a second at most.
const (
	askWithin = 2 * time.Second
	askEach   = 100 * time.Microsecond
)

// maxEarly bounds the notices that are kept for unknown sessions, which is those of a few batches.
const maxEarly = 4096

// notices is a set of notices for one session.
type notices uint8

const (
	noticeAgain notices = 1 << iota
	noticeWanted
)

// sessions finds limiters by their sessions, for the notices of nodes.
type sessions struct {
	mu       sync.Mutex
	limiters map[lease.SessionID]*Limiter
	// early has recent notices for unknown sessions. A notice for a new child session can arrive
	// before the key has processed the response that names the session.
	early map[lease.SessionID]notices
}

// put notes the limiter's session, in place of the one that it had before, and returns the notices
// that have arrived for it already. Session 0 stands for none.
func (s *sessions) put(l *Limiter, id lease.SessionID) notices {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.noticesFor == id {
		return 0
	}
	delete(s.limiters, l.noticesFor)
	if l.noticesFor = id; id == 0 {
		return 0
	}
	if s.limiters == nil {
		s.limiters = make(map[lease.SessionID]*Limiter)
	}
	s.limiters[id] = l
	return s.early[id]
}

// of returns the limiters of those sessions that are known, and keeps the notice for the others.
func (s *sessions) of(ids []uint64, notice notices) (limiters []*Limiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		if l := s.limiters[lease.SessionID(id)]; l != nil {
			limiters = append(limiters, l)
			continue
		}
		if s.early == nil || len(s.early) >= maxEarly {
			s.early = make(map[lease.SessionID]notices)
		}
		s.early[lease.SessionID(id)] |= notice
	}
	return limiters
}

func (s *sessions) all() (limiters []*Limiter) {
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
// leader has removed them from its queue.
func (c *Client) interrupted() {
	for _, l := range c.sessions.all() {
		l.notify(func(now lease.Reading) bool {
			return l.queue.length > 0 && l.holder.NotifyCredits(now)
		})
	}
}

// notified passes on a notice.
func (c *Client) notified(n *leasedv1.Notice) {
	for _, l := range c.sessions.of(n.GetAgain(), noticeAgain) {
		l.notify(l.creditsReturnedLocked)
	}
	for _, l := range c.sessions.of(n.GetWanted(), noticeWanted) {
		l.notify(l.holder.NotifyWanted)
	}
}

// subscribeLocked has a key receive the notices for its new child session, including early ones.
func (l *Limiter) subscribeLocked(now lease.Reading) {
	early := l.client.sessions.put(l, l.session)
	if early&noticeAgain != 0 {
		l.creditsReturnedLocked(now)
	}
	if early&noticeWanted != 0 {
		l.holder.NotifyWanted(now)
	}
}

// creditsReturnedLocked has the holder ask again. For waiting callers the denial remains the reason
// until the response: the leader also sends this notice when their deadline passes.
func (l *Limiter) creditsReturnedLocked(now lease.Reading) bool {
	if l.queue.length == 0 {
		l.denial = denial{}
	}
	return l.holder.NotifyCredits(now)
}

// notify gives the holder a notice, and wakes the limiter if that may bring about a request.
func (l *Limiter) notify(notice func(now lease.Reading) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed && !l.lost && notice(l.clock.now()) {
		l.wakeLocked()
	}
}
