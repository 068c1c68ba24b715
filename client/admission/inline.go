package admission

import (
	"context"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/internal/accountkey"
	"github.com/leased-io/leased/internal/errtext"
	"github.com/leased-io/leased/internal/inline"
)

// This file turns a request with an inline limit into one for a budget and an amount.

const (
	// InlineMetric is the metric of an inline limit.
	InlineMetric = inline.Metric
	// defaultInlineKey is the key of a request that has an inline limit and no labels.
	defaultInlineKey = "default"
)

// resolveInline returns a request with an inline limit as one for that limit's budget. The
// operation checks the caller's permission for the account, as for any other budget.
func (s *Service) resolveInline(ctx context.Context, r Request) (Request, error) {
	c, l := s.budgets, *r.Limit
	switch {
	case c.maxInline == 0:
		return r, errs.Errorf(client.ErrNotAllowed, "limit: inline limits are disabled")
	case r.FirstHit:
		return r, errFirstHitOperation
	case r.Budget == "":
		return r, invalidf("budget: is empty, must name the inline limit")
	case l.Amount < 0 || int64(max(l.Amount, l.Burst)) > c.maxAmount:
		return r, invalidf("limit: amount is %d and burst is %d, both must be in 0..%d",
			l.Amount, l.Burst, c.maxAmount)
	}
	if len(r.Labels) == 0 {
		r.Labels = map[string]string{KeyLabel: defaultInlineKey}
	}
	r = r.startWait()
	b, shared := inline.Shared(r.Budget, l)
	if shared {
		r.amount = l.Amount
	} else {
		b = inline.PerAmount(r.Budget, l)
	}
	if isShadowInline(b.Name) {
		b.Mode = budget.ModeShadow
	}
	if err := b.Validate(); err != nil {
		return r, invalidf("limit: %s", errtext.Reword(err.Error()))
	}
	// The cluster converts such a budget into the counts of another limit.
	if replacement, _ := inline.ReplacementOf(b); replacement.Counts != "" {
		return r, invalidf("budget: %q is reserved; choose another name", r.Budget)
	}
	r.Budget, r.Declared = b.Name, &b
	return r, s.retry(ctx, r, func() error {
		_, err := s.authorizeReader(ctx, r)
		return err
	})
}

// isShadowInline reports whether the budget of an inline limit belongs to an Envoy front end with
// SHADOW_MODE, and is therefore created in shadow mode.
func isShadowInline(name string) bool {
	return strings.HasPrefix(name, accountkey.EnvoyPrefix) &&
		strings.Contains(name, accountkey.ShadowSuffix+"/")
}

// applyAmount lowers the accounts of a request's own budget to its amount.
func (r Request) applyAmount(accounts []admin.LimitUsage) {
	for i := range accounts {
		u := &accounts[i]
		if r.amount == 0 || u.Limit.Lasts() {
			continue
		}
		u.Left = max(0, u.Left-max(0, u.Limit.Amount-r.amount))
		u.Limit.Amount = min(u.Limit.Amount, r.amount)
	}
}
