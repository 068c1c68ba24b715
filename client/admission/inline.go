package admission

import (
	"context"
	"errors"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/client/admission/firsthit"
	"github.com/leased-io/leased/client/admission/inline"
	"github.com/leased-io/leased/internal/errtext"
)

// This file turns a request with an inline limit into one for a budget and an amount.

const (
	// InlineMetric is the metric of an inline limit.
	InlineMetric = inline.Metric
	// defaultInlineKey is the key of a request that has an inline limit and no labels.
	defaultInlineKey = "default"
	// minCarriedPause and maxCarriedPause bound the pauses of a request that waits for a carried count
	// to expire.
	minCarriedPause, maxCarriedPause = 10 * time.Millisecond, time.Second
)

// requestAmount is the amount of a request in a shared inline budget. It is zero for all others.
type requestAmount struct {
	asked budget.Credits
	// carried is the key's count from before the upgrade to shared budgets.
	carried inline.Carried
}

// effective returns what the request's count in the shared budget may reach. It may be negative.
func (a requestAmount) effective() budget.Credits { return a.asked - a.carried.Used }

// resolveInline returns a request with an inline limit as one for that limit's budget.
func (s *Service) resolveInline(ctx context.Context, r Request) (Request, error) {
	c, l := s.budgets, *r.Limit
	switch {
	case c.maxInline == 0:
		return r, errs.Errorf(client.ErrNotAllowed, "limit: inline limits are disabled")
	case r.FirstHit:
		return r, errFirstHitOperation
	case r.Budget == "":
		return r, invalidf("budget: is empty, must name the inline limit")
	case l.Amount < 0 || int64(max(l.Amount, l.Burst)) > c.maxAmount && !r.isMarker:
		return r, invalidf("limit: amount is %d and burst is %d, both must be in 0..%d",
			l.Amount, l.Burst, c.maxAmount)
	case s.client == nil:
		return r, errs.ErrNoClient
	}
	if len(r.Labels) == 0 {
		r.Labels = map[string]string{KeyLabel: defaultInlineKey}
	}
	r = r.startWait()
	b, shared := inline.Shared(r.Budget, l)
	if shared {
		var err error
		if shared, err = s.awaitShares(ctx, r); err != nil {
			return r, errs.Errorf(client.ErrUnavailable, "the cluster version is not known yet: %v", err)
		}
	}
	if !shared {
		return s.useInline(ctx, r, inline.PerAmount(r.Budget, l))
	}
	resolved, err := s.useInline(ctx, r, b)
	if resolved.amount.asked = l.Amount; err == nil {
		resolved, err = s.awaitCarried(ctx, resolved)
	}
	if resolved.amount.carried.Governed {
		return s.useInline(ctx, r, inline.PerAmount(r.Budget, l))
	}
	return resolved, err
}

// awaitShares is Directory.Shares. A waiting request outlasts an outage that hides the result.
func (s *Service) awaitShares(ctx context.Context, r Request) (bool, error) {
	r.EndOnOutage = r.EndOnOutage || s.limiters.failOpen
	for {
		shares, err := s.inline.Shares(ctx)
		if err != nil || s.inline.IsKnown() || !s.pause(ctx, r) {
			return shares, err
		}
	}
}

// useInline returns a request for an inline budget. The operation checks the caller's permission
// for the account, as for any other budget.
func (s *Service) useInline(ctx context.Context, r Request, b budget.Budget) (Request, error) {
	if err := b.Validate(); err != nil {
		return r, invalidf("limit: %s", errtext.Reword(err.Error()))
	}
	r.Budget, r.Declared = b.Name, &b
	return r, s.retry(ctx, r, func() error {
		if !r.isMarker && firsthit.IsStartLimit(b.Name) { // a new marker would reset another limit
			return s.authorizer.AuthorizeChange(ctx, r.Caller, b.Name)
		}
		_, err := s.authorizeReader(ctx, r)
		return err
	})
}

