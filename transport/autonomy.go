package transport

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/reports/autonomy"
)

// autonomyServer collects the reports of regional limiters while its node is the leader.
type autonomyServer struct {
	leasedv1.UnimplementedAutonomyServer
	*Server
}

var _ leasedv1.AutonomyServer = (*autonomyServer)(nil)

// ReportAutonomy replaces the reports of one client.
func (s *autonomyServer) ReportAutonomy(
	ctx context.Context, req *leasedv1.ReportAutonomyRequest,
) (*leasedv1.ReportAutonomyResponse, error) {
	if n := len(req.GetReports()); n > autonomy.MaxReports {
		return nil, tooManyEntries("reports", n, autonomy.MaxReports)
	}
	reports := make([]autonomy.Report, len(req.GetReports()))
	for i, r := range req.GetReports() {
		d := time.Duration(r.GetAutonomyNanos())
		if d < 0 || d > budget.MaxRegionalLease {
			return nil, invalid(fmt.Errorf("reports[%d].autonomy_nanos: is %s, must be in 0s..%s",
				i, d, budget.MaxRegionalLease))
		}
		reports[i] = autonomy.Report{Session: lease.SessionID(r.GetSession()), Autonomy: d}
	}
	decide := func(ctx context.Context) (*leasedv1.ReportAutonomyResponse, error) {
		g, err := s.grants(ctx)
		if err != nil {
			return nil, err
		}
		by := CallerOf(ctx)
		s.coordinator.View(func(st *fsm.State) {
			reports = slices.DeleteFunc(reports, func(r autonomy.Report) bool {
				return acquireFinding(g, by, st, &lease.Request{Session: r.Session}) != finding{}
			})
		})
		s.autonomy.Put(autonomy.Source{Process: by.Number(), Reporter: req.GetSource()}, reports)
		return &leasedv1.ReportAutonomyResponse{}, nil
	}
	return call(ctx, s.Server, leasedv1.Autonomy_ReportAutonomy_FullMethodName, req, decide)
}

// AutonomyReports returns what regional limiters have reported to this node as the leader.
func (s *Server) AutonomyReports() []autonomy.Entry { return s.autonomy.Entries() }
