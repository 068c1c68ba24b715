package transport

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/errtext"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// budgetsServer is what operators call.
type budgetsServer struct {
	leasedv1.UnimplementedBudgetsServer
	*Server
}

var _ leasedv1.BudgetsServer = (*budgetsServer)(nil)

// PutBudget creates a budget or replaces its limits.
func (s *budgetsServer) PutBudget(
	ctx context.Context, req *leasedv1.PutBudgetRequest,
) (*leasedv1.PutBudgetResponse, error) {
	b, err := parsePutBudget(req)
	if err != nil {
		return nil, invalid(err)
	}
	put := fsm.PutBudget{Budget: b, Expect: req.GetExpect()}
	decide := func(ctx context.Context) (*leasedv1.PutBudgetResponse, error) {
		res, err := s.coordinator.Propose(ctx, fsm.Command{PutBudget: &put})
		if err != nil {
			return nil, toStatus(err)
		}
		if res.Code != fsm.CodeDone {
			res.Detail = errtext.NameLimits(res.Detail, b.Limits)
			return nil, refusal(res, fmt.Sprintf("put budget %q", b.Name))
		}
		return &leasedv1.PutBudgetResponse{
			Revision: res.Revision,
			Created:  res.Created,
			Changed:  res.Changed,

			CompliesNanos: int64(res.Complies),
		}, nil
	}
	return call(ctx, s.Server, leasedv1.Budgets_PutBudget_FullMethodName, req, decide)
}

// DeleteBudget removes a budget.
func (s *budgetsServer) DeleteBudget(
	ctx context.Context, req *leasedv1.DeleteBudgetRequest,
) (*leasedv1.DeleteBudgetResponse, error) {
	name := req.GetName()
	if err := checkName("name", name); err != nil {
		return nil, invalid(err)
	}
	if req.GetExpect() == fsm.ExpectAbsent {
		return nil, invalid(errors.New("expect: cannot delete a budget that is expected not to exist"))
	}
	decide := func(ctx context.Context) (*leasedv1.DeleteBudgetResponse, error) {
		cmd := fsm.Command{DeleteBudget: &fsm.DeleteBudget{Name: name, Expect: req.GetExpect()}}
		res, err := s.commit(ctx, cmd, fmt.Sprintf("delete budget %q", name))
		if err != nil {
			return nil, err
		}
		return &leasedv1.DeleteBudgetResponse{CompliesNanos: int64(res.Complies)}, nil
	}
	return call(ctx, s.Server, leasedv1.Budgets_DeleteBudget_FullMethodName, req, decide)
}

// GetBudget reads one budget, with the use of one key's accounts.
func (s *budgetsServer) GetBudget(
	ctx context.Context, req *leasedv1.GetBudgetRequest,
) (*leasedv1.GetBudgetResponse, error) {
	name, key := req.GetName(), req.GetKey()
	if err := checkName("name", name); err != nil {
		return nil, invalid(err)
	}
	labels, err := wire.DecodeLabels(key, req.GetLabels())
	if err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.GetBudgetResponse, error) {
		var resp *leasedv1.GetBudgetResponse
		var refused error
		g, err := s.grants(ctx)
		if err != nil {
			return nil, err
		}
		err = s.coordinator.Read(ctx, func(st *fsm.State, now budget.Instant) {
			resp, refused = getBudget(st, g, req, labels, now)
		})
		if err == nil && errors.Is(refused, errAccountHidden) {
			_, err = s.coordinator.refuse(ctx, finding{what: "see the account that this name has"})
		}
		if err != nil {
			return nil, toStatus(err)
		}
		return resp, refused
	}
	return call(ctx, s.Server, leasedv1.Budgets_GetBudget_FullMethodName, req, decide)
}

// errAccountHidden says that a caller's permissions cover a name, but not the name's account.
var errAccountHidden = errors.New("the account is outside the caller's scope")

