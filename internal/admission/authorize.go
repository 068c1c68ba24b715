package admission

import (
	"context"
	"errors"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/core/access"
	"github.com/leased-io/leased/core/budget"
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

// authorizer checks callers against the cluster's access control policy.
type authorizer struct {
	*policyCache
	requireToken bool
}

func newAuthorizer(c Config) *authorizer {
	return &authorizer{newPolicyCache(c), c.RequireToken}
}

// authenticate returns a caller's permissions.
func (a *authorizer) authenticate(ctx context.Context, c Caller) (access.Grants, error) {
	var rights *access.Rights // nil rights allow everything
	if !c.self {
		var err error
		if rights, err = a.rights(ctx, c.Caller); err != nil && !a.admitsUnverified(err) {
			return access.Grants{}, err
		}
		c.TokenOnly = a.requireToken
	}
	grants, known := rights.Of(c.Caller)
	if !known {
		return grants, ErrUnauthenticated
	}
	return grants, nil
}

// admitsUnverified reports whether a service that has started during an outage acts as if access
// control were disabled. It does if nothing suggests otherwise. Its client then has no credentials,
// so a caller can do no more through it than an anonymous client could do by itself.
func (a *authorizer) admitsUnverified(err error) bool {
	return a.isColdStart(err) && !a.client.HasCredentials()
}

// isColdStart reports whether a caller is unverified only because the cluster has never responded,
// and is not known to need a token.
func (a *authorizer) isColdStart(err error) bool {
	return errors.Is(err, errUnverified) && !a.answered.Load() && !a.requireToken
}

// authorize checks that a caller may lease from an account. It returns the caller's name, which is
// empty if the caller is not authenticated.
func (a *authorizer) authorize(
	ctx context.Context, c Caller, name string, labels map[string]string,
) (string, error) {
	grants, err := a.authenticate(ctx, c)
	switch {
	case err != nil:
		return "", err
	case grants.Operates() || grants.MayLease(name, budget.LabelsOf(labels)):
		return grants.Name, nil
	}
	return "", forbidden(grants, "lease from budget %.128q with these labels", name)
}

// authorizeChange checks that a caller may create or edit a budget.
func (a *authorizer) authorizeChange(ctx context.Context, c Caller, name string) error {
	grants, err := a.authenticate(ctx, c)
	if err != nil || grants.Operates() || grants.MayChange(name, "") {
		return err
	}
	return forbidden(grants, "change budget %.128q", name)
}

// AuthorizeRead checks that a caller may see how all keys use a budget. If not, Classify gives the
// outcome of the error.
func (s *Service) AuthorizeRead(ctx context.Context, c Caller, name string) error {
	grants, err := s.authorizer.authenticate(ctx, c)
	if err != nil || grants.Operates() || grants.MayRead(name, nil) {
		return err
	}
	return forbidden(grants, "read budget %.128q", name)
}

// IsOpen reports whether a caller without a token may do everything. It fails until the cluster has
// responded.
func (s *Service) IsOpen(ctx context.Context) (bool, error) {
	if _, err := s.authorizer.rights(ctx, access.Caller{}); err != nil {
		return false, err
	}
	grants, err := s.authorizer.authenticate(ctx, Caller{})
	if errors.Is(err, ErrUnauthenticated) {
		return false, nil
	}
	return grants.Operates(), err
}

// forbidden returns the error for an action on a budget. The action has one verb for the name.
func forbidden(grants access.Grants, action, name string) error {
	if grants.Name == "" {
		return ErrUnauthenticated
	}
	return errorf(client.ErrNotAllowed, "client %q lacks the permission to "+action, grants.Name, name)
}
