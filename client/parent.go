package client

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// parentTTL is how long the cluster keeps a session without requests. A parent sends no keepalives,
// which would outnumber the requests of a quiet process. It is reopened on its next use instead.
const parentTTL = 10 * time.Minute

// parent is the one session that a KeyedLimiter has for all of its keys (ADR 0017). A key without
// session sends an opening request under it: see child.go. The parent also tracks whether the
// cluster responds to any key. Its own requests are in parent_loop.go.
//
// A key's mu may be held while the parent's is taken.
type parent struct {
	keys *KeyedLimiter
	// terms is never nil. It is replaced under mu, and only when the budget may have changed.
	terms atomic.Pointer[terms]
	loop  parentLoop

	mu     sync.Mutex
	id     lease.SessionID // 0: there is no parent session
	usedAt int64           // Mono of the latest response under it
	// refused says that the cluster has refused a parent session, as older versions do. Each key then
	// opens a session of its own.
	refused bool
	// revision is the latest revision of the budget that the client has heard of. changes counts the
	// signs that terms is out of date, and confirmed is its value when terms was last requested.
	revision           uint64
	changes, confirmed uint64
	parked             bool // some key waits until the parent is ready

	serial   uint64        // of the latest opening request
	inFlight list[opening] // opening requests that were sent and not decided, by serial
	// closable has the children that hold nothing and are not closed yet. Each opening request adds at
	// most one and takes up to lease.MaxClose, so there are never more than there were open keys.
	closable []lease.SessionID

	outage     outage // how long no key has had a response
	answeredAt int64  // Mono of the latest response
}

// terms describe the budget without the overrides of any key. They are never modified.
type terms struct {
	wire.Session                 // without ID; without Revision if the budget is not known
	template     budget.Template // zero if the budget has none
	layout       *layout         // shared by all keys without override
}

func newTerms(s wire.Session) *terms {
	s.ID = 0
	t := &terms{Session: s, layout: newLayout(s.Limits, s.Levels, s.Rules.Unlimited)}
	if s.Template != "" {
		t.template, _ = budget.ParseTemplate(s.Template) // if it fails, only the cluster checks labels
	}
	return t
}

// opening is an opening request, from its creation until it is decided or abandoned.
type opening struct {
	parent lease.SessionID
	closes []lease.SessionID // the children that it closes

	// Guarded by the parent's mu.
	finished bool
	attempts int
	serial   uint64
	place    link[opening] // in parent.inFlight
}

// route says how a key without session gets credits.
type route uint8

const (
	viaParent     route = iota // with an opening request
	viaOwnSession              // by opening a session first
	viaNothing                 // not until the parent resumes the key
)

// route returns how a key without session gets credits now, with the parent session and its terms.
// During an outage only the parent retries, so that new keys cause no requests and can be evicted.
func (p *parent) route() (route, lease.SessionID, *terms) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.refused && !p.outage.warned:
		return viaOwnSession, 0, nil
	case p.id == 0 || p.changes != p.confirmed || p.outage.warned:
		p.parked = true
		return viaNothing, 0, nil
	}
	return viaParent, p.id, p.terms.Load()
}

// reopenIfExpired has the loop open another parent session if this one has not been used for
// parentTTL. That saves the request that the cluster would answer with UnknownSession.
func (p *parent) reopenIfExpired(now lease.Reading) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.id != 0 && time.Duration(now.Mono-p.usedAt) >= parentTTL {
		p.dropLocked()
	}
}

func (p *parent) dropLocked() {
	p.id, p.closable = 0, nil
	p.loop.wake()
}

// isCurrent reports whether id is the parent session.
func (p *parent) isCurrent(id lease.SessionID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return id != 0 && id == p.id
}

// newOpening returns an opening request under the parent session id, which closes the children that
// are waiting for it.
func (p *parent) newOpening(id lease.SessionID) *opening {
	o := &opening{parent: id}
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := min(len(p.closable), lease.MaxClose); n > 0 && id == p.id {
		o.closes, p.closable = p.closable[:n:n], p.closable[n:]
	}
	return o
}

// number gives an opening request its serial when it is first sent (R8). Requests that still wait
// for a batch have none, which keeps the serials that the cluster must remember few.
func (p *parent) number(o *opening, message *leasedv1.Open) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if o.attempts++; o.attempts > 1 {
		return
	}
	p.serial++
	o.serial = p.serial
	message.Serial, message.Floor = o.serial, o.serial
	if oldest := p.inFlight.first(); oldest != nil {
		message.Floor = oldest.serial
	}
	if !o.finished {
		p.inFlight.push(o, &o.place)
	}
}

// finish ends an opening request, which is not sent again. Its outcome is 0 if it was refused or
// abandoned.
func (p *parent) finish(o *opening, outcome lease.Outcome) {
	p.mu.Lock()
	defer p.mu.Unlock()
	o.finished = true
	if o.place.of != nil {
		p.inFlight.remove(&o.place)
	}
	switch {
	case o.parent != p.id:
	case outcome == 0:
		p.closeLaterLocked(o.closes...)
	case outcome == lease.UnknownSession, outcome == lease.Stale && o.attempts == 1:
		// The cluster may forget the serial of a late retry. If a new serial is stale, a clone of this
		// process uses the same parent.
		p.dropLocked()
	default:
		p.usedAt = p.keys.clock.now().Mono
	}
}

// closeLater has a later request close a child of the session id.
func (p *parent) closeLater(id, child lease.SessionID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if id == p.id {
		p.closeLaterLocked(child)
	}
}

func (p *parent) closeLaterLocked(children ...lease.SessionID) {
	p.closable = append(p.closable, children...)
	if len(p.closable) >= lease.MaxClose && p.loop.closeAt == 0 {
		p.loop.closeAt = p.keys.clock.now().Mono + int64(closeDelay)
		p.loop.wake()
	}
}

// noteRevision has the parent refresh its terms if a revision is new, or 0 for a deleted budget.
func (p *parent) noteRevision(revision uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if revision == 0 || revision > p.revision {
		p.revision = revision
		p.changes++
		p.loop.wake()
	}
}

// called takes the outcome of an attempt of any key or of the parent, which has waited for a
// response from since on. An outage is logged once, not for each key.
func (p *parent) called(since int64, err error) {
	now := p.keys.clock.now()
	_, undecided := errors.AsType[*rpc.Undecided](err)
	p.mu.Lock()
	before := p.outage
	if undecided {
		if !before.owed {
			p.outage.owed, p.outage.since = true, max(since, p.answeredAt)
		}
		p.outage.failed(now, err, p.keys.unavailableAfter)
	} else {
		p.outage, p.answeredAt = outage{}, now.Mono
	}
	after := p.outage
	p.mu.Unlock()
	if before.owed != after.owed {
		p.loop.wake()
	}
	logOutage(p.keys.log, before.warned, after.warned, err)
}

// untilUnavailable returns how long it takes until the cluster counts as unavailable for all keys,
// and the error of the latest attempt if that has failed.
func (p *parent) untilUnavailable(now lease.Reading) (time.Duration, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.outage.remaining(now, p.keys.unavailableAfter), p.outage.last
}