// awaitCarried sets the carried count of a request. While that alone denies the request, it waits
// as long as the request may.
func (s *Service) awaitCarried(ctx context.Context, r Request) (Request, error) {
	key := r.Labels[KeyLabel]
	if len(s.inline.Replaced(r.Budget, r.amount.asked)) == 0 ||
		budget.ValidateKey(true, key) != nil || r.validate() != nil {
		return r, nil
	}
	for {
		var err error
		r.amount.carried, err = s.inline.Carried(ctx, r.Budget, r.amount.asked, key)
		if ctx.Err() == nil {
			err = explainNoDecision(s.client, err)
		}
		if err != nil && errs.IsTransient(err) && s.pause(ctx, r) {
			continue
		}
		if s.limiters.failOpen && errors.Is(err, client.ErrUnavailable) {
			return r, nil
		}
		if err != nil || r.waitLeft() <= 0 || r.amount.carried.Governed ||
			!errors.Is(r.carriedDenial(), client.ErrDenied) {
			return r, err
		}
		pause := min(max(r.amount.carried.Reset, minCarriedPause), maxCarriedPause, r.waitLeft())
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return r, errors.Join(r.carriedDenial(), ctx.Err())
		}
	}
}

// carriedDenial returns the error for a request that its carried count leaves no room for, or nil.
func (r Request) carriedDenial() error {
	a := r.amount
	if a.carried.Used == 0 {
		return nil
	}
	n, unnamed := r.count()
	if !unnamed {
		n = r.Cost[InlineMetric]
	}
	switch l, cost := r.Declared.Limits[0], budget.Credits(n); {
	case cost > a.asked:
		return &client.TooLargeError{Budget: r.Budget, LimitOf: r.Budget, Metric: l.Metric,
			Kind: l.Kind, Per: l.Per, Zone: l.Zone, Amount: a.asked, Cost: cost}
	case cost > max(0, a.effective()):
		return &client.DeniedError{Budget: r.Budget, LimitOf: r.Budget, Metric: l.Metric,
			Kind: l.Kind, Per: l.Per, Zone: l.Zone, Left: max(0, a.effective()),
			RetryAfter: max(a.carried.Reset, time.Millisecond)}
	}
	return nil
}

// lowered returns the amount that the cluster is told, or 0 if the request has none. If the carried
// count has used all, carriedDenial lets only a cost of 0 through.
func (a requestAmount) lowered() int64 {
	if a.asked == 0 {
		return 0
	}
	return int64(max(1, a.effective()))
}

// restate returns a decision in terms of the amount that the caller has asked for.
func (r Request) restate(d Decision) Decision {
	a := r.amount
	if a.carried.Used == 0 {
		return d
	}
	if denied, ok := errors.AsType[*client.DeniedError](d.Err); ok && !d.Known() {
		l := r.Declared.Limits[0]
		d.Quota = client.Quota{Limit: a.asked, Remaining: denied.Left, Reset: denied.RetryAfter,
			Budget: r.Budget, Metric: l.Metric, Kind: l.Kind, Per: l.Per, Zone: l.Zone}
	} else if d.Limit == budget.Credits(a.lowered()) {
		d.Limit, d.Remaining = a.asked, min(d.Remaining, max(0, a.effective()))
	}
	return d
}

// lower applies a request's amount to the accounts of its own budget.
func (a requestAmount) lower(accounts []admin.LimitUsage) {
	for i := range accounts {
		u := &accounts[i]
		if a.asked == 0 || u.Limit.Lasts() {
			continue
		}
		u.Left = max(0, u.Left-max(0, u.Limit.Amount-a.effective()))
		u.Limit.Amount = min(u.Limit.Amount, a.asked)
		if u.Used += a.carried.Used; !u.Limit.Blocked {
			u.OpensIn = max(u.OpensIn, a.carried.Reset)
		}
	}
}

// resetCarried resets a request's accounts in the budgets that its shared budget replaces.
func (s *Service) resetCarried(ctx context.Context, r Request) error {
	if r.amount.carried.Used == 0 {
		return nil
	}
	for _, name := range s.inline.Replaced(r.Budget, r.amount.asked) {
		target := admin.CreditTarget{Labels: r.Labels}
		if r.ID != "" {
			target.ID = HashKey(name + "\x00" + r.ID)
		}
		_, err := s.client.Admin().Exact().ResetAccount(ctx, name, target)
		if err != nil && !errors.Is(err, client.ErrUnknownBudget) {
			return err
		}
		s.inline.Forget(name, r.Labels[KeyLabel])
	}
	return nil
}
