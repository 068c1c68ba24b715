package admission

import (
	"context"
	"errors"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/authz"
)

// RefundResult is the result of Refund.
type RefundResult struct {
	// Refunded is false if the account had no request to subtract.
	Refunded bool
	// DenialsID is the Denials.ID of the account.
	DenialsID string
}

// Refund subtracts one request from an account without a reservation. It takes a denial that the
// counter has or, unless deniedOnly is set, credits each of the budget's own limits that has usage,
// except concurrency limits. A credit needs the permissions of Reset, and is audited.
func (s *Service) Refund(
	ctx context.Context, r Request, counter *DenialCounter, deniedOnly bool,
) (result RefundResult, d Decision) {
	account := counter.accountHash(r)
	r.readOnly, r.exactLabels = true, true // a refund starts no window
	d = s.run(ctx, OpPeek, r, func(ctx context.Context, r Request) Decision {
		_, _, err := s.checkAccount(ctx, r)
		if err == nil {
			denials := counter.decrement(account)
			result = RefundResult{Refunded: denials.Count > 0, DenialsID: denials.ID}
		}
		if err == nil && !result.Refunded && !deniedOnly {
			result.Refunded, err = s.creditOne(ctx, r)
		}
		if err != nil {
			return rejection(err)
		}
		return Decision{Outcome: Allowed}
	})
	return result, d
}

// creditOne credits each limit that has usage. It names each, because a credit that selects several
// reaches only the longest.
func (s *Service) creditOne(ctx context.Context, r Request) (credited bool, err error) {
	grants, err := s.authorizer.Authenticate(ctx, r.Caller)
	if err != nil {
		return false, err
	}
	if labels, _ := validateAccount(r.Budget, r.Labels); !grants.MayCredit(r.Budget, labels) {
		return false, authz.Forbidden(grants, "credit this account of budget %.128q", r.Budget)
	}
	u, err := s.readUsage(ctx, r)
	if err != nil {
		return false, err
	}
	var limits []budget.Limit // the budget's own come first
	for i, q := range u.quotas {
		if q.Budget == r.Budget {
			limits = append(limits, u.accounts[i].Limit)
		}
	}
	for i, l := range limits {
		if q := u.quotas[i]; q.Remaining == q.Limit || l.Concurrent() {
			continue
		}
		took, err := s.refundLimit(ctx, r, l.ExactSelector(limits), l.Independent())
		if err != nil {
			return credited, err
		}
		credited = credited || took
	}
	return credited, nil
}

// refundLimit credits 1 to a limit. needsCap says that the limit accepts any credit, so concurrent
// refunds would raise its amount. It returns false if the cluster is too old for the request.
func (s *Service) refundLimit(
	ctx context.Context, r Request, limit budget.Selector, needsCap bool,
) (bool, error) {
	target := admin.CreditTarget{Labels: r.Labels, Metric: limit.Metric, Per: limit.Per,
		Kind: limit.Kind, Zone: limit.Zone, Refund: needsCap}
	err := callCluster(ctx, s.client, callTimeout, func(ctx context.Context) error {
		_, err := s.client.Admin().Exact().CreditAccount(s.onBehalfOf(ctx, r.Caller), r.Budget, target, 1)
		return err
	})
	// A node of 0.5.0 rejects the fields of version 10 as invalid.
	if (target.Refund || target.Zone != "") &&
		(errors.Is(err, admin.ErrUnsupported) || errors.Is(err, admin.ErrInvalid)) {
		return false, nil
	}
	return err == nil, err
}
