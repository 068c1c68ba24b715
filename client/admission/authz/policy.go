package authz

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/internal/timetext"
)

const (
	// PolicyInterval is the pause between two reads of the access control policy. A change takes
	// effect within this time plus the duration of two reads.
	PolicyInterval = 2 * time.Second
	// minLookupPause keeps a flood of unknown tokens from becoming a flood of reads.
	minLookupPause = 20 * time.Millisecond
	// maxUnknownTokens bounds the tokens of one read that are not known to be valid.
	maxUnknownTokens = access.MaxLookup - access.MaxClients*access.MaxTokens
)

// policy is the part of the access control policy that concerns the callers so far, or the reason
// why there is none.
type policy struct {
	rights *access.Rights            // nil while access control is disabled
	tokens map[access.TokenHash]bool // that were looked up, and whether they are valid
	readAt time.Time
	err    error
}

// covers reports whether the policy has everything that is needed to judge a caller.
func (p *policy) covers(c access.Caller) bool {
	if p.err != nil || p.rights == nil || !c.HasToken {
		return true
	}
	_, found := p.tokens[c.Token]
	return found
}

// lookup is the next read of the policy, which callers with new tokens wait for.
type lookup struct {
	tokens map[access.TokenHash]bool
	done   chan struct{}
	result *policy // set before done is closed
}

func newLookup() *lookup {
	return &lookup{tokens: map[access.TokenHash]bool{}, done: make(chan struct{})}
}

// rights returns the rights by which to judge a caller. It blocks only while it has no policy, and
// for a token that it has not seen, but never during an outage.
func (a *Authorizer) rights(ctx context.Context, caller access.Caller) (*access.Rights, error) {
	p := a.current.Load()
	if p == nil || errs.IsTransient(p.err) || !p.covers(caller) {
		if p != nil && a.cfg.Client.Outage() > 0 {
			return nil, ErrUnverified
		}
		next, err := a.join(caller)
		if err != nil {
			return nil, err
		}
		select {
		case <-next.done:
			p = next.result
		case <-ctx.Done():
			return nil, fmt.Errorf("%w: read access control policy: %w", client.ErrUnavailable, ctx.Err())
		}
	}
	return p.rights, p.err
}

// join adds a caller's token to the next read, and starts that read.
func (a *Authorizer) join(caller access.Caller) (*lookup, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.next == nil:
		return nil, errs.ErrClosed
	case len(a.next.tokens) >= maxUnknownTokens:
		return nil, errs.Errorf(client.ErrOverloaded,
			"%d new tokens await their lookup", maxUnknownTokens)
	case a.cancel == nil:
		var ctx context.Context
		ctx, a.cancel = context.WithCancel(context.Background())
		a.polling.Go(func() { a.poll(ctx) })
	}
	if caller.HasToken {
		a.next.tokens[caller.Token] = false
	}
	select {
	case a.wake <- struct{}{}:
	default:
	}
	return a.next, nil
}

// poll reads the policy every PolicyInterval and on demand, until ctx is canceled.
func (a *Authorizer) poll(ctx context.Context) {
	tick := time.NewTicker(PolicyInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			a.refresh(ctx, false)
		case <-a.wake:
			a.refresh(ctx, true)
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(minLookupPause):
		case <-ctx.Done():
		}
	}
}

// refresh looks up the valid tokens and the new ones. If keepInvalid is set and there is room, it
// also keeps the invalid ones, so that they do not cause a read each time.
func (a *Authorizer) refresh(ctx context.Context, keepInvalid bool) {
	a.mu.Lock()
	now := a.next
	if now != nil {
		a.next = newLookup()
	}
	a.mu.Unlock()
	if now == nil {
		return
	}
	defer close(now.done)
	last, unknown := a.current.Load(), len(now.tokens)
	if last != nil {
		for token, valid := range last.tokens {
			if !valid {
				unknown++
			}
			if valid || keepInvalid && unknown <= maxUnknownTokens {
				now.tokens[token] = valid
			}
		}
	}
	var err error
	if now.result, err = a.read(ctx, now.tokens); err == nil || isRejection(err) ||
		last == nil || last.err != nil ||
		last.rights != nil && time.Since(last.readAt) > a.cfg.MaxPolicyAge {
		a.current.Store(now.result)
	}
}

