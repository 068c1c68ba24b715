package client

import (
	"context"
	"errors"
	"time"
	"unicode/utf8"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/transport/wire"
)

// A limiter can start while the cluster is unavailable. It then has no session, and may not know
// the budget. It decides as in an outage, and retries until it has a session.

// errNotYet is why a limiter that has started without the cluster has no session.
var errNotYet = rpc.Errorf("%w: the limiter is not open yet", ErrUnavailable)

// The first readyLimiters limiters of a client renew the spare credits of short limits up to
// readyRenewals times without a caller. Further ones stop sooner, which bounds the idle traffic.
const readyLimiters, readyRenewals = 8, 8192

// idleRenewals returns lease.Config.IdleRenewals for a new limiter.
func (c *Client) idleRenewals(o *limiterOptions) uint16 {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case o.noPrefetch || o.noBurstReserve:
		return 0
	case len(c.limiters) < readyLimiters:
		return readyRenewals
	}
	return 1
}

// opening is the result of open.
type opening struct {
	wire.Session
	// offline says that the cluster has not responded. The session has no ID, and no revision if the
	// budget is unknown.
	offline bool
}

// open opens the session of an account or, if that is nil, the parent session of a KeyedLimiter.
func (c *Client) open(
	ctx context.Context, name string, o *limiterOptions, of *account,
) (opening, error) {
	if name != "" && len(name) <= budget.MaxNameLen && utf8.ValidString(name) {
		c.lastOpened.Store(&name) // a probe of a malformed name would never reach the leader
	}
	terms, usable, misfit := c.offlineTerms(name, of)
	if !o.background {
		s, err := c.openOnline(ctx, name, o, of, usable)
		if err == nil {
			c.learn(name, s)
			return opening{Session: s}, nil
		}
		down := c.detector.Until(c.clock.now().Mono, o.openingThreshold()) <= 0
		if !errors.Is(err, ErrUnavailable) || errors.Is(context.Cause(ctx), context.Canceled) ||
			errors.Is(err, certs.ErrUntrusted) || !o.failOpen && (!usable || !down) {
			return opening{}, err
		}
	}
	return opening{Session: terms, offline: true}, rpc.Named("budget", name, misfit)
}

// openOnline asks the cluster for a session. If the limiter can start without one, it waits no
// longer than until there is an outage.
func (c *Client) openOnline(
	ctx context.Context, name string, o *limiterOptions, of *account, hasTerms bool,
) (s wire.Session, err error) {
	var cancel context.CancelFunc
	if o.failOpen || hasTerms {
		ctx, cancel = c.untilSilence(ctx, o.openingThreshold())
		defer cancel()
	}
	if cause := context.Cause(ctx); errors.Is(cause, ErrUnavailable) {
		return s, rpc.Named("budget", name, rpc.Errorf("%w: %w", ctx.Err(), cause))
	}
	if o.failOpen { // a cluster that responds may have no room for a session
		ctx, cancel = context.WithTimeout(ctx, 2*o.openingThreshold())
		defer cancel()
	}
	if of == nil {
		return c.openParent(ctx, name, o.priority, nil)
	}
	s, err = c.openSession(ctx, name, *of)
	return s, rpc.Named("budget", name, err)
}

// openingThreshold is the silence after which a limiter starts without a session. It is long enough
// for a new connection.
func (o *limiterOptions) openingThreshold() time.Duration {
	return max(o.unavailableAfter, DefaultUnavailableAfter)
}

// offlineTerms returns what a limiter starts with during an outage, and whether that is worth it
// without FailOpen. misfit is set if the assumed budget does not have such an account.
func (c *Client) offlineTerms(
	name string, of *account,
) (terms wire.Session, usable bool, misfit error) {
	if b := c.assumed.Load().Get(name); b != nil {
		if of == nil && !b.Keyed() {
			misfit = rpc.Invalidf("budget %q is not keyed: use Limiter", name)
		} else if of != nil {
			if err := b.Fits(of.sortedLabels()); err != nil {
				misfit = rpc.Invalidf("%w", err)
			}
		}
		return b.Session(), true, misfit
	}
	if terms = c.recall(name); of == nil || of.id() != "" {
		terms = withoutBlocks(terms)
	}
	hasPolicy := newOutagePolicy(terms.Rules, nil, nil) != nil
	return terms, hasPolicy && terms.Parent == (of == nil), nil
}

// startsOpen reports whether a limiter acts as in an outage until the cluster responds. One in the
// background that can only reject requests first gives the cluster time to respond.
func (o *limiterOptions) startsOpen(s opening) bool {
	return o.background && (o.failOpen || s.Rules.Degraded != budget.DegradedClosed)
}

// noteAttempt takes the outcome of an attempt to open a session, whose response ends starting.
func (s *setup) noteAttempt(err error) {
	if undecided, failed := errors.AsType[*rpc.Undecided](err); s.starting.Load() &&
		(!failed || undecided.Busy) {
		s.starting.Store(false)
		s.waiters.wakeAll(nil)
	}
}

// learn remembers what a budget is, for limiters that are opened while no coordinator answers.
func (c *Client) learn(budget string, s wire.Session) {
	s.ID = 0
	c.known.Store(budget, s)
}

// recall returns what a budget was when the client heard of it last. It has no revision if the
// client never did.
func (c *Client) recall(budget string) wire.Session {
	if s, found := c.known.Load(budget); found {
		return s.(wire.Session)
	}
	return wire.Session{}
}

// knows reports whether s tells what the budget is.
func knows(s wire.Session) bool { return s.Revision > 0 }
