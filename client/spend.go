package client

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// This file connects the spend ledger (package wallet) to the client's cluster and limiters.

// spendCloseTime bounds closeSpend. It covers a leader election, since unreported spend is lost.
const spendCloseTime = 5 * time.Second

func (c *Client) closeSpend(ctx context.Context) error {
	ctx, cancel := closingContext(ctx, spendCloseTime)
	defer cancel()
	if err := c.spend.Close(ctx); err != nil {
		return rpc.Errorf("%w: %w", ErrUnavailable, err)
	}
	return nil
}

func (h handle) wallet() *wallet.Wallet {
	if h.setup == nil || h.isAmbiguous() {
		return nil
	}
	id := wallet.ID{Budget: h.budget, Key: h.standaloneID, Priority: h.standalone.priority}
	if h.keys != nil {
		id.Key, id.Priority = h.id, h.keys.options.priority
	}
	return &wallet.Wallet{Reporter: h.client.spend, Policy: &spendPolicy{h}, Depth: h.client.depth,
		ID: id, Account: func() spend.Account {
			a := h.account()
			return spend.Account{Budget: h.budget, Key: a.key, Labels: budget.LabelsOf(a.labels),
				Priority: id.Priority, Amount: a.amount}
		}}
}

func (c *Client) newSpendReporter() *wallet.Reporter {
	return wallet.NewReporter(wallet.Config{Send: c.reportSpend, Job: c.getSpendJob,
		ExchangeSizes: c.exchangeSizes, Now: c.clock.now, Logger: c.log})
}

// reportSpend implements wallet.Config.Send.
func (c *Client) reportSpend(
	ctx context.Context, r *spend.Report, made lease.Reading,
) (out wallet.Response, err error) {
	err = c.callSpend(ctx, func(ctx context.Context, node leasedv1.SpendClient) error {
		out.Sent = c.clock.now() // R7
		req := wire.EncodeSpendReport(r, time.Duration(max(0, out.Sent.Mono-made.Mono)))
		resp, err := node.ReportSpend(ctx, req)
		if err != nil {
			return err
		}
		out.DriftPPM = max(c.driftPPM, resp.GetDriftPpm())
		out.Decisions, err = wire.DecodeSpendDecisions(resp.GetDecisions(), len(r.Asks))
		return err
	})
	return out, err
}

// getSpendJob implements wallet.Config.Job. It does not wait in an outage.
func (c *Client) getSpendJob(ctx context.Context, id spend.JobID) (string, bool, error) {
	ctx, cancel := c.UntilOutage(ctx)
	defer cancel()
	var resp *leasedv1.GetSpendJobResponse
	err := c.callSpend(ctx, func(ctx context.Context, node leasedv1.SpendClient) (err error) {
		resp, err = node.GetSpendJob(ctx, &leasedv1.GetSpendJobRequest{Job: id[:]})
		return err
	})
	return resp.GetNote(), resp.GetOpen(), err
}

// exchangeSizes implements wallet.Config.ExchangeSizes. It does not wait in an outage.
func (c *Client) exchangeSizes(
	ctx context.Context, sizes []spend.Size, ids []uint64,
) (found []spend.Size, err error) {
	ctx, cancel := c.UntilOutage(ctx)
	defer cancel()
	req := &leasedv1.ExchangeSizesRequest{Ids: ids}
	for _, s := range sizes {
		req.Sizes = append(req.Sizes, &leasedv1.StoredSize{Id: s.ID, Likely: s.Likely, Most: s.Most})
	}
	err = c.callSpend(ctx, func(ctx context.Context, node leasedv1.SpendClient) error {
		resp, err := node.ExchangeSizes(ctx, req)
		if status.Code(err) == codes.Unimplemented { // a node of 0.5.0 has not failed
			return nil
		}
		for _, s := range resp.GetSizes() {
			found = append(found, spend.Size{ID: s.GetId(), Likely: s.GetLikely(), Most: s.GetMost()})
		}
		return err
	})
	return found, err
}

func (c *Client) callSpend(
	ctx context.Context, call func(context.Context, leasedv1.SpendClient) error,
) error {
	return c.cluster.Call(ctx, func(ctx context.Context, node *rpc.Node) error {
		return call(ctx, leasedv1.NewSpendClient(node))
	})
}
