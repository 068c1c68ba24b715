package admission

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/singleflight"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/client/admission/overload"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/inline"
)

// This file creates the budgets that front ends derive from their configuration or from requests.

const (
	// recountAfter is how long the number of budgets in the cluster is cached.
	recountAfter = time.Second
	// warnEvery is how often at most the maximum of inline limits is logged.
	warnEvery = time.Minute

	// createAttempts bounds how often one request creates a budget that others delete.
	createAttempts = 3
	// maxConcurrentPuts bounds the deletions that are in flight.
	maxConcurrentPuts = 32
)

// createAndRetry creates a request's configured or declared budget, and calls h again. It returns d
// if the budget is neither.
func (s *Service) createAndRetry(ctx context.Context, r Request, h handler, d Decision) Decision {
	r = r.startWait()
	for attempt := range createAttempts {
		var err error
		switch k := s.keeperOf(r.Budget); {
		case k != nil:
			err = s.retry(ctx, r, func() error { return s.createConfigured(ctx, k, r.Budget) })
		case r.Limit != nil && !s.mayCreateInline(ctx, r):
			return d
		case r.Declared != nil:
			err = s.retry(ctx, r, func() error {
				return s.budgets.create(s.onBehalfOf(ctx, r.Caller), *r.Declared)
			})
		default:
			return d
		}
		if err != nil {
			return rejection(err)
		}
		if attempt > 0 { // another process has created it, and the limiter may not know yet
			s.limiters.changes.Report(ctx, rpc.Change{Budget: r.Budget})
		}
		if d = h(ctx, r); d.Outcome != UnknownBudget {
			return d
		}
	}
	return rejection(errs.Errorf(client.ErrOverloaded, "budget %q is being created", r.Budget))
}

// mayCreateInline reports whether a caller may create the budget of its inline limit. Deciding
// includes that, because the name determines the definition.
func (s *Service) mayCreateInline(ctx context.Context, r Request) bool {
	grants, err := s.authorizer.Authenticate(ctx, r.Caller)
	return err == nil &&
		(grants.MayChange(r.Budget, "") || grants.MayLease(r.Budget, budget.LabelsOf(r.Labels)))
}

// budgetCreator creates budgets on demand, and bounds those of inline limits.
type budgetCreator struct {
	client    *client.Client
	maxInline int
	maxAmount int64
	creating  singleflight.Group
	log       *slog.Logger

	// counting is held, by sending to it, while the fields below are used. Size 1.
	counting  chan struct{}
	inline    map[string]bool // the names of the cluster's inline limits
	countedAt time.Time
	warnedAt  time.Time
}

func newBudgetCreator(c Config) *budgetCreator {
	return &budgetCreator{client: c.Client, maxInline: c.MaxInlineLimits,
		maxAmount: c.MaxInlineAmount, log: cmp.Or(c.Logger, slog.New(slog.DiscardHandler)),
		counting: make(chan struct{}, 1)}
}

// create creates a budget unless it exists. Concurrent calls for one budget share a request.
func (c *budgetCreator) create(ctx context.Context, b budget.Budget) error {
	if overload.IsNonBlocking(ctx) { // it must neither wait for a shared request, nor fail one
		return overload.Err
	}
	_, err, _ := c.creating.Do(b.Name, func() (any, error) {
		put := func(ctx context.Context) (err error) {
			if inline.Is(b) {
				err = c.claimInline(ctx, b.Name)
			}
			if err == nil {
				_, err = c.client.Admin().PutBudget(ctx, b, admin.IfAbsent())
			}
			return err
		}
		return nil, callCluster(context.WithoutCancel(ctx), c.client, callTimeout, put)
	})
	switch {
	case errors.Is(err, client.ErrConflict):
		return nil
	case errors.Is(err, client.ErrNotAllowed):
		return errCannotCreate(b.Name, err)
	}
	return err
}

// errCannotCreate keeps the outcome of its cause: only an outage may be Unavailable.
func errCannotCreate(name string, cause error) error {
	return fmt.Errorf("leased: the agent cannot create budget %q: %w", name, cause)
}

// claimInline counts a new inline limit, and fails if there are too many.
func (c *budgetCreator) claimInline(ctx context.Context, name string) error {
	select {
	case c.counting <- struct{}{}:
		defer func() { <-c.counting }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if time.Since(c.countedAt) >= recountAfter {
		if err := c.recount(ctx); err != nil {
			return err
		}
	}
	if !c.inline[name] && len(c.inline) >= c.maxInline {
		if time.Since(c.warnedAt) >= warnEvery {
			c.warnedAt = time.Now()
			c.log.Warn("rejecting requests with a new inline limit: raise --max-inline-limits",
				"budget", name, "max", c.maxInline)
		}
		return errs.Errorf(client.ErrOverloaded,
			"limit: the maximum of %d different inline limits is in "+
				"use; each amount and burst of a token bucket counts as one", c.maxInline)
	}
	c.inline[name] = true
	return nil
}

// recount lists the cluster's inline limits. If they are at the maximum, it deletes the idle ones,
// except those that an operator has edited: any caller could otherwise undo the edit.
// A limit that is deleted just as it is used loses no count: creating it revives the accounts.
func (c *budgetCreator) recount(ctx context.Context) error {
	all, err := c.client.Admin().Budgets(ctx)
	if err != nil {
		return err
	}
	c.inline, c.countedAt = map[string]bool{}, time.Now()
	var idle []admin.BudgetStatus
	for _, b := range all {
		if inline.Is(b.Budget) {
			if isShadowInline(b.Budget.Name) {
				b.Budget.Mode = budget.ModeLeased // no operator has set it
			}
			if c.inline[b.Budget.Name] = true; b.Idle && inline.IsUnedited(b.Budget) {
				idle = append(idle, b)
			}
		}
	}
	if len(c.inline) < c.maxInline {
		return nil
	}
	deleted := make([]bool, len(idle))
	var deletes errgroup.Group
	deletes.SetLimit(maxConcurrentPuts)
	for i, b := range idle {
		deletes.Go(func() error {
			err := c.client.Admin().DeleteBudget(ctx, b.Budget.Name, admin.IfRevision(b.Revision))
			deleted[i] = err == nil || errors.Is(err, client.ErrUnknownBudget)
			return nil // a budget that stays still counts
		})
	}
	err = deletes.Wait()
	for i, b := range idle {
		if deleted[i] {
			delete(c.inline, b.Budget.Name)
		}
	}
	return err
}

// Override sets the amount of a budget's only limit for all keys, for a time.
func (s *Service) Override(
	ctx context.Context, b budget.Budget, amount int64, duration time.Duration,
) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	_, err := s.client.Admin().SetLimit(ctx, b.Name, admin.LimitSetting{Metric: b.Limits[0].Metric,
		Amount: budget.Credits(amount), For: duration})
	return err
}
