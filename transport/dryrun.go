package transport

import (
	"context"
	"errors"
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// dryRunServer predicts the results of budget changes.
type dryRunServer struct {
	leasedv1.UnimplementedDryRunServer
	*Server
}

var _ leasedv1.DryRunServer = (*dryRunServer)(nil)

// CheckChanges returns the error of the first change that the cluster would reject.
func (s *dryRunServer) CheckChanges(
	ctx context.Context, req *leasedv1.CheckChangesRequest,
) (*leasedv1.CheckChangesResponse, error) {
	cmds, err := parseChanges(req)
	if err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.CheckChangesResponse, error) {
		if err := s.authorizeAll(ctx, cmds); err != nil {
			return nil, toStatus(err)
		}
		var rejected error
		var free fsm.FreeCapacity
		err := s.coordinator.Read(ctx, func(st *fsm.State, _ budget.Instant) {
			free = st.FreeCapacity()
			for i, cmd := range cmds {
				res := st.CheckChange(cmd, req.GetChanges()[i].GetDependent())
				if res.Code != fsm.CodeDone {
					rejected = refusal(res, describeChange(cmd))
					return
				}
			}
		})
		if err != nil {
			return nil, toStatus(err)
		}
		if rejected != nil {
			return nil, rejected
		}
		return &leasedv1.CheckChangesResponse{FreeBudgets: int64(free.Budgets),
			FreeRemovedLimits: int64(free.RemovedLimits), FreeKeySettings: int64(free.KeySettings),
			HasKeySettings: true, HasSources: true}, nil // clients of 0.5.0 read these flags
	}
	return call(ctx, s.Server, leasedv1.DryRun_CheckChanges_FullMethodName, req, decide)
}

// authorizeAll returns the error of the first command that the caller has no permission for.
func (s *Server) authorizeAll(ctx context.Context, cmds []fsm.Command) error {
	findings, err := s.coordinator.judge(ctx, cmds)
	if err != nil {
		return err
	}
	for _, f := range findings {
		if f != (finding{}) {
			_, err := s.coordinator.refuse(ctx, f)
			return err
		}
	}
	return nil
}

func parseChanges(req *leasedv1.CheckChangesRequest) ([]fsm.Command, error) {
	if n := len(req.GetChanges()); n > wire.MaxCheckedChanges {
		return nil, fmt.Errorf("changes: has %d entries, must have 0..%d", n, wire.MaxCheckedChanges)
	}
	cmds := make([]fsm.Command, len(req.GetChanges()))
	for i, change := range req.GetChanges() {
		var err error
		switch put, del := change.GetPut(), change.GetDelete(); {
		case put != nil:
			cmds[i].PutBudget = &fsm.PutBudget{Expect: put.GetExpect()}
			cmds[i].PutBudget.Budget, err = parsePutBudget(put)
		case del != nil:
			cmds[i].DeleteBudget = &fsm.DeleteBudget{Name: del.GetName(), Expect: del.GetExpect()}
			err = checkName("name", del.GetName())
		default:
			err = errors.New("is empty, must have put or delete")
		}
		if err != nil {
			return nil, fmt.Errorf("changes[%d]: %w", i, err)
		}
	}
	return cmds, nil
}

func describeChange(cmd fsm.Command) string {
	if cmd.PutBudget != nil {
		return fmt.Sprintf("put budget %q", cmd.PutBudget.Budget.Name)
	}
	return fmt.Sprintf("delete budget %q", cmd.DeleteBudget.Name)
}
