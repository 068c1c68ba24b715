package admin

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// PutResult says what PutBudget, PatchBudget or SetLimit has changed.
type PutResult struct {
	Revision uint64 // of the budget; it counts up with each change
	Created  bool
	Changed  bool // false: the budget was already so
	// Complies is how long, in cluster time, limiters may still admit callers on leases that were
	// granted before the change: the rest of the longest one. After it the whole fleet complies. A
	// limiter complies as soon as it hears of the change, which it does at once if it can be
	// reached.
	Complies time.Duration
}

// BudgetStatus is a budget with what is charged to its accounts.
type BudgetStatus struct {
	Budget   budget.Budget // as it was put
	Revision uint64
	Limits   []LimitUsage // in the order of Budget.Limits
	// Overrides are the amounts that SetLimit has set. Budgets leaves out those of keys.
	Overrides []Override
}

// LimitUsage is the account of one limit for one key.
type LimitUsage struct {
	Limit  budget.Limit // in force for the key
	Window budget.Window
	// Used counts the credits that are granted and were not given back, in all windows that count;
	// of a bucket, those that it lacks until it is full. Left may be granted now.
	Used, Left budget.Credits
	EndsIn     time.Duration // cluster time until the window ends
	// OpensIn is the cluster time until the whole limit may be granted again. Leases that are out
	// count as if they were held to their end.
	OpensIn time.Duration
}

// Condition restricts a change to a budget that is in a certain state: compare and set.
type Condition func(expect *uint64)

// absent is the revision that a budget has to have if it must not exist.
const absent = math.MaxUint64

// IfRevision makes a change only if the budget still has the revision that a PutResult or a
// BudgetStatus said. A revision of 0 is no condition.
func IfRevision(revision uint64) Condition {
	return func(expect *uint64) { *expect = revision }
}

// IfAbsent puts a budget only if there is none of its name.
func IfAbsent() Condition { return func(expect *uint64) { *expect = absent } }

func expected(conditions []Condition) (expect uint64) {
	for _, set := range conditions {
		set(&expect)
	}
	return expect
}

// PutBudget creates b or replaces its limits, and blocks until that is decided or ctx ends. It is
// idempotent, so an attempt with an unknown outcome is repeated. Without a condition the last put
// wins.
// Errors match ErrInvalid, ErrMisfit, ErrConflict, ErrClosed, or ErrUnavailable with ctx's error.
func (c *Client) PutBudget(
	ctx context.Context, b budget.Budget, conditions ...Condition,
) (PutResult, error) {
	var resp *leasedv1.PutBudgetResponse
	req := &leasedv1.PutBudgetRequest{Budget: wire.EncodeBudget(b), Expect: expected(conditions)}
	err := c.call(ctx, func(ctx context.Context, node *rpc.Node) (err error) {
		resp, err = node.Budgets().PutBudget(ctx, req)
		return err
	})
	return PutResult{
		Revision: resp.GetRevision(), Created: resp.GetCreated(), Changed: resp.GetChanged(),
		Complies: time.Duration(resp.GetCompliesNanos()),
	}, rpc.Named("put budget", b.Name, asConflict(err))
}

// DeleteBudget removes a budget: its limiters admit nothing more once their leases are over. It
// blocks and fails as PutBudget does. If there is no such budget the error matches
// ErrUnknownBudget, unless an earlier attempt of this call, whose outcome was unknown, may have
// removed it.
func (c *Client) DeleteBudget(ctx context.Context, name string, conditions ...Condition) error {
	req := &leasedv1.DeleteBudgetRequest{Name: name, Expect: expected(conditions)}
	err := c.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		_, err := node.Budgets().DeleteBudget(ctx, req)
		return err
	})
	if r, refused := errors.AsType[*rpc.Refusal](err); refused && r.Repeated &&
		errors.Is(err, ErrUnknownBudget) {
		return nil
	}
	return rpc.Named("delete budget", name, asConflict(err))
}

