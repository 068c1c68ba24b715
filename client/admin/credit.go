package admin

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// CreditTarget selects the account and the limits of a reset or credit.
type CreditTarget struct {
	// Key is the caller's name or a stored key: see FindAccounts. Labels may be set instead, and must
	// be exactly those of the budget's key template. Both are empty for a budget without keys.
	Key    string
	Labels map[string]string
	// Metric, Per, Kind and Zone select limits, and match any limit if they are zero. They never
	// select a concurrency limit. Zone is as in budget.LimitAmount.
	Metric string
	Per    time.Duration
	Kind   budget.Kind
	Zone   string
	// Refund caps a credit at what the key has used or owes, in a fixed window too. Like Zone, it
	// needs cluster version 10.
	Refund bool
	// ID is the idempotency key, at most 128 bytes. A later call with the same budget, account and ID
	// has no effect and returns the first result, for 24 hours or until the cluster has seen 100,000
	// later IDs. If ID is empty, a random one covers the retries within the call.
	ID string
}

// CreditResult is the result of a reset or credit.
type CreditResult struct {
	Limits []LimitCredit
	// Repeated reports that an earlier call or attempt with the same ID took effect. Limits is the
	// result of that one.
	Repeated bool
}

// LimitCredit is the effect of a reset or credit on one limit.
type LimitCredit struct {
	Limit budget.Limit // in force for the key
	// Credited is the total, of which Debt cancelled a debt.
	Credited, Debt budget.Credits
	// Before and Left are what the account could grant before and after.
	Before, Left budget.Credits
}

// ResetAccount cancels the usage and debt of one caller in the named budget, so that its whole
// limits are available again. It resets each account that FindAccounts returns, and reports the
// first. It does not reset parent budgets, lift a block, or change the usage history. Limiters that
// have denied the key are notified.
//
// It needs the permission credit or change, and blocks until the change is committed or rejected,
// or ctx is done. Errors match ErrInvalid, ErrUnknownBudget, ErrNotAllowed, ErrFull,
// ErrUnsupported, ErrClosed, or ErrUnavailable together with ctx's error. After ErrUnavailable,
// repeat the call with the same ID.
func (c *Client) ResetAccount(
	ctx context.Context, name string, of CreditTarget,
) (CreditResult, error) {
	var result CreditResult
	targets, err := c.resolveTarget(ctx, name, of)
	for i := len(targets) - 1; i >= 0 && err == nil; i-- {
		req := targets[i].request(name)
		req.ResetUsage = true
		result, err = c.credit(ctx, req)
	}
	return result, rpc.Named("reset an account of budget", name, err)
}

// CreditAccount gives a caller's first account more credits, after cancelling debt. The selected
// limits must have one metric. The one with the longest period gets the credit, or all that share
// that period. A fixed window takes the whole amount, until the window ends. A sliding window or a
// token bucket takes at most what the key has used: see LimitCredit.Credited. Otherwise
// CreditAccount works like ResetAccount.
func (c *Client) CreditAccount(
	ctx context.Context, name string, of CreditTarget, amount budget.Credits,
) (CreditResult, error) {
	var result CreditResult
	targets, err := c.resolveTarget(ctx, name, of)
	if err == nil {
		req := targets[0].request(name)
		req.Amount, req.Refund = int64(amount), of.Refund
		result, err = c.credit(ctx, req)
	}
	return result, rpc.Named("credit an account of budget", name, err)
}

// resolveTarget returns a target for each account of the caller that of names, or else of itself.
func (c *Client) resolveTarget(
	ctx context.Context, name string, of CreditTarget,
) ([]CreditTarget, error) {
	if c.exact || of.Key == "" && len(of.Labels) == 0 {
		return []CreditTarget{of}, nil
	}
	accounts, err := c.FindAccounts(ctx, name, of.Key, of.Labels)
	// The cluster rejects such a credit too, in its own terms. A 0.5.0 leader takes stored keys.
	if err != nil && !errors.Is(err, ErrInvalid) && !errors.Is(err, ErrUnknownBudget) &&
		!errors.Is(err, ErrNotAllowed) && !errors.Is(err, ErrUnsupported) {
		return nil, err
	}
	targets := slices.Repeat([]CreditTarget{of}, max(1, len(accounts)))
	for i, a := range accounts {
		if of.Key != "" { // a permission's scope is in terms of either keys or labels
			targets[i].Key = a.Key
		} else {
			targets[i].Labels = a.Labels
		}
	}
	return targets, nil
}

func (t CreditTarget) request(name string) *leasedv1.CreditAccountRequest {
	return &leasedv1.CreditAccountRequest{Id: cmp.Or(t.ID, rand.Text()), Budget: name, Key: t.Key,
		Labels: t.Labels, Metric: t.Metric, PerNanos: int64(t.Per), Kind: string(t.Kind), Zone: t.Zone}
}

func (c *Client) credit(
	ctx context.Context, req *leasedv1.CreditAccountRequest,
) (result CreditResult, err error) {
	err = c.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		resp, err := leasedv1.NewCreditsClient(node).CreditAccount(ctx, req)
		result = CreditResult{Repeated: resp.GetRepeated()}
		for i, in := range resp.GetLimits() {
			limit, bad := wire.DecodeLimit(in.GetLimit())
			if bad != nil {
				return fmt.Errorf("limits[%d]: %w", i, bad)
			}
			result.Limits = append(result.Limits, LimitCredit{Limit: limit,
				Credited: budget.Credits(in.GetCredited()), Debt: budget.Credits(in.GetDebt()),
				Before: budget.Credits(in.GetLeftBefore()), Left: budget.Credits(in.GetLeft())})
		}
		return rpc.RefuseUnsupported(err)
	})
	if err != nil {
		return CreditResult{}, err
	}
	c.confirm(ctx, rpc.Change{Budget: req.GetBudget(), Keys: keysOf(req.GetKey()),
		Labels: budget.LabelsOf(req.GetLabels())})
	return result, nil
}
