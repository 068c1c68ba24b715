package transport

import (
	"context"
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

// maxOmittedSources covers an agent and one of its clients.
const maxOmittedSources = 2

// queuesServer collects queue depths while its node is the leader.
type queuesServer struct {
	leasedv1.UnimplementedQueuesServer
	*Server
	table queuedepth.Table
}

var _ leasedv1.QueuesServer = (*queuesServer)(nil)

// ReportQueues replaces some queues of one source.
func (s *queuesServer) ReportQueues(
	ctx context.Context, req *leasedv1.ReportQueuesRequest,
) (*leasedv1.ReportQueuesResponse, error) {
	if n := len(req.GetQueues()); n > queuedepth.MaxBatch {
		return nil, tooManyEntries("queues", n, queuedepth.MaxBatch)
	}
	decide := func(ctx context.Context) (*leasedv1.ReportQueuesResponse, error) {
		g, err := s.grants(ctx)
		if err != nil {
			return nil, err
		}
		owner := queuedepth.Owner{Program: CallerOf(ctx).Number(), Tenant: req.GetTenant()}
		for _, q := range req.GetQueues() {
			if a, key, ok := s.resolve(g, q.GetAccount()); ok && g.MayLease(a.Budget, a.Labels) {
				s.table.Put(owner, req.GetSource(), a, key, q.GetDepth())
			}
		}
		return &leasedv1.ReportQueuesResponse{}, nil
	}
	return call(ctx, s.Server, leasedv1.Queues_ReportQueues_FullMethodName, req, decide)
}

// GetQueues adds up the queues of all sources.
func (s *queuesServer) GetQueues(
	ctx context.Context, req *leasedv1.GetQueuesRequest,
) (*leasedv1.GetQueuesResponse, error) {
	if n := len(req.GetAccounts()); n > queuedepth.MaxBatch {
		return nil, tooManyEntries("accounts", n, queuedepth.MaxBatch)
	}
	if n := len(req.GetOmitSources()); n > maxOmittedSources {
		return nil, tooManyEntries("omit_sources", n, maxOmittedSources)
	}
	decide := func(ctx context.Context) (*leasedv1.GetQueuesResponse, error) {
		g, err := s.grants(ctx)
		if err != nil {
			return nil, err
		}
		resp := &leasedv1.GetQueuesResponse{}
		for _, account := range req.GetAccounts() {
			depth := &leasedv1.QueueDepth{}
			if a, key, ok := s.resolve(g, account); ok {
				depth = s.table.Get(a, key, req.GetOmitSources())
			}
			resp.Depths = append(resp.Depths, depth)
		}
		return resp, nil
	}
	return call(ctx, s.Server, leasedv1.Queues_GetQueues_FullMethodName, req, decide)
}

// resolve returns an account and its key, if the labels fit the budget and the caller may read it.
func (s *queuesServer) resolve(
	g access.Grants, in *leasedv1.QueueAccount,
) (a queuedepth.Account, key string, ok bool) {
	a = queuedepth.Account{Budget: in.GetBudget(), Labels: budget.LabelsOf(in.GetLabels())}
	if a.Labels.Validate() != nil {
		return a, "", false
	}
	s.coordinator.View(func(st *fsm.State) {
		if key, ok = st.AccountKeyOf(a.Budget, a.Labels); ok {
			ok = g.MayLease(a.Budget, a.Labels) || mayReadQueue(g, st, a.Budget, key)
		}
	})
	return a, key, ok
}

// mayReadQueue ignores sharing labels, which a caller could add to the key of another tenant.
func mayReadQueue(g access.Grants, st *fsm.State, name, key string) bool {
	if template, keyed := st.KeyTemplate(name); keyed {
		return g.MayReadKey(name, template, key)
	}
	return g.MaySee(name)
}

func tooManyEntries(field string, n, most int) error {
	return invalid(fmt.Errorf("%s: has %d entries, must have 0..%d", field, n, most))
}