// GetBudget reads a budget and the account of key, confirmed by the leader.
// Errors match ErrUnknownBudget, ErrInvalid, ErrClosed, or ErrUnavailable with ctx's error.
func (c *Client) GetBudget(ctx context.Context, name, key string) (BudgetStatus, error) {
	if err := budget.ValidateKey(key != "", key); err != nil {
		return BudgetStatus{}, rpc.Named("get budget", name, rpc.Invalidf("%w", err))
	}
	return c.getBudget(ctx, &leasedv1.GetBudgetRequest{Name: name, Key: key})
}

func (c *Client) getBudget(
	ctx context.Context, req *leasedv1.GetBudgetRequest,
) (BudgetStatus, error) {
	var result BudgetStatus
	err := c.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		resp, err := node.Budgets().GetBudget(ctx, req)
		if err != nil {
			return err
		}
		result, err = toBudgetStatus(resp)
		return err
	})
	return result, rpc.Named("get budget", req.GetName(), err)
}

// GetBudgetOf is GetBudget for the account that the budget's template makes of labels.
func (c *Client) GetBudgetOf(
	ctx context.Context, name string, labels map[string]string,
) (BudgetStatus, error) {
	if err := budget.LabelsOf(labels).Validate(); err != nil {
		return BudgetStatus{}, rpc.Named("get budget", name, rpc.Invalidf("%w", err))
	}
	return c.getBudget(ctx, &leasedv1.GetBudgetRequest{Name: name, Labels: labels})
}

// Budgets reads all budgets, with the accounts of the empty key, confirmed by the leader.
// Errors match ErrClosed, ErrInvalid if the list exceeds 64 MiB, or ErrUnavailable with ctx's
// error.
func (c *Client) Budgets(ctx context.Context) ([]BudgetStatus, error) {
	var result []BudgetStatus
	err := c.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		resp, err := node.Budgets().ListBudgets(ctx, &leasedv1.ListBudgetsRequest{})
		result = make([]BudgetStatus, 0, len(resp.GetBudgets()))
		for _, in := range resp.GetBudgets() {
			b, bad := toBudgetStatus(in)
			if bad != nil {
				return bad
			}
			result = append(result, b)
		}
		return err
	})
	if err != nil {
		return nil, rpc.Errorf("list budgets: %w", err)
	}
	return result, nil
}

func toBudgetStatus(in *leasedv1.GetBudgetResponse) (BudgetStatus, error) {
	put, err := wire.DecodeBudget(in.GetBudget())
	if err != nil {
		return BudgetStatus{}, err
	}
	b := BudgetStatus{Budget: put, Revision: in.GetRevision()}
	if len(in.GetLimits()) != len(put.Limits) {
		return BudgetStatus{}, fmt.Errorf("budget %q: %d accounts for %d limits",
			put.Name, len(in.GetLimits()), len(put.Limits))
	}
	for _, w := range in.GetLimits() {
		inForce, err := wire.DecodeLimit(w.GetLimit())
		if err != nil {
			return BudgetStatus{}, fmt.Errorf("effective budget %q: %w", put.Name, err)
		}
		b.Limits = append(b.Limits, LimitUsage{
			Limit:   inForce,
			Window:  budget.Window(w.GetWindow()),
			Used:    budget.Credits(w.GetUsed()),
			Left:    budget.Credits(w.GetLeft()),
			EndsIn:  time.Duration(w.GetEndsInNanos()),
			OpensIn: time.Duration(w.GetOpensInNanos()),
		})
	}
	b.Overrides, err = toOverrides(in.GetOverrides(), len(put.Limits))
	return b, err
}

// LimitSetting replaces the amount that a budget says for one of its limits.
type LimitSetting struct {
	// Metric, Per and Kind name the limit. They must fit only one; Per 0 and Kind "" fit any.
	Metric string
	Per    time.Duration
	Kind   budget.Kind
	// Key restricts the setting to one key of a keyed budget; empty: it is for all keys without a
	// setting of their own. A bucket has the same setting for all keys.
	Key string
	// Amount is 0..budget.MaxAmount; 0 blocks: see ErrBlocked of package client. Burst is what a
	// bucket holds; 0: in proportion.
	Amount, Burst budget.Credits
	// For is how long the setting lasts, in cluster time; 0: until it is cleared.
	For time.Duration
	// Clear ends the setting. Amount, Burst and For are 0 then.
	Clear bool
}

