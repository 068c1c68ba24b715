package pipeline

import (
	"context"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// SessionConfig configures a Session. The functions are called without the pipeline's lock.
type SessionConfig struct {
	ID lease.SessionID
	// Timeout is how long its batches wait for a response, including retries.
	Timeout time.Duration
	// Attempted takes the end of each attempt that has decisions of the session.
	Attempted func(Attempt)
	// Responded takes the outcome of each batch that the cluster has responded to or refused, before
	// its callers return. A refusal counts as lease.UnknownSession.
	Responded func(t *Terms, outcome lease.Outcome)
}

// Attempt describes an attempt that has ended.
type Attempt struct {
	// Retry says that the batch was sent before.
	Retry bool
	// Err is as rpc.Cluster.Attempt returns it.
	Err error
}

// Session is a session of the client, under which decisions are made.
type Session struct {
	pipeline *Pipeline
	cfg      SessionConfig

	// Guarded by the pipeline's mu.
	closed        bool
	terms         *Terms // the latest ones
	serial        uint64 // of the latest batch that it has carried
	confirmations confirmations
}

// NewSession returns the state of a session that has sent no batch yet.
func (p *Pipeline) NewSession(cfg SessionConfig) *Session { return &Session{pipeline: p, cfg: cfg} }

// ID returns the session's ID.
func (s *Session) ID() lease.SessionID { return s.cfg.ID }

// Terms are a session and the limits of its budget at one revision. They are immutable.
type Terms struct {
	session  *Session
	revision uint64
	limits   []budget.Limit
	minTTL   time.Duration
}

// NewTerms returns the session's terms at a revision. It retains the limits.
func (s *Session) NewTerms(revision uint64, limits []budget.Limit) *Terms {
	t := &Terms{session: s, revision: revision, limits: limits, minTTL: direct.MinTTL(limits)}
	s.pipeline.mu.Lock()
	defer s.pipeline.mu.Unlock()
	s.terms = t
	return t
}

// Close makes the session's waiting and future callers return rpc.ErrClosed. It then blocks until
// the cluster has taken its unused grants and its last confirmation, or ctx is done. It returns the
// number of grants that may not have been refunded.
func (s *Session) Close(ctx context.Context) (unrefunded int) {
	p := s.pipeline
	p.mu.Lock()
	s.closed = true
	p.dropCarrierLocked(s)
	for _, b := range p.unfinishedLocked() {
		if slices.ContainsFunc(b.terms, func(t *Terms) bool { return t.session == s }) {
			b.culprit = s
			p.abandonLocked(b, rpc.ErrClosed)
			close(b.done)
		}
	}
	s.confirmations.hurry()
	p.mu.Unlock()
	p.await(ctx, func() bool { return !s.confirmations.pending() })
	p.mu.Lock()
	defer p.mu.Unlock()
	unrefunded = len(s.confirmations.unused)
	s.confirmations.discard()
	return unrefunded
}

// Retire says that another session has replaced s, so s carries no further batches of others.
func (s *Session) Retire() {
	s.pipeline.mu.Lock()
	defer s.pipeline.mu.Unlock()
	s.pipeline.dropCarrierLocked(s)
}

// dropCarrierLocked has the next batch choose another carrier than s.
func (p *Pipeline) dropCarrierLocked(s *Session) {
	if p.carrier == s {
		p.carrier = nil
	}
}

// floorLocked returns the lowest serial of a session that is not finished.
func (p *Pipeline) floorLocked(s *Session) uint64 {
	for _, b := range p.sent {
		if b.carrier() == s {
			return b.serial
		}
	}
	return s.serial + 1
}
