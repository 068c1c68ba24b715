package transport

import (
	"context"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// creditsServer resets and credits accounts.
type creditsServer struct {
	leasedv1.UnimplementedCreditsServer
	*Server
}

var _ leasedv1.CreditsServer = (*creditsServer)(nil)

// CreditAccount resets or credits one key's accounts.
func (s *creditsServer) CreditAccount(
	ctx context.Context, req *leasedv1.CreditAccountRequest,
) (*leasedv1.CreditAccountResponse, error) {
	credit, err := parseCredit(req)
	if err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.CreditAccountResponse, error) {
		res, err := s.commit(ctx, fsm.Command{Credit: &credit},
			fmt.Sprintf("credit budget %q", credit.Budget))
		if err != nil {
			return nil, err
		}
		resp := &leasedv1.CreditAccountResponse{Repeated: !res.Changed}
		for _, c := range res.Credited {
			resp.Limits = append(resp.Limits, &leasedv1.LimitCredit{Limit: wire.EncodeLimit(c.Limit),
				Credited: int64(c.Credited), Debt: int64(c.Debt), LeftBefore: int64(c.Before),
				Left: int64(c.Left)})
		}
		return resp, nil
	}
	return call(ctx, s.Server, leasedv1.Credits_CreditAccount_FullMethodName, req, decide)
}

func parseCredit(req *leasedv1.CreditAccountRequest) (fsm.Credit, error) {
	if err := wire.CheckKnown("credit", req); err != nil {
		return fsm.Credit{}, err
	}
	if err := checkName("budget", req.GetBudget()); err != nil {
		return fsm.Credit{}, err
	}
	labels, err := wire.DecodeLabels(req.GetKey(), req.GetLabels())
	if err != nil {
		return fsm.Credit{}, err
	}
	c := fsm.Credit{ID: req.GetId(), Budget: req.GetBudget(), Key: req.GetKey(), Labels: labels,
		Metric: req.GetMetric(), Per: time.Duration(req.GetPerNanos()), Kind: budget.Kind(req.GetKind()),
		Zone: req.GetZone(), Amount: budget.Credits(req.GetAmount()), Reset: req.GetResetUsage(),
		Refund: req.GetRefund()}
	return c, c.Validate()
}
