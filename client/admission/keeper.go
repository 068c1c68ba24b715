package admission

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/transport/reports/claims"
)

// This file creates configured budgets on demand, and keeps callers from declaring them.

// claimedBudgetWait is how long a declaration waits for another agent to create a budget.
const claimedBudgetWait = claims.Interval + time.Second

// reservedPrefixes start the names of the budgets that agents derive, and name their origin.
var reservedPrefixes = map[string]string{
	"envoy/": "--envoy-config", "throttlekit/": "the ThrottleKit policy file",
}

// Keeper maintains the budgets of a Configured in the cluster.
type Keeper interface {
	// Origin returns the file or directory that defines a budget, or "" if the source lacks it.
	Origin(name string) string
	// Create creates a budget of the source, with its parents and key settings. The budget was
	// missing a moment ago.
	Create(ctx context.Context, name string) error
}

// keeperOf returns the keeper of a configured budget, or nil.
func (s *Service) keeperOf(name string) Keeper {
	s.configured.mu.Lock()
	defer s.configured.mu.Unlock()
	for _, c := range s.configured.sources {
		if c.Keeper != nil && c.Keeper.Origin(name) != "" {
			return c.Keeper
		}
	}
	return nil
}

// createConfigured creates a budget of k.
func (s *Service) createConfigured(ctx context.Context, k Keeper, name string) error {
	err := callCluster(ctx, s.client, callTimeout,
		func(ctx context.Context) error { return k.Create(ctx, name) })
	if err == nil {
		return nil
	}
	return errCannotCreate(name, err)
}

// getForDeclaration reads a budget. If it is missing although some agent has it in its files, that
// agent gets to create it first.
func (s *Service) getForDeclaration(ctx context.Context, name string) (admin.BudgetStatus, error) {
	ops := s.client.Admin()
	st, err := ops.GetBudget(ctx, name, "")
	if !errors.Is(err, client.ErrUnknownBudget) {
		return st, err
	}
	if k := s.keeperOf(name); k != nil {
		if err := s.createConfigured(ctx, k, name); err != nil {
			return st, err
		}
		return ops.GetBudget(ctx, name, "")
	}
	if claimed, failure := s.isClaimed(ctx, name); !claimed {
		return st, cmp.Or(failure, err)
	}
	const attempts = 12
	for i := 0; i < attempts && errors.Is(err, client.ErrUnknownBudget); i++ {
		select {
		case <-time.After(claimedBudgetWait / attempts):
		case <-ctx.Done():
		}
		st, err = ops.GetBudget(ctx, name, "")
	}
	return st, err
}

// isClaimed reports whether a running agent has a budget in its files.
func (s *Service) isClaimed(ctx context.Context, name string) (bool, error) {
	status, err := s.client.Admin().ReportClaims(ctx, 0, nil, []uint64{claims.OfBudget(name)})
	return len(status.Held) > 0, err
}

// checkNotConfigured returns an error if a caller may not write a budget because agents' files
// define it. old is the cluster's budget, if there is one.
func (s *Service) checkNotConfigured(
	ctx context.Context, name string, old admin.BudgetStatus,
) error {
	origin := agentFileOf(old)
	if k := s.keeperOf(name); k != nil {
		origin = k.Origin(name)
	}
	if origin != "" {
		return errs.Errorf(client.ErrNotAllowed,
			"budget %q is defined in %s of an agent: change it there",
			name, origin)
	}
	for prefix, origin := range reservedPrefixes {
		if strings.HasPrefix(name, prefix) {
			return errs.Errorf(client.ErrNotAllowed,
				"budget.name: is %q, but names that start with %q are defined in %s", name, prefix, origin)
		}
	}
	claimed, err := s.isClaimed(ctx, name)
	if claimed {
		return errs.Errorf(client.ErrNotAllowed,
			"budget %q is defined in the files of another agent: change it there", name)
	}
	return err
}
