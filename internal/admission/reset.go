package admission

import (
	"context"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/admission/authz"
	"github.com/leased-io/leased/internal/admission/errs"
)

// Reset cancels the usage and debt of a request's account, as admin.Client.ResetAccount does.
// Request.ID makes it idempotent. Both the caller and the service's client need the permission to
// credit the account. The service's next decision sees the reset.
func (s *Service) Reset(ctx context.Context, r Request) Decision {
	r.exactLabels = true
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
		return rejection(authz.Forbidden(grants, "reset this account of budget %.128q", r.Budget))
	case s.client == nil:
		return rejection(errs.ErrNoClient)
	}
	ctx = s.onBehalfOf(ctx, r.Caller)
	err = callCluster(ctx, s.client, callTimeout, func(ctx context.Context) error {
		// The cluster checks that these are exactly the labels of the key.
		_, err := s.client.Admin().ResetAccount(ctx, r.Budget,
			admin.CreditTarget{Labels: r.Labels, ID: r.ID})
		if err == nil {
			err = s.resetCarried(ctx, r)
		}
		return err
	})
	if err != nil {
		return rejection(err)
	}
	return Decision{Outcome: Allowed}
}
