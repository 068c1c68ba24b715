package admin

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/documents"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// PutResult describes the outcome of PutBudget, PatchBudget or SetLimit.
type PutResult struct {
	Revision uint64 // the budget's revision, incremented by each change
	Created  bool
	Changed  bool // false if the budget was already in that state
	// Complies is how long, in cluster time, limiters may still admit requests on leases granted
	// before the change: the remaining time of the longest lease. After that, the whole fleet enforces
	// the change. A limiter enforces it as soon as it is notified, which is immediately if it is
	// reachable.
	Complies time.Duration
}

// BudgetStatus is a budget together with the usage of its accounts.
type BudgetStatus struct {
	Budget   budget.Budget // as it was put
	Revision uint64
	Limits   []LimitUsage // in the order of Budget.Limits
	// Overrides are those for all keys, those of the requested key, and up to 1,024 others. Budgets
	// omits per-key overrides. Keys lists all of them, and OverridesTotal counts them.
	Overrides      []Override
	OverridesTotal int
	// Idle reports that no key has usage that still counts, or an override.
	Idle bool
	// Accounts is the result of FindAccounts for the requested key. If it has any, the status is that
	// of the first. It is empty for a client from Exact.
	Accounts []AccountID
	// Documents describes the sources that configure the budget.
	Documents []documents.Header
}

// LimitUsage is the usage of one limit for one key.
type LimitUsage struct {
	Limit  budget.Limit // the effective limit for the key
	Window budget.Window
	// Used is the number of credits granted and not returned, in all windows that still count; for a
	// token bucket, the credits that were taken and not refilled yet. Money includes spend beyond
	// the limit.
	// Left is what can be granted now.
	Used, Left budget.Credits
	EndsIn     time.Duration // cluster time until the window ends
	// OpensIn is the cluster time until the full limit can be granted again, assuming that outstanding
	// leases are held until they expire.
	OpensIn time.Duration
	// NextIn is the same time for one credit more than Left: see also Client.WaitingFor. It is 0 if
	// the account cannot have that many, and in a list of budgets.
	NextIn time.Duration
	// CreditedAccounts counts the limit's accounts, of all keys, with a reset or credit in effect.
	// KeepsCredits reports whether an edit that replaces the limit passes these on to its successor.
	CreditedAccounts int
	KeepsCredits     bool
	// Parts is how much of Used consists of the parts of regional limiters, spent or not.
	Parts budget.Credits
}

// Condition makes a change conditional on the state of the budget (compare-and-set).
type Condition func(expect *uint64)

// absent is the revision that a budget has to have if it must not exist.
const absent = math.MaxUint64

// IfRevision applies a change only if the budget still has the revision from a PutResult or a
// BudgetStatus. Revision 0 means no condition.
func IfRevision(revision uint64) Condition {
	return func(expect *uint64) { *expect = revision }
}

// IfAbsent creates a budget only if no budget with its name exists.
func IfAbsent() Condition { return func(expect *uint64) { *expect = absent } }

func expected(conditions []Condition) (expect uint64) {
	for _, set := range conditions {
		set(&expect)
	}
	return expect
}

// PutBudget creates b or replaces its limits. It blocks until the change is committed or rejected,
// or ctx is done. It is idempotent, so attempts with an unknown outcome are retried. Without a
// condition, the last write wins. Errors match ErrInvalid, ErrMisfit, ErrConflict, ErrFull,
// ErrUnsupported, ErrClosed, or ErrUnavailable together with ctx's error.
func (c *Client) PutBudget(
	ctx context.Context, b budget.Budget, conditions ...Condition,
) (PutResult, error) {
	var resp *leasedv1.PutBudgetResponse
	req := &leasedv1.PutBudgetRequest{Budget: wire.EncodeBudget(b), Expect: expected(conditions)}
	err := c.call(ctx, func(ctx context.Context, node *rpc.Node) (err error) {
		resp, err = node.Budgets().PutBudget(ctx, req)
		return err
	})
	result := PutResult{
		Revision: resp.GetRevision(), Created: resp.GetCreated(), Changed: resp.GetChanged(),
		Complies: time.Duration(resp.GetCompliesNanos()),
	}
	err = asConflict(err)
	if err == nil || req.GetExpect() == absent && errors.Is(err, ErrConflict) { // the budget exists
		c.confirm(ctx, result.change(b.Name, ""))
	}
	return result, rpc.Named("put budget", b.Name, err)
}

// DeleteBudget deletes a budget. Its limiters admit nothing more once their leases expire. It
// blocks and fails like PutBudget. If the budget does not exist, the error matches
// ErrUnknownBudget, unless an earlier attempt of this call with an unknown outcome may have deleted
// it.
func (c *Client) DeleteBudget(ctx context.Context, name string, conditions ...Condition) error {
	req := &leasedv1.DeleteBudgetRequest{Name: name, Expect: expected(conditions)}
	err := c.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		_, err := node.Budgets().DeleteBudget(ctx, req)
		return err
	})
	if r, refused := errors.AsType[*rpc.Refusal](err); refused && r.Repeated &&
		errors.Is(err, ErrUnknownBudget) {
		err = nil
	}
	if err == nil {
		c.confirm(ctx, rpc.Change{Budget: name})
	}
	return rpc.Named("delete budget", name, asConflict(err))
}