// Override is a LimitSetting in force.
type Override struct {
	Limit  int            // index in BudgetStatus.Budget.Limits
	Key    string         // empty: it is for all keys without a setting of their own
	Amount budget.Credits // 0: the limit is blocked
	Burst  budget.Credits // of a bucket
	EndsIn time.Duration  // cluster time; 0: it lasts until it is cleared
}

// SetLimit gives a limit of the named budget another amount, for all keys or for one, for a time or
// until it is cleared. A later PutBudget that leaves the limit as it was leaves the setting in
// force. One that changes the limit ends the setting for all keys, and leaves those for single
// keys.
//
// SetLimit blocks and fails as PutBudget does; errors match ErrUnknownBudget, too. An attempt with
// an unknown outcome is repeated, and the time of the setting counts from then.
func (c *Client) SetLimit(
	ctx context.Context, name string, s LimitSetting, conditions ...Condition,
) (PutResult, error) {
	if err := budget.ValidateKey(s.Key != "", s.Key); err != nil {
		return PutResult{}, rpc.Named("set limit "+s.Metric+" of budget", name, rpc.Invalidf("%w", err))
	}
	var resp *leasedv1.SetLimitResponse
	req := &leasedv1.SetLimitRequest{
		Budget: name, Metric: s.Metric, PerNanos: int64(s.Per), Kind: string(s.Kind), Key: s.Key,
		Amount: int64(s.Amount), Burst: int64(s.Burst), ForNanos: int64(s.For), Clear: s.Clear,
		Expect: expected(conditions),
	}
	err := c.call(ctx, func(ctx context.Context, node *rpc.Node) (err error) {
		resp, err = node.Budgets().SetLimit(ctx, req)
		return err
	})
	return PutResult{
		Revision: resp.GetRevision(), Changed: resp.GetChanged(),
		Complies: time.Duration(resp.GetCompliesNanos()),
	}, rpc.Named("set limit "+s.Metric+" of budget", name, asConflict(err))
}

func toOverrides(in []*leasedv1.Override, limits int) ([]Override, error) {
	var overrides []Override
	for i, w := range in {
		if int(w.GetLimit()) >= limits || w.GetAmount() < 1 || w.GetEndsInNanos() < 0 {
			return nil, fmt.Errorf("overrides[%d]: %d of limit %d for %d ns", i,
				w.GetAmount(), w.GetLimit(), w.GetEndsInNanos())
		}
		overrides = append(overrides, Override{
			Limit:  int(w.GetLimit()),
			Key:    w.GetKey(),
			Amount: budget.Credits(w.GetAmount()),
			Burst:  budget.Credits(w.GetBurst()),
			EndsIn: time.Duration(w.GetEndsInNanos()),
		})
		if w.GetBlocked() {
			overrides[i].Amount, overrides[i].Burst = 0, 0
		}
	}
	return overrides, nil
}

// maxPatches bounds how often one patch is tried, each time because somebody else has changed the
// budget between reading and writing it.
const maxPatches = 16

// PatchBudget reads the named budget, has change edit it, and puts the result on the condition that
// nobody else has changed the budget meanwhile. Otherwise it begins anew, some times. It blocks
// until that is decided or ctx ends. Accounts and overrides of limits that stay as they were are
// kept.
//
// It fails with the error of change, and as PutBudget does; errors match ErrUnknownBudget, too. An
// error that matches ErrConflict and not ErrUnavailable says that nothing was changed.
func (c *Client) PatchBudget(
	ctx context.Context, name string, change func(*budget.Budget) error,
) (PutResult, error) {
	var pace rpc.Backoff
	for tried := 1; ; tried++ {
		status, err := c.GetBudget(ctx, name, "")
		if err != nil {
			return PutResult{}, err
		}
		b := status.Budget
		if err := change(&b); err != nil {
			return PutResult{}, rpc.Named("patch budget", name, err)
		}
		result, err := c.PutBudget(ctx, b, IfRevision(status.Revision))
		if !errors.Is(err, ErrConflict) || errors.Is(err, ErrUnavailable) || tried == maxPatches {
			return result, err
		}
		if ended := c.cluster.Pause(ctx, pace.Next()); ended != nil {
			return PutResult{}, rpc.Errorf("%w: %w", ended, err)
		}
	}
}
