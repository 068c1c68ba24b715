package unreplicated

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// Turns staggers the retries of the sessions that token buckets have denied at this node. A bucket
// refills one credit at a time, and if all sessions retried for it, each credit would cost one
// request per session. So each session gets a turn: the time at which the bucket has enough for it
// and for the sessions that were denied before it.
//
// A turn is a hint. A session may retry early, and credits that it does not claim stay in the
// bucket. Turns is safe for concurrent use.
type Turns struct {
	state  State
	active atomic.Bool // bySession is not empty

	// mu guards the fields below. It is taken after the state's lock; in the opposite order, Granted
	// would wait while a log entry is applied.
	mu        sync.Mutex
	bySession map[lease.SessionID]turn
	byAccount map[AccountID]schedule
	sweepAt   int // the number of entries at which the expired ones are removed
}

// turn is when a denied session can be served, if the bucket refills on schedule.
type turn struct {
	limit int // as in lease.Ask
	at    budget.Instant
}

// schedule summarises the turns of one account.
type schedule struct {
	last budget.Instant // the latest turn
	// lag is how far the bucket is behind schedule, because of credits that others took or that were
	// lost. It is measured when a session is denied at its turn.
	lag time.Duration
}

const (
	// minSweep is the least value of Turns.sweepAt, which bounds the cost of sweeping.
	minSweep = 1024
	// maxTurns bounds the entries. If a bucket denies more sessions than it can serve, their turns
	// move ever further into the future. All turns are then dropped, and new ones start at once.
	maxTurns = MaxWaiting
	// maxDelay caps the delay until a turn. The sessions ahead may have given up, and the bucket would
	// then be full while the session waits.
	maxDelay = 2 * time.Second
)

// NewTurns returns an empty set of turns.
func NewTurns(state State) *Turns {
	return &Turns{state: state, bySession: map[lease.SessionID]turn{},
		byAccount: map[AccountID]schedule{}}
}

// Denied records that the limit with a serial number had too few credits for a request. It returns
// the delay until the session's turn, or 0 if the limit is not a bucket.
func (t *Turns) Denied(r *lease.Request, limit uint64, d *lease.Denial) time.Duration {
	need := budget.Credits(1)
	for _, a := range r.Asks {
		if a.Limit == d.Limit {
			need = max(need, a.Need)
		}
	}
	view := t.state.RLock()
	defer t.state.RUnlock()
	account, ok := view.Account(r.Session, limit)
	if !ok || !account.Limit.Refills() {
		return 0
	}
	refill := account.Limit.RefillTime(need)
	if need >= account.Limit.Burst { // the bucket has no capacity to refill before the window ends
		refill += account.Limit.Span()
	}
	now := view.Now()
	ready := now.Add(max(d.RetryAfter, d.Refilled))

	t.mu.Lock()
	defer t.mu.Unlock()
	own, waiting := t.bySession[r.Session]
	s := t.byAccount[account.ID]
	switch {
	case !waiting || own.limit != d.Limit || now.Sub(own.at) > s.lag+max(refill, retryTimeout):
		if s.last.Add(s.lag+refill) < ready { // nobody is waiting
			s = schedule{last: ready.Add(-refill)}
		}
		s.last = s.last.Add(refill)
		own = turn{d.Limit, s.last}
		t.bySession[r.Session] = own
		t.active.Store(true)
	case ready > own.at.Add(s.lag):
		s.lag = ready.Sub(own.at)
	}
	t.byAccount[account.ID] = s
	t.sweepLocked(now)
	return min(own.at.Add(s.lag).Sub(now), maxDelay)
}

// Granted ends a session's turn if the grants include the limit that it waited for.
func (t *Turns) Granted(id lease.SessionID, grants []lease.Grant) {
	if !t.active.Load() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	own, ok := t.bySession[id]
	if ok && slices.ContainsFunc(grants, func(g lease.Grant) bool { return g.Limit == own.limit }) {
		delete(t.bySession, id)
		t.active.Store(len(t.bySession) > 0)
	}
}

// sweepLocked removes the expired turns of sessions that did not retry.
func (t *Turns) sweepLocked(now budget.Instant) {
	if t.sizeLocked() < t.sweepAt {
		return
	}
	maps.DeleteFunc(t.bySession, func(_ lease.SessionID, own turn) bool { return own.at <= now })
	maps.DeleteFunc(t.byAccount, func(_ AccountID, s schedule) bool {
		return s.last.Add(s.lag) <= now
	})
	if t.sizeLocked() > maxTurns/2 {
		clear(t.bySession)
		clear(t.byAccount)
	}
	t.sweepAt = max(minSweep, 2*t.sizeLocked())
}

func (t *Turns) sizeLocked() int { return len(t.bySession) + len(t.byAccount) }
