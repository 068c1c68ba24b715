package transport

import (
	"context"
	"fmt"

	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/wire"
)

// knowsPlans reports whether the caller that puts b knows plans and history. The returned context
// passes that on to the leader.
func knowsPlans(ctx context.Context, b budget.Budget) (context.Context, bool) {
	if len(metadata.ValueFromIncomingContext(ctx, wire.PlansHeader)) > 0 {
		return metadata.AppendToOutgoingContext(ctx, wire.PlansHeader, "1"), true
	}
	return ctx, len(b.Plans) > 0 || b.History != nil
}

// putKeepingPlans proposes the budget of an older client, with the plans and history in force. It
// starts again if the budget changes in between, a bounded number of times.
func (s *budgetsServer) putKeepingPlans(
	ctx context.Context, put fsm.PutBudget,
) (fsm.Result, error) {
	for range maxTries {
		next := put
		s.coordinator.View(func(st *fsm.State) {
			old, ok := st.Budget(put.Budget.Name, "")
			if !ok || len(old.Budget.Plans) == 0 && old.Budget.History == nil {
				return
			}
			next.Budget.Plans = budget.CarryPlans(old.Budget, put.Budget)
			next.Budget.History = old.Budget.History
			next.Budget = next.Budget.Canonical()
			if put.Expect == 0 {
				next.Expect = old.Revision
			}
		})
		res, err := s.coordinator.Propose(ctx, fsm.Command{PutBudget: &next})
		if err != nil || res.Code != fsm.CodeConflict || put.Expect != 0 {
			return res, err
		}
	}
	return fsm.Result{}, fmt.Errorf("%w: budget %q keeps changing", ErrOverloaded, put.Budget.Name)
}
