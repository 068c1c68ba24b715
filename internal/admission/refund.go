package admission

import (
	"context"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/admission/authz"
)

// RefundResult is the result of Refund.
type RefundResult struct {
	// Refunded is false if the account had no request to subtract.
	Refunded bool
	// DenialsID is the Denials.ID of the account.
	DenialsID string
}

// Refund subtracts one request from an account without a reservation. It takes a denial that the
// counter has or, unless deniedOnly is set, credits each of the budget's own limits that has usage.
// A credit needs the permissions of Reset, and is audited.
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

// creditOne credits the limits that have usage. It reads them first, because a fixed window would
// take a credit beyond its amount.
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
	for i, q := range u.quotas {
		if q.Budget != r.Budget || q.Remaining == q.Limit || u.accounts[i].Limit.Concurrent() {
			continue
		}
		target := admin.CreditTarget{Labels: r.Labels, Metric: q.Metric, Per: q.Per, Kind: q.Kind}
		err = callCluster(ctx, s.client, callTimeout, func(ctx context.Context) error {
			_, err := s.client.Admin().CreditAccount(ctx, r.Budget, target, 1)
			return err
		})
		if err != nil {
			return credited, err
		}
		credited = true
	}
	return credited, nil
}
