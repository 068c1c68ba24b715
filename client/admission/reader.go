package admission

import (
	"context"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admission/authz"
)

const readAction = "read this account of budget %.128q"

// authorizeReader checks that a request's caller may read some account of its budget.
func (s *Service) authorizeReader(ctx context.Context, r Request) (access.Grants, error) {
	grants, err := s.authorizer.Authenticate(ctx, r.Caller)
	if err == nil && !grants.MaySee(r.Budget) {
		err = authz.Forbidden(grants, readAction, r.Budget)
	}
	return grants, err
}

// readAsReader is readUsage for a caller that needs only the permission to read the account.
// Whether a scope covers the account depends on the key template, so the last check follows the
// read.
func (s *Service) readAsReader(ctx context.Context, r Request) (usage, error) {
	if err := r.validate(); err != nil {
		return usage{}, err
	}
	grants, err := s.authorizeReader(ctx, r)
	if err != nil {
		return usage{}, err
	}
	labels, err := validateAccount(r.Budget, r.Labels)
	if err != nil {
		return usage{}, err
	}
	u, b, err := s.readAccount(ctx, r, labels)
	if outcome, _ := Classify(err); outcome == Unavailable || outcome == Overloaded {
		return usage{}, err // the key template is unknown
	}
	if err == nil {
		labels = u.labels
	}
	allowed := grants.MayRead(r.Budget, labels)
	if b.Keyed && !grants.MayLease(r.Budget, labels) {
		// Only the key counts: the caller could add a sharing label to the key of another tenant.
		key, _ := b.KeyTemplate().Key(labels) // the cluster has built it too
		allowed = grants.MayReadKey(r.Budget, b.KeyTemplate(), key)
	}
	if !allowed {
		return usage{}, authz.Forbidden(grants, readAction, r.Budget)
	}
	return u, err
}
