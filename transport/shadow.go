package transport

import (
	"context"
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/shadow"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// shadowServer receives the clients' reports of shadow traffic.
type shadowServer struct {
	leasedv1.UnimplementedShadowServer
	*Server
}

var _ leasedv1.ShadowServer = (*shadowServer)(nil)

// ReportShadow applies a shadow report.
func (s *shadowServer) ReportShadow(
	ctx context.Context, req *leasedv1.ReportShadowRequest,
) (*leasedv1.ReportShadowResponse, error) {
	report, err := wire.DecodeShadowReport(req)
	if err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.ReportShadowResponse, error) {
		if _, err := s.commit(ctx, fsm.Command{Shadow: report}, "report shadow traffic"); err != nil {
			return nil, err
		}
		return &leasedv1.ReportShadowResponse{}, nil
	}
	return call(ctx, s.Server, leasedv1.Shadow_ReportShadow_FullMethodName, req, decide)
}

// dropForbiddenEntries removes the entries whose accounts the caller may not use, so that the
// others still count. It returns the finding for one of them, for the log.
func dropForbiddenEntries(g access.Grants, r *shadow.Report) (found finding) {
	r.Entries = slices.DeleteFunc(slices.Clone(r.Entries), func(e shadow.Entry) bool {
		if g.MayLease(e.Account.Budget, labelsOf(e.Account.Key, e.Account.Labels)) {
			return false
		}
		found = finding{what: fmt.Sprintf("report shadow traffic of budget %.128q", e.Account.Budget)}
		return true
	})
	return found
}
