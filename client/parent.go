package client

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/wire"
)

// parentTTL is how long the cluster keeps a session without requests. A parent sends no keepalives,
// which would outnumber the requests of a quiet process. It is reopened on its next use instead.
const parentTTL = 10 * time.Minute

// parent is the one session that a KeyedLimiter has for all of its keys (ADR 0017). It has the
// budget's terms, and carries the batches of direct decisions. Its own requests are in
// parent_loop.go.
//
// A key's mu may be held while the parent's is taken.
type parent struct {
	keys *KeyedLimiter
	// direct is takesBatches without regard to outages. It is written under mu, by publishLocked.
	direct atomic.Bool
	loop   parentLoop

	mu     sync.Mutex
	id     lease.SessionID // 0: there is no parent session
	usedAt int64           // Mono of the latest response under it
	// refused says that the cluster has refused a parent session, so each key opens its own.
	refused bool
	closed  bool
	// revision is the latest revision of the budget that the client has heard of. changes counts the
	// signs that terms is out of date, and confirmed is its value when terms was last requested.
	// Batches wait until confirmed has reached required.
	revision                     uint64
	changes, confirmed, required uint64
	parked                       bool // some key waits for the end of an outage, or for new terms
	// pending is closed when session may have another result. It is nil if no caller waits.
	pending chan struct{}
}

// terms describe the budget without the overrides of any key. They are never modified.
type terms struct {
	wire.Session                 // without ID; without Revision if the budget is not known
	template     budget.Template // zero if the budget has none
	layout       *layout         // shared by all keys without override
	policy       *OutagePolicy
}

func newTerms(s wire.Session) *terms {
	s.ID = 0
	t := &terms{Session: s, layout: newLayout(s.Limits, s.Levels, s.Rules),
		policy: newOutagePolicy(s.Rules, s.Limits, s.Levels)}
	if s.Template != "" {
		t.template, _ = budget.ParseTemplate(s.Template) // if it fails, only the cluster checks labels
	}
	return t
}

// takesBatches reports whether the parent may send direct decisions, and the cluster is not known
// to be unavailable. It takes no lock.
func (p *parent) takesBatches() bool { return p.direct.Load() && !p.keys.knowsOutage() }

// session returns the session for the next batch, with its terms. While that is being opened or
// refreshed, id is 0, and the limiter's waiters are woken when it is worth calling again.
func (p *parent) session() (id lease.SessionID, t *terms, refused bool) {
	now := p.keys.clock.now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.direct.Load() {
		return 0, nil, p.refused
	}
	if p.id != 0 && time.Duration(now.Mono-p.usedAt) >= parentTTL {
		p.dropLocked() // which saves the batch that the cluster would answer with UnknownSession
	}
	if p.id != 0 && p.confirmed >= p.required {
		return p.id, p.keys.terms.Load(), false
	}
	return 0, nil, false
}

// responded takes the outcome of a request that was sent under the session id and the terms t.
func (p *parent) responded(id lease.SessionID, t *terms, outcome lease.Outcome) {
	now := p.keys.clock.now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if id != p.id {
		return
	}
	p.usedAt = now.Mono
	switch {
	case outcome == lease.UnknownSession, outcome == lease.Stale: // Stale: a cloned process uses it
		p.dropLocked()
	case outcome != lease.Granted && t == p.keys.terms.Load() && p.confirmed >= p.required:
		p.refreshLocked()
		p.required = p.changes
	}
}

// publishLocked follows each change of the state that takesBatches and session report.
func (p *parent) publishLocked() {
	p.direct.Store(p.keys.terms.Load().Revision != 0 && !p.refused && !p.closed)
	p.keys.waiters.wakeAll(nil)
	if p.pending != nil {
		close(p.pending)
		p.pending = nil
	}
}

func (p *parent) dropLocked() {
	p.id = 0
	p.loop.wake()
}

// parksKeys reports whether keys without session must wait until the parent resumes them. They do
// during an outage, so that new keys cause no requests and can be evicted.
func (p *parent) parksKeys() bool {
	if !p.keys.knowsOutage() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.parked = true
	if !p.resumesLocked() {
		return true
	}
	p.loop.wake()
	return false
}

// noteRevision takes a revision that may concern all keys, or 0 for a deleted budget. If it is new,
// the parent refreshes its terms, and batches wait for that.
func (p *parent) noteRevision(revision uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.checkRevisionLocked(revision)
	p.required = p.changes
}

// checkRevision is noteRevision for what the session of one key has learned. Most such revisions
// are overrides of single keys, so batches do not wait.
func (p *parent) checkRevision(revision uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.checkRevisionLocked(revision)
}

func (p *parent) checkRevisionLocked(revision uint64) {
	if revision == 0 || revision > p.revision {
		p.revision = revision
		p.refreshLocked()
	}
}

func (p *parent) refreshLocked() {
	p.changes++
	p.loop.wake()
}