// read looks up tokens, and records in the map which are valid. After an error, the policy has
// the error for all callers.
func (a *Authorizer) read(ctx context.Context, tokens map[access.TokenHash]bool) (*policy, error) {
	ctx, stop := a.cfg.Client.UntilOutage(ctx)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, a.cfg.Timeout)
	defer cancel()
	began := time.Now()
	rights, err := a.cfg.Client.Admin().LookupTokens(ctx, slices.Collect(maps.Keys(tokens)))
	if err == nil || isRejection(err) {
		a.answered.Store(true)
	}
	switch cause := a.cfg.ClassifyError(a.cfg.Client, err); {
	case isRejection(err):
		return &policy{err: a.explainRejection(err)}, err
	case errors.Is(cause, errs.ErrOutage):
		return &policy{err: ErrUnverified}, err
	case errors.Is(cause, errs.ErrSlow), errors.Is(cause, client.ErrNoRoom):
		return &policy{err: errs.Errorf(errs.ErrSlow, "cannot authorize callers: %v", cause)}, err
	case err != nil:
		return &policy{err: errs.Errorf(err, "cannot authorize callers: %v", err)}, err
	}
	for token := range tokens {
		_, known := rights.Of(access.Caller{Token: token, HasToken: true})
		tokens[token] = known && rights != nil
	}
	return &policy{rights: rights, tokens: tokens, readAt: began}, nil
}

// isRejection reports whether the service's own token, permissions or certificates are at fault.
func isRejection(err error) bool {
	return errors.Is(err, client.ErrNotAllowed) || errors.Is(err, certs.ErrUntrusted)
}

// explainRejection returns the error for all callers after the cluster has rejected a read.
func (a *Authorizer) explainRejection(err error) error {
	const prefix = "the agent's own credentials do not work: "
	switch {
	case errors.Is(err, certs.ErrUntrusted):
		return errs.Errorf(errs.ErrOwnCredentials, prefix+"%v", err)
	case !a.cfg.Client.HasCredentials():
		return errs.Errorf(errs.ErrOwnCredentials, prefix+"it has none; %s", errs.OwnCredentialsAdvice)
	}
	return errs.Errorf(errs.ErrOwnCredentials, prefix+"%v; %s", err, errs.OwnCredentialsAdvice)
}

// CheckReachable returns nil if a recent read has succeeded. WaitForPolicy must have succeeded.
func (a *Authorizer) CheckReachable() error {
	if silence := time.Since(a.current.Load().readAt); silence > 2*PolicyInterval+a.cfg.Timeout {
		if err := a.otherClusterError(); err != nil {
			return err
		}
		return errs.Errorf(client.ErrUnavailable, "the cluster has not responded for %s",
			timetext.Format(silence.Round(time.Second)))
	}
	return nil
}

// otherClusterError returns the cause of an outage if that is an endpoint of another cluster.
func (a *Authorizer) otherClusterError() error {
	ctx, stop := a.cfg.Client.UntilOutage(context.Background())
	defer stop()
	var attempt interface{ OtherCluster() bool }
	if cause := context.Cause(ctx); errors.As(cause, &attempt) && attempt.OtherCluster() {
		return cause
	}
	return nil
}

// Close stops the polling, and rejects all later callers but Self.
func (a *Authorizer) Close() {
	a.mu.Lock()
	next, cancel := a.next, a.cancel
	a.next = nil
	a.mu.Unlock()
	if cancel != nil {
		cancel()
		a.polling.Wait()
	}
	closed := &policy{err: errs.ErrClosed}
	a.current.Store(closed)
	if next != nil {
		next.result = closed
		close(next.done)
	}
}
