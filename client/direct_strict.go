package client

import (
	"context"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/wire"
)

// A standalone Limiter in strict mode leases nothing ahead, so it sends its requests as direct
// decisions under its own session. The holder keeps that session alive and up to date.

var _ directOwner = (*Limiter)(nil)

// strictState is the part of a Limiter that only direct decisions in strict mode use. It is guarded
// by the limiter's mu.
type strictState struct {
	terms    *terms // of the holder's current limits; nil until they are needed
	flushing bool   // Close waits for refunds, which need the session
}

// updateStrictLocked follows a change of the limiter's limits, rules or session.
func (l *Limiter) updateStrictLocked() {
	if l.keys == nil {
		l.strict.terms = nil
		l.direct.path.Store(nil)
		l.goesDirect.Store(l.holder.Rules().Mode == budget.ModeStrict)
	}
}

// decideStrict decides on a request directly, and reports whether it did.
func (l *Limiter) decideStrict(
	ctx context.Context, r Request, c *caller,
) (d Decision, decided bool, err error) {
	p := l.strictPath()
	if p == nil {
		return d, false, nil
	}
	d, step, err := p.decide(ctx, "", r, c)
	return d, step <= stepPromote, err
}

// strictPath returns the path for the next request, or nil if the queue has to take it.
func (l *Limiter) strictPath() *directPath {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.goesDirect.Load() || !l.hasSessionLocked() || !l.canBeBypassedLocked() ||
		l.knowsOutage() {
		return nil
	}
	if l.strict.terms == nil {
		l.strict.terms = &terms{layout: l.layout, Session: wire.Session{
			Revision: l.holder.Status(l.clock.now()).Revision, Rules: l.holder.Rules()}}
	}
	l.direct.mu.Lock()
	defer l.direct.mu.Unlock()
	return l.directPathLocked(l, l.session, l.strict.terms, 1)
}

func (l *Limiter) directResponded(session lease.SessionID, t *terms, outcome lease.Outcome) {
	if outcome == lease.Granted {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.closed || l.lost || session != l.session:
	case outcome == lease.UnknownSession, outcome == lease.Stale: // Stale: a cloned process uses it
		l.lost = true
		l.wakeLocked()
	case t == l.strict.terms:
		l.strict.terms = nil
		l.probeLocked(l.clock.now())
	}
}

// probeLocked has the holder send a request, whose response has the current limits.
func (l *Limiter) probeLocked(now lease.Reading) {
	if l.holder.NotifyKeyChanged(now) {
		l.wakeLocked()
	}
}

// flushStrict ends the direct decisions of a closed limiter, and then lets it close its session.
func (l *Limiter) flushStrict(ctx context.Context) {
	unrefunded := l.closeDirect(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.strict.flushing = false; unrefunded > 0 {
		l.closeErr = unrefundedError(l.budget, unrefunded)
	}
	l.wakeLocked()
}

func unrefundedError(budget string, requests int) error {
	return rpc.Named("close limiter on", budget, rpc.Errorf(
		"%w: %d requests that were not admitted may stay charged", ErrUnavailable, requests))
}