// getBudget responds to a valid request of a caller that may read the requested key.
func getBudget(
	st *fsm.State, g access.Grants, req *leasedv1.GetBudgetRequest, labels budget.Labels,
	now budget.Instant,
) (*leasedv1.GetBudgetResponse, error) {
	name := req.GetName()
	key, err := accountOf(st, name, req.GetKey(), labels)
	if err != nil {
		return nil, invalid(err)
	}
	var accounts []*leasedv1.AccountID
	if req.GetByName() {
		accounts = findAccounts(st, req, key, now)
		// An unknown budget gets its error below.
		if _, keyed := st.KeyTemplate(name); keyed && req.GetAccountsOnly() {
			return &leasedv1.GetBudgetResponse{Accounts: accounts, Resolved: true}, nil
		}
	}
	if len(accounts) > 0 && accounts[0].GetKey() != key {
		key = accounts[0].GetKey()
		if !mayReadAccount(g, st, name, key, nil) {
			return nil, errAccountHidden
		}
	}
	b, ok := st.BudgetAt(name, key, now)
	if !ok {
		unknown := fsm.Result{Code: fsm.CodeUnknownBudget}
		return nil, refusal(unknown, fmt.Sprintf("get budget %q", name))
	}
	if !g.MayRead(name, nil) { // but one key of it, or less
		b.Overrides = slices.DeleteFunc(b.Overrides,
			func(o fsm.OverrideStatus) bool { return o.Key != "" && o.Key != key })
		b.OverrideCount = len(b.Overrides)
	}
	resp := addSources(statusOf(b, now), st)
	resp.Accounts, resp.Resolved = accounts, req.GetByName()
	for i, wait := range st.WaitsFor(name, key, budget.Credits(req.GetMore()), now) {
		resp.Limits[i].NextInNanos = int64(wait)
	}
	if req.GetOrigins() {
		resp.Origins = encodeOrigins(st.Origins(name, key))
	}
	return resp, nil
}

// listedAtOnce is how many budgets a list reads at a time: entries wait meanwhile.
const listedAtOnce = 32

// ListBudgets reads every budget, with the use of the empty key's accounts. One that changes
// meanwhile is listed as it was or as it is.
func (s *budgetsServer) ListBudgets(
	ctx context.Context, req *leasedv1.ListBudgetsRequest,
) (*leasedv1.ListBudgetsResponse, error) {
	decide := func(ctx context.Context) (*leasedv1.ListBudgetsResponse, error) {
		if err := s.paceList(ctx); err != nil {
			return nil, err
		}
		done, err := s.beginLarge(ctx)
		if err != nil {
			return nil, err
		}
		defer done()
		g, err := s.grants(ctx)
		if err != nil {
			return nil, err
		}
		var names []string
		var now budget.Instant
		err = s.coordinator.Read(ctx, func(st *fsm.State, at budget.Instant) {
			names, now = st.BudgetNames(), at
		})
		if err != nil {
			return nil, toStatus(err)
		}
		resp := &leasedv1.ListBudgetsResponse{}
		for some := range slices.Chunk(names, listedAtOnce) {
			s.coordinator.View(func(st *fsm.State) {
				now = max(now, st.T())
				for _, b := range st.BudgetsNamed(some, now) {
					if seesAny(g, st.Below(b.Budget.Name)) {
						resp.Budgets = append(resp.Budgets, addSources(statusOf(b, now), st))
					}
				}
			})
			runtime.Gosched() // lets other calls run first
		}
		return resp, checkSize(resp)
	}
	return call(ctx, s.Server, leasedv1.Budgets_ListBudgets_FullMethodName, req, decide)
}

// paceList delays a caller that lists budgets too often, and rejects the call after maxListWait.
// The list is built afterwards, so a waiting call holds no response, and blocks no large read.
func (s *budgetsServer) paceList(ctx context.Context) error {
	var budgets int
	s.coordinator.View(func(st *fsm.State) { budgets = st.Counts().Budgets })
	timeout := time.After(maxListWait)
	for !s.rates.allowList(CallerOf(ctx), budgets) {
		select {
		case <-time.After(listRetryInterval):
		case <-ctx.Done(): // any error but ErrTooFast would make the client avoid the leader
			return toStatus(fmt.Errorf("%w: %w while waiting for the ListBudgets rate limit", ErrTooFast,
				ctx.Err()))
		case <-timeout:
			s.rates.refused.Add(1)
			return toStatus(fmt.Errorf("%w: ListBudgets rate limit exceeded; send one request at a time",
				ErrTooFast))
		}
	}
	return nil
}

