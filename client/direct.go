package client

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client/internal/pipeline"
	"github.com/leased-io/leased/client/internal/recent"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// recentKeys is how many keys a KeyedLimiter remembers the latest direct decision of. That takes
// about 2 MB for a budget with one limit, once so many keys were used.
const recentKeys = 16_384

// directState has the session under which a limiter's direct decisions are made: the parent session
// of a KeyedLimiter, or the one of a standalone limiter's cache.
type directState struct {
	path atomic.Pointer[directPath] // the latest one, or nil

	mu      sync.Mutex
	closed  bool
	session *pipeline.Session // nil before the first path
}

// directPath makes direct decisions under one session and one revision of the budget.
type directPath struct {
	*setup
	session    lease.SessionID
	terms      *terms
	batchTerms *pipeline.Terms
	recent     *recent.Table
	// exhausted has the Decider of each limit for a denial with nothing left.
	exhausted []Decider

	// These say that the cluster has answered direct.NeedsLease without a hold, and with one.
	costsNeedLease, holdsNeedLease atomic.Bool
	// clockOffset is the wall clock minus the monotonic clock, to within minSuspend.
	clockOffset atomic.Int64
}

// needsLease reports whether the cluster leaves such requests to leases. p may be nil.
func (p *directPath) needsLease(holds bool) bool {
	return p != nil && (p.costsNeedLease.Load() || holds && p.holdsNeedLease.Load())
}

func (p *directPath) setNeedsLease(holds bool) {
	if holds {
		p.holdsNeedLease.Store(true)
	} else {
		p.costsNeedLease.Store(true)
	}
}

// currentOrNewPath returns the path for the next decision, or nil while the session is opened or
// its terms are refreshed. refused says that the cluster does not open a parent session.
func (s *setup) currentOrNewPath() (p *directPath, refused bool) {
	if s.keys == nil {
		return s.direct.path.Load(), false
	}
	id, t, refused := s.keys.parent.session()
	if p := s.direct.path.Load(); id == 0 || p != nil && p.session == id && p.terms == t {
		if id == 0 {
			return nil, refused
		}
		return p, false
	}
	s.direct.mu.Lock()
	defer s.direct.mu.Unlock()
	if id, t, refused = s.keys.parent.session(); id == 0 {
		return nil, refused
	}
	return s.setPathLocked(id, t, recentKeys), false
}

// setPathLocked returns the path for a session and its terms, or nil after closeDirect. A new path
// remembers the answers of the given number of keys.
//
// The caller holds s.direct.mu, and has read id since it took that lock. With a stale id, a session
// would reuse its serials (R8).
func (s *setup) setPathLocked(id lease.SessionID, t *terms, keys int) *directPath {
	d := &s.direct
	if p := d.path.Load(); d.closed || p != nil && p.session == id && p.terms == t {
		return p
	}
	if d.session == nil || d.session.ID() != id { // the previous one finishes its batches by itself
		if d.session != nil {
			d.session.Retire()
		}
		s.client.sessions.putDirect(d, id)
		d.session = s.newDirectSession(id)
	}
	limits := t.layout.Limits()
	p := &directPath{setup: s, session: id, terms: t, recent: recent.New(limits, keys),
		exhausted: make([]Decider, len(limits)), batchTerms: d.session.NewTerms(t.Revision, limits)}
	if s.keys != nil {
		p.recent.Retaining(s.keys.options.forgetAfter)
	}
	for i := range limits {
		p.exhausted[i] = *s.newDecider(t.layout, i)
	}
	d.path.Store(p)
	return p
}

func (s *setup) newDirectSession(id lease.SessionID) *pipeline.Session {
	return s.client.pipeline.NewSession(pipeline.SessionConfig{ID: id,
		Timeout: max(s.unavailableAfter, time.Millisecond),
		Attempted: func(a pipeline.Attempt) {
			s.counts.attempted(a)
			s.record.counts.attempted(a)
		},
		Responded: func(batchTerms *pipeline.Terms, outcome lease.Outcome) {
			var t *terms // nil if the batch's terms were replaced
			if p := s.direct.path.Load(); p != nil && p.batchTerms == batchTerms {
				t = p.terms
			}
			if s.keys != nil {
				s.keys.parent.responded(id, t, outcome)
			} else if outcome != lease.Granted {
				s.single.directFailed(id, t, outcome)
			}
		},
	})
}

// dropDenials has the next request of every key sent to the cluster.
func (d *directState) dropDenials() {
	if p := d.path.Load(); p != nil {
		p.recent.Invalidate()
	}
}

// forgetDirect drops a key's latest direct decision, which newer information replaces.
func (s *setup) forgetDirect(key string) {
	if p := s.direct.path.Load(); p != nil {
		p.recent.Forget(key)
	}
}

// closeDirect ends direct decisions. It waits until the cluster has taken the settlements, the
// records, and the grants that no caller used, or ctx is done. It must precede the closing of the
// session, which confirms all of its batches.
func (s *setup) closeDirect(ctx context.Context) error {
	d := &s.direct
	d.mu.Lock()
	d.closed = true
	d.path.Store(nil)
	last := d.session
	s.client.sessions.putDirect(d, 0)
	d.mu.Unlock()
	unrefunded := 0
	if last != nil {
		unrefunded = last.Close(ctx)
	}
	if s.posted.Load() && s.client.pipeline.Flush(ctx) > 0 {
		return rpc.Named("close limiter on", s.budget,
			rpc.Errorf("%w: settlements or usage may not have been reported", ErrUnavailable))
	}
	if unrefunded > 0 {
		return rpc.Named("close limiter on", s.budget, rpc.Errorf(
			"%w: %d requests that were not admitted may stay charged", ErrUnavailable, unrefunded))
	}
	return nil
}

// post sends an update with the client's next batch.
func (s *setup) post(u pipeline.Update) {
	if u.Settlement != nil || u.Record != nil {
		s.posted.Store(true)
	}
	if !s.client.pipeline.Post(u) && u.Record != nil && !s.warnedLost.Swap(true) {
		s.log.Error("usage was not reported, because too much is waiting for the cluster")
	}
}

// minSuspend is the shortest suspend after which cached denials are dropped.
const minSuspend = time.Second

// cachedDenial returns the recent denial that the cluster would repeat for a cost. It drops all
// denials after a suspend, because the monotonic clock has missed that time.
func (p *directPath) cachedDenial(
	key string, cost lease.Cost, now lease.Reading,
) (recent.Denial, bool) {
	offset := now.Wall - now.Mono
	if step := time.Duration(offset - p.clockOffset.Load()); step.Abs() > minSuspend {
		if step > 0 {
			p.recent.Invalidate()
		}
		p.clockOffset.Store(offset)
	}
	return p.recent.Fresh(key, cost, now.Mono)
}

// tooLarge returns the decision on a cost that exceeds a limit of the key's latest direct decision.
// Otherwise it has no verdict.
func (p *directPath) tooLarge(key string, cost lease.Cost, now lease.Reading) Decision {
	if balances := p.recentBalances(key, now); balances != nil {
		if a := p.answerFrom(balances, cost); a.Verdict == direct.TooLarge {
			return p.answered(&a, cost)
		}
	}
	return Decision{}
}
