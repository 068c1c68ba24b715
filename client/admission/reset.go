package admission

import (
	"context"
	"errors"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/authz"
)

const resetAction = "reset this account of budget %.128q"

// Reset cancels the usage and debt of a request's account, as admin.Client.ResetAccount does.
// Request.ID makes it idempotent. Both the caller and the service's client need the permission to
// credit the account. The service's next decision sees the reset.
func (s *Service) Reset(ctx context.Context, r Request) Decision {
	r.exactLabels, r.byName = true, r.namesCaller()
	return s.run(ctx, OpReset, r, s.reset)
}

func (s *Service) reset(ctx context.Context, r Request) Decision {
	labels, invalid := validateAccount(r.Budget, r.Labels)
	grants, err := s.authorizer.Authenticate(ctx, r.Caller)
	switch {
	case err != nil:
		return rejection(err)
	case invalid != nil:
		return rejection(invalid)
	case !grants.MayCredit(r.Budget, labels):
		return rejection(authz.Forbidden(grants, resetAction, r.Budget))
	}
	accounts, err := s.accountsOf(ctx, r)
	if err != nil {
		return rejection(err)
	}
	for _, a := range accounts { // the service's client may have wider permissions than its caller
		if !grants.MayCredit(r.Budget, budget.LabelsOf(a.Labels)) {
			return rejection(authz.Forbidden(grants, resetAction, r.Budget))
		}
	}
	ctx = s.onBehalfOf(ctx, r.Caller)
	err = callCluster(ctx, s.client, callTimeout, func(ctx context.Context) (err error) {
		for i := 0; i < len(accounts) && err == nil; i++ {
			if accounts[i].Unused { // the log must not get the name, which may be a secret
				continue
			}
			// The cluster checks that these are exactly the labels of the key.
			_, err = s.client.Admin().Exact().ResetAccount(ctx, r.Budget,
				admin.CreditTarget{Labels: accounts[i].Labels, ID: r.ID})
		}
		return err
	})
	if err != nil {
		return rejection(err)
	}
	return Decision{Outcome: Allowed}
}

// accountsOf returns the accounts of the caller that a request names. An inline limit, a budget
// without keys and an older leader use the request's own labels.
func (s *Service) accountsOf(ctx context.Context, r Request) (found []admin.AccountID, err error) {
	if r.byName {
		err = callCluster(ctx, s.client, callTimeout, func(ctx context.Context) (err error) {
			found, err = s.client.Admin().FindAccounts(ctx, r.Budget, "", r.Labels)
			return err
		})
	}
	if err == nil && len(found) == 0 || errors.Is(err, admin.ErrUnsupported) {
		return []admin.AccountID{{Labels: r.Labels}}, nil
	}
	return found, err
}