// statusOf puts a budget's use at now into a message.
func statusOf(b fsm.BudgetStatus, now budget.Instant) *leasedv1.GetBudgetResponse {
	resp := &leasedv1.GetBudgetResponse{Budget: wire.EncodeBudget(b.Budget), Revision: b.Revision,
		Idle: b.Idle, OverridesTotal: uint64(b.OverrideCount)}
	for _, l := range b.Limits {
		resp.Limits = append(resp.Limits, &leasedv1.LimitStatus{
			Limit:        wire.EncodeLimit(l.Limit),
			Window:       int64(l.Window),
			Used:         int64(money.WithDebt(l.Used, l.Debt, l.Limit.Metric)),
			Left:         int64(l.Left),
			EndsInNanos:  int64(l.Ends.Sub(now)),
			OpensInNanos: int64(l.Opens.Sub(now)),

			CreditedAccounts: uint64(l.CreditedAccounts),
			KeepsCredits:     l.KeepsCredits,
			Parts:            int64(l.Parts),
		})
	}
	for _, o := range b.Overrides {
		resp.Overrides = append(resp.Overrides, overrideToProto(o, b.Budget.Limits[o.Limit], now))
	}
	return resp
}

// SetLimit overrides a limit, or ends that.
func (s *budgetsServer) SetLimit(
	ctx context.Context, req *leasedv1.SetLimitRequest,
) (*leasedv1.SetLimitResponse, error) {
	set, err := parseSetLimit(req)
	if err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.SetLimitResponse, error) {
		res, err := s.commit(ctx, fsm.Command{SetLimit: &set},
			fmt.Sprintf("set limit %q of budget %q", set.Metric, set.Budget))
		if err != nil {
			return nil, err
		}
		return &leasedv1.SetLimitResponse{
			Revision:      res.Revision,
			Changed:       res.Changed,
			CompliesNanos: int64(res.Complies),
		}, nil
	}
	return call(ctx, s.Server, leasedv1.Budgets_SetLimit_FullMethodName, req, decide)
}

// parseSetLimit refuses what the state machine would refuse whatever its state. A field that this
// version does not know is refused, as it is of a budget.
func parseSetLimit(req *leasedv1.SetLimitRequest) (fsm.SetLimit, error) {
	if err := wire.CheckKnown("set limit", req); err != nil {
		return fsm.SetLimit{}, err
	}
	if err := checkName("budget", req.GetBudget()); err != nil {
		return fsm.SetLimit{}, err
	}
	set := fsm.SetLimit{
		Budget: req.GetBudget(),
		Metric: req.GetMetric(),
		Per:    time.Duration(req.GetPerNanos()),
		Kind:   budget.Kind(req.GetKind()),
		Zone:   req.GetZone(),
		Amount: budget.Credits(req.GetAmount()),
		Burst:  budget.Credits(req.GetBurst()),
		Key:    req.GetKey(),
		For:    time.Duration(req.GetForNanos()),
		Clear:  req.GetClear(),
		Expect: req.GetExpect(),
	}
	set.Block = set.Amount == 0 && !set.Clear
	return set, set.Validate()
}

// overrideToProto tells of an override of a limit at now. Clients that do not know of blocks want
// an amount.
func overrideToProto(
	o fsm.OverrideStatus, l budget.Limit, now budget.Instant,
) *leasedv1.Override {
	wire := &leasedv1.Override{
		Limit:  uint32(o.Limit),
		Key:    o.Key,
		Amount: int64(o.Amount),
		Burst:  int64(o.Burst),
	}
	if o.Amount == 0 {
		wire.Amount, wire.Burst, wire.Blocked = int64(l.Amount), int64(l.Burst), true
	}
	if o.Until != 0 {
		wire.EndsInNanos = int64(o.Until.Sub(now))
	}
	return wire
}
