package transport

import (
	"context"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/reports/claims"
)

// claimsServer collects the claims of agents while its node is the leader.
type claimsServer struct {
	leasedv1.UnimplementedClaimsServer
	*Server
	table claims.Table
}

var _ leasedv1.ClaimsServer = (*claimsServer)(nil)

// ReportClaims renews the claims of an agent, and looks up those of all agents.
func (s *claimsServer) ReportClaims(
	ctx context.Context, req *leasedv1.ReportClaimsRequest,
) (*leasedv1.ReportClaimsResponse, error) {
	report := claims.Report{Agent: req.GetAgent(), Set: req.GetSet(), Claims: req.GetClaims(),
		Query: req.GetQuery()}
	if n := len(report.Claims) + len(report.Query); n > claims.MaxClaims {
		return nil, invalid(fmt.Errorf("claims and query: have %d entries together, must have 0..%d",
			n, claims.MaxClaims))
	}
	decide := func(ctx context.Context) (*leasedv1.ReportClaimsResponse, error) {
		resp := &leasedv1.ReportClaimsResponse{HasOwners: true, HasSources: true} // for 0.5.0 clients
		err := s.coordinator.Read(ctx, func(st *fsm.State, _ budget.Instant) {
			resp.BudgetsVersion = st.BudgetsVersion()
		})
		if err != nil {
			return nil, toStatus(err)
		}
		a := s.table.Report(time.Now(), report)
		resp.UnknownSet, resp.Held, resp.Complete = a.UnknownSet, a.Held, a.Complete
		return resp, nil
	}
	return call(ctx, s.Server, leasedv1.Claims_ReportClaims_FullMethodName, req, decide)
}
