package admission

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/core/access"
	"github.com/leased-io/leased/core/budget"
)

const (
	// PolicyInterval is the pause between two reads of the access control policy. A change takes
	// effect within this time plus the duration of two reads.
	PolicyInterval = 2 * time.Second
	// policyTimeout bounds one read, and so the wait of the first callers in an outage.
	policyTimeout = 2 * time.Second
)

// Caller identifies the sender of a request. The zero Caller is anonymous.
type Caller struct {
	// Caller has the credentials that the front end has verified or received.
	access.Caller
	self bool
}

// Self returns the caller for the service's own process. Its permissions are those of the limiter's
// client, and the cluster enforces them.
func Self() Caller { return Caller{self: true} }

// TokenCaller returns the caller that presents a token, or the anonymous caller if it is empty.
func TokenCaller(token string) Caller {
	if token == "" {
		return Caller{}
	}
	return Caller{Caller: access.Caller{Token: access.HashToken(token), HasToken: true}}
}

// policy is a copy of the access control policy, or the reason why there is none.
type policy struct {
	rights *access.Rights // nil while access control is disabled
	readAt time.Time
	err    error
}

// authorizer checks callers against a copy of the policy. It starts polling for the policy when the
// first caller other than Self arrives.
type authorizer struct {
	client *client.Client
	maxAge time.Duration

	start   sync.Once
	cancel  context.CancelFunc // set by start, if it starts the polling
	polling sync.WaitGroup
	ready   chan struct{} // closed once current is set
	current atomic.Pointer[policy]
}

func newAuthorizer(c Config) *authorizer {
	return &authorizer{client: c.Client, maxAge: c.MaxPolicyAge, ready: make(chan struct{})}
}

// authorize checks that a caller may lease from an account. It returns the caller's name, which is
// empty if the caller is not authenticated.
func (a *authorizer) authorize(
	ctx context.Context, c Caller, name string, labels map[string]string,
) (string, error) {
	if c.self {
		return "", nil
	}
	rights, err := a.rights(ctx)
	if err != nil {
		return "", err
	}
	grants, known := rights.Of(c.Caller)
	switch {
	case !known:
		return "", ErrUnauthenticated
	case grants.Operates() || grants.MayLease(name, budget.LabelsOf(labels)):
		return grants.Name, nil
	case grants.Name == "":
		return "", ErrUnauthenticated
	}
	return "", errorf(client.ErrNotAllowed,
		"client %q has no permission to lease from budget %.128q with these labels", grants.Name, name)
}

// rights returns the current policy. It blocks only until the first read has ended.
func (a *authorizer) rights(ctx context.Context) (*access.Rights, error) {
	if p := a.current.Load(); p != nil {
		return p.rights, p.err
	}
	if a.client == nil {
		return nil, errNoClient
	}
	a.start.Do(func() {
		var polling context.Context
		polling, a.cancel = context.WithCancel(context.Background())
		a.polling.Go(func() { a.poll(polling) })
	})
	select {
	case <-a.ready:
		p := a.current.Load()
		return p.rights, p.err
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: read access control policy: %w", client.ErrUnavailable, ctx.Err())
	}
}

// poll refreshes the policy until ctx is canceled.
func (a *authorizer) poll(ctx context.Context) {
	a.refresh(ctx)
	close(a.ready)
	for {
		select {
		case <-time.After(PolicyInterval):
			a.refresh(ctx)
		case <-ctx.Done():
			return
		}
	}
}

func (a *authorizer) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, policyTimeout)
	defer cancel()
	began := time.Now()
	read, err := a.client.Admin().GetAccess(ctx)
	last := a.current.Load()
	switch {
	case err == nil:
		a.current.Store(&policy{rights: access.NewRights(read.Clients), readAt: began})
	case errors.Is(err, client.ErrNotAllowed):
		// The policy has changed in an unknown way. The callers are not at fault, so the outcome is
		// not Forbidden.
		a.current.Store(&policy{err: errorf(client.ErrUnavailable, "cannot authorize callers: the "+
			"service's own client needs the operate permission to read the access control policy")})
	case last == nil || last.err != nil || time.Since(last.readAt) > a.maxAge:
		a.current.Store(&policy{err: errorf(client.ErrUnavailable,
			"cannot authorize callers: %v", err)})
	}
}

// close stops the polling, and rejects all later callers.
func (a *authorizer) close() {
	closed := &policy{err: errClosed}
	a.start.Do(func() {
		a.current.Store(closed)
		close(a.ready)
	})
	if a.cancel != nil {
		a.cancel()
		a.polling.Wait()
		a.current.Store(closed)
	}
}