// GetBudget reads a budget and the account of key, confirmed by the leader. The key is a caller's
// name: see FindAccounts. Errors match ErrUnknownBudget, ErrInvalid, ErrNotAllowed, ErrClosed, or
// ErrUnavailable together with ctx's error.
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
	req.ByName = !c.exact && (req.GetKey() != "" || len(req.GetLabels()) > 0)
	req.More = int64(c.more)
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

// WaitingFor returns a view of c in which LimitUsage.NextIn refers to more credits instead of one.
func (c *Client) WaitingFor(more budget.Credits) *Client {
	return &Client{cluster: c.cluster, exact: c.exact, more: more}
}

// GetBudgetOf is like GetBudget, but builds the key from labels with the budget's key template.
func (c *Client) GetBudgetOf(
	ctx context.Context, name string, labels map[string]string,
) (BudgetStatus, error) {
	if err := budget.LabelsOf(labels).Validate(); err != nil {
		return BudgetStatus{}, rpc.Named("get budget", name, rpc.Invalidf("%w", err))
	}
	return c.getBudget(ctx, &leasedv1.GetBudgetRequest{Name: name, Labels: labels})
}

// Budgets lists all budgets with the accounts of the empty key, confirmed by the leader. Errors
// match ErrClosed, ErrInvalid if the list exceeds 64 MiB, or ErrUnavailable together with ctx's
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
	b := BudgetStatus{Budget: put, Revision: in.GetRevision(), Idle: in.GetIdle(),
		Accounts: toAccountIDs(in.GetAccounts())}
	for _, d := range in.GetDocuments() {
		b.Documents = append(b.Documents, wire.DecodeDocumentSource(d))
	}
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
			NextIn:  time.Duration(w.GetNextInNanos()),

			CreditedAccounts: int(w.GetCreditedAccounts()),
			KeepsCredits:     w.GetKeepsCredits(),
			Parts:            budget.Credits(w.GetParts()),
		})
	}
	b.Overrides, err = toOverrides(in.GetOverrides(), len(put.Limits))
	b.OverridesTotal = max(len(b.Overrides), int(in.GetOverridesTotal()))
	return b, err
}

// LimitSetting overrides the amount of one limit of a budget.
type LimitSetting struct {
	// Metric, Per, Kind and Zone select the limit and must match exactly one, as in
	// budget.LimitAmount. Only limits that differ in nothing but alignment or zone need Zone.
	Metric string
	Per    time.Duration
	Kind   budget.Kind
	Zone   string
	// Key restricts the override to one key of a keyed budget. If it is empty, the override applies to
	// all keys whose own override or plan does not set the limit. An Amount of 0 blocks every key.
	Key string
	// Amount must be in 0..budget.MaxAmount; 0 blocks the limit (see ErrBlocked in package client).
	// Burst is the size of a token bucket; 0 scales it in proportion to Amount.
	Amount, Burst budget.Credits
	// For is how long the override lasts, in cluster time; 0 means until it is cleared.
	For time.Duration
	// Clear removes the override. Amount, Burst and For must then be 0.
	Clear bool
}

// Override is an active LimitSetting.
type Override struct {
	Limit  int            // index in BudgetStatus.Budget.Limits
	Key    string         // empty for all keys without their own override
	Amount budget.Credits // 0: the limit is blocked
	Burst  budget.Credits // of a bucket
	EndsIn time.Duration  // cluster time; 0: it lasts until it is cleared
}

// SetLimit overrides the amount of one limit of the named budget, for all keys or for one,
// temporarily or until it is cleared. A later PutBudget keeps per-key overrides and blocks (see
// budget.CarryOver). It removes an override for all keys if it changes the limit's amount.
//
// SetLimit blocks and fails like PutBudget; errors also match ErrUnknownBudget. An attempt with an
// unknown outcome is retried, and the override's duration counts from the retry.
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
		Zone: s.Zone, Expect: expected(conditions),
	}
	err := c.call(ctx, func(ctx context.Context, node *rpc.Node) (err error) {
		resp, err = node.Budgets().SetLimit(ctx, req)
		return err
	})
	result := PutResult{
		Revision: resp.GetRevision(), Changed: resp.GetChanged(),
		Complies: time.Duration(resp.GetCompliesNanos()),
	}
	if err == nil {
		c.confirm(ctx, result.change(name, s.Key))
	}
	return result, rpc.Named("set limit "+s.Metric+" of budget", name, asConflict(err))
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

// PatchBudget reads the named budget, calls change to edit it, and writes the result if the budget
// was not modified concurrently. Otherwise it retries a limited number of times. It blocks until
// the change is committed or rejected, or ctx is done. Unchanged limits keep their accounts and
// overrides.
//
// It returns the error of change, or fails like PutBudget; errors also match ErrUnknownBudget. An
// error that matches ErrConflict but not ErrUnavailable means that nothing was changed.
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
		b.Owner = budget.Owner{} // the cluster keeps it, and notes that no agent has made this edit
		b.Sources = nil          // the cluster keeps them too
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
