package transport

import (
	"context"
	"fmt"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// spendServer serves the spend ledger.
type spendServer struct {
	leasedv1.UnimplementedSpendServer
	*Server
	sizes *lru.Cache[uint64, *leasedv1.StoredSize]
}

// maxStoredSizes bounds the sizes that a leader remembers, which take about 170 bytes each.
const maxStoredSizes = 1 << 17

func newSpendServer(s *Server) *spendServer {
	sizes, _ := lru.New[uint64, *leasedv1.StoredSize](maxStoredSizes) // the size is positive
	return &spendServer{Server: s, sizes: sizes}
}

var _ leasedv1.SpendServer = (*spendServer)(nil)

// ReportSpend applies a report.
func (s *spendServer) ReportSpend(
	ctx context.Context, req *leasedv1.ReportSpendRequest,
) (*leasedv1.ReportSpendResponse, error) {
	report, err := wire.DecodeSpendReport(req)
	if err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.ReportSpendResponse, error) {
		res, err := s.commit(ctx, fsm.Command{Spend: report}, "report spend")
		if err != nil {
			return nil, err
		}
		return &leasedv1.ReportSpendResponse{DriftPpm: s.driftPPM,
			Decisions: wire.EncodeSpendDecisions(res.Spend.Decisions)}, nil
	}
	return call(ctx, s.Server, leasedv1.Spend_ReportSpend_FullMethodName, req, decide)
}

// GetSpendJob reads a job.
func (s *spendServer) GetSpendJob(
	ctx context.Context, req *leasedv1.GetSpendJobRequest,
) (*leasedv1.GetSpendJobResponse, error) {
	id, err := wire.DecodeSpendID("job", req.GetJob())
	if err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.GetSpendJobResponse, error) {
		resp := &leasedv1.GetSpendJobResponse{}
		err := s.coordinator.Read(ctx, func(st *fsm.State, _ budget.Instant) {
			note, accounts := st.SpendJob(id)
			resp.Note, resp.Open = note, len(accounts) > 0
		})
		if err != nil {
			return nil, toStatus(err)
		}
		return resp, nil
	}
	return call(ctx, s.Server, leasedv1.Spend_GetSpendJob_FullMethodName, req, decide)
}

// ExchangeSizes stores and reads sizes. They are not in the log, because a request whose size is
// lost only reserves more.
func (s *spendServer) ExchangeSizes(
	ctx context.Context, req *leasedv1.ExchangeSizesRequest,
) (*leasedv1.ExchangeSizesResponse, error) {
	if n := max(len(req.GetSizes()), len(req.GetIds())); n > spend.MaxSizes {
		return nil, invalid(fmt.Errorf("sizes or ids: are %d, must be at most %d", n, spend.MaxSizes))
	}
	decide := func(context.Context) (*leasedv1.ExchangeSizesResponse, error) {
		for _, size := range req.GetSizes() { // a copy, without the unknown fields
			s.sizes.Add(size.GetId(),
				&leasedv1.StoredSize{Id: size.GetId(), Likely: size.GetLikely(), Most: size.GetMost()})
		}
		resp := &leasedv1.ExchangeSizesResponse{}
		for _, id := range req.GetIds() {
			if size, ok := s.sizes.Get(id); ok {
				resp.Sizes = append(resp.Sizes, size)
			}
		}
		return resp, nil
	}
	return call(ctx, s.Server, leasedv1.Spend_ExchangeSizes_FullMethodName, req, decide)
}

// forbidSpend marks the items of a report whose accounts the caller may not use, so that they do
// not keep back the others. It returns the finding for one of them, for the log.
func forbidSpend(g access.Grants, st *fsm.State, r *spend.Report) (found finding) {
	forbidden := func(name, key string, labels budget.Labels) bool {
		if g.MayLease(name, labelsOf(key, labels)) {
			return false
		}
		found = finding{what: fmt.Sprintf("spend money from budget %q", name)}
		return true
	}
	for i := range r.Asks {
		a := &r.Asks[i]
		a.Forbidden = forbidden(a.Account.Budget, a.Account.Key, a.Account.Labels)
	}
	for i := range r.Entries {
		e := &r.Entries[i]
		if e.Forbidden = forbidden(e.Account.Budget, e.Account.Key, e.Account.Labels); e.EndsJob {
			_, accounts := st.SpendJob(*e.Job)
			for _, a := range accounts {
				e.Forbidden = e.Forbidden || forbidden(a.Budget, a.Key, a.Labels)
			}
		}
	}
	return found
}
