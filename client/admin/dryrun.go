package admin

import (
	"context"
	"errors"
	"math"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// impossibleRevision is a revision that no cluster reaches. A write that expects it passes the
// checks of validity and permissions, and then fails with a conflict.
const impossibleRevision = math.MaxInt64

// BudgetChange is an intended call of PutBudget or DeleteBudget.
type BudgetChange struct {
	Budget     budget.Budget // a deletion needs only the name
	Delete     bool
	Conditions []Condition
	// Dependent marks a change that is valid only after earlier ones. Its parent and children are not
	// checked.
	Dependent bool
}

// FreeCapacity is how much a cluster can still store.
type FreeCapacity struct {
	Budgets       int
	RemovedLimits int // deleted or replaced limits, which are kept until their leases have expired
	KeySettings   int // of all budgets together
}

// CheckChanges is a dry run: it returns the error of the first change that the cluster would reject
// now, and changes nothing. Each change is checked on its own, so the caller compares their sum
// with the free capacity. CheckChanges calls onResponse, which may be nil, after each response.
func (c *Client) CheckChanges(
	ctx context.Context, changes []BudgetChange, onResponse func(),
) (FreeCapacity, error) {
	if onResponse == nil {
		onResponse = func() {}
	}
	for {
		req := nextCheckRequest(changes)
		var resp *leasedv1.CheckChangesResponse
		err := c.call(ctx, func(ctx context.Context, node *rpc.Node) (err error) {
			resp, err = leasedv1.NewDryRunClient(node).CheckChanges(ctx, req)
			return err
		})
		if err != nil {
			return FreeCapacity{}, changeError(changes[:len(req.GetChanges())], err)
		}
		onResponse()
		changes = changes[len(req.GetChanges()):]
		if len(changes) == 0 {
			return FreeCapacity{int(resp.GetFreeBudgets()), int(resp.GetFreeRemovedLimits()),
				int(resp.GetFreeKeySettings())}, nil
		}
	}
}

// changeError returns err as the real call would, if it names one of the changes.
func changeError(changes []BudgetChange, err error) error {
	refusal, refused := errors.AsType[*rpc.Refusal](err)
	for _, ch := range changes {
		verb, name := "put budget", ch.Budget.Name
		if ch.Delete {
			verb = "delete budget"
		}
		if refused && strings.HasPrefix(refusal.Message, verb+" "+strconv.Quote(name)) {
			return rpc.Named(verb, name, asConflict(err))
		}
	}
	return rpc.Errorf("check changes: %w", err)
}

// nextCheckRequest returns a request with the first change, and as many more as fit.
func nextCheckRequest(changes []BudgetChange) *leasedv1.CheckChangesRequest {
	req, size := &leasedv1.CheckChangesRequest{}, 0
	for _, ch := range changes[:min(len(changes), wire.MaxCheckedChanges)] {
		one := &leasedv1.BudgetChange{Dependent: ch.Dependent}
		if expect := expected(ch.Conditions); ch.Delete {
			one.Request = &leasedv1.BudgetChange_Delete{
				Delete: &leasedv1.DeleteBudgetRequest{Name: ch.Budget.Name, Expect: expect}}
		} else {
			one.Request = &leasedv1.BudgetChange_Put{
				Put: &leasedv1.PutBudgetRequest{Budget: wire.EncodeBudget(ch.Budget), Expect: expect}}
		}
		if size += proto.Size(one); size > wire.MaxRequest/2 && len(req.Changes) > 0 {
			break
		}
		req.Changes = append(req.Changes, one)
	}
	return req
}

// CheckAccess is a dry run of PutAccess without the open option: it returns the error that
// replacing the policy current with the clients would cause, including a lock-out of this client,
// and changes nothing.
func (c *Client) CheckAccess(ctx context.Context, current Access, clients []access.Client) error {
	_, err := c.PutAccess(ctx, Access{Revision: impossibleRevision, Clients: clients}, false)
	if err != nil && !errors.Is(err, ErrConflict) {
		return err
	}
	if access.NewRights(current.Clients) != nil && access.NewRights(clients) == nil {
		return rpc.Errorf("put access: %w", rpc.Invalidf("clients: none of them operates the cluster, "+
			"so this change would disable access control"))
	}
	return nil
}
