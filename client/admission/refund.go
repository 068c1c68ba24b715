package admission

import (
	"context"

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
// except fixed windows without FirstHit. A credit needs the permissions of Reset, and is audited.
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

// creditOne credits the limits that have usage, if the cluster caps the credit at that usage.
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
		if q.Budget != r.Budget || q.Remaining == q.Limit || !u.capsCredit(i) {
			continue
		}
		target := admin.CreditTarget{Labels: r.Labels, Metric: q.Metric, Per: q.Per, Kind: q.Kind}
		err = callCluster(ctx, s.client, callTimeout, func(ctx context.Context) error {
			_, err := s.client.Admin().Exact().CreditAccount(
				s.onBehalfOf(ctx, r.Caller), r.Budget, target, 1)
			return err
		})
		if err != nil {
			return credited, err
		}
		credited = true
	}
	return credited, nil
}

// capsCredit reports whether a credit for limit i is capped at the key's usage. A fixed window
// without FirstHit accepts any credit, so concurrent refunds would raise its amount. A CreditTarget
// has no zone, so it also selects the aligned windows of the same period.
func (u usage) capsCredit(i int) bool {
	own := u.quotas[i]
	for j, q := range u.quotas {
		selected := q.Budget == own.Budget && q.Metric == own.Metric && q.Kind == own.Kind &&
			q.Per == own.Per
		if limit := u.accounts[j].Limit; selected && (limit.Independent() || limit.Concurrent()) {
			return false
		}
	}
	return true
}
