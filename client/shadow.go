package client

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/recorder"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/shadow"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// This file passes requests in shadow mode to the client's recorder. Shadow mode has no fast path,
// so each request is decided under a limiter's lock or directly.

// reportShadow implements recorder.Send.
func (c *Client) reportShadow(ctx context.Context, report func() *shadow.Report) error {
	return c.cluster.CallInBackground(ctx, func(ctx context.Context, node *rpc.Node) error {
		_, err := leasedv1.NewShadowClient(node).ReportShadow(ctx, wire.EncodeShadowReport(report()))
		return err
	})
}

// closeShadow sends the last report. It shares the deadline of closeSpend, which began at start.
func (c *Client) closeShadow(ctx context.Context, start time.Time) {
	ctx, cancel := closingContext(ctx, spendCloseTime-time.Since(start))
	defer cancel()
	if lost := c.shadow.Close(ctx); lost > 0 {
		c.log.Warn("requests in shadow mode were not reported to the cluster", keyRequests, lost)
	}
}

// recordShadow records a request of the key with an id, or of a standalone limiter.
func (s *setup) recordShadow(
	lay *layout, id string, cost lease.Cost, o recorder.Outcome, age time.Duration,
) {
	if lay.Mixed() {
		var buf [budget.MaxLimits]budget.Credits
		cost = lay.ShadowPart(buf[:0], cost)
	}
	s.client.shadow.Add(&lay.Layout, id, func() shadow.Account {
		a := s.handleOf(id).account()
		return shadow.Account{Budget: s.budget, Key: a.key, Labels: budget.LabelsOf(a.labels)}
	}, cost, o, age)
}

// shadowOutcome converts a decision that was made under a layout. The usage of an admission that
// has failed open reaches the cluster as a record.
func (s *setup) shadowOutcome(lay *layout, d Decision, failedOpen bool) recorder.Outcome {
	o := recorder.Outcome{Verdict: recorder.Denied, Limit: -1,
		Unmetered: d.Verdict != Allowed && !failedOpen}
	switch v := cmp.Or(d.Would, d.Verdict); {
	case v == Allowed, v == FailedOpen:
		o.Verdict = recorder.Admitted
	case v != Denied && v != TooLarge:
		o.Verdict = recorder.Undecided
	case d.Blocked:
		o.Verdict = recorder.Blocked
	default:
		for i, l := range lay.Limits() {
			if l.ID() == d.limitID() && lay.Owner(i, s.budget) == cmp.Or(d.LimitOf, s.budget) {
				o.Limit = int8(i)
			}
		}
	}
	return o
}

// decisionOfRejection converts the error of a durable reservation or of the spend ledger.
func decisionOfRejection(err error) Decision {
	if r, ok := errors.AsType[*wallet.Rejection](err); ok &&
		(r.Outcome == spend.Denied || r.Outcome == spend.TooLarge) {
		b := r.Balances[r.Limit]
		return Decision{Verdict: Denied, Decider: &Decider{LimitOf: b.Budget, Metric: b.Limit.Metric,
			Kind: b.Limit.Kind, Per: b.Limit.Per, Zone: b.Limit.Zone, Blocked: b.Limit.Blocked}}
	}
	if e, ok := errors.AsType[*DeniedError](err); ok {
		return Decision{Verdict: Denied,
			Decider: &Decider{LimitOf: e.LimitOf, Metric: e.Metric, Kind: e.Kind, Per: e.Per, Zone: e.Zone,
				Blocked: e.Blocked}}
	}
	if e, ok := errors.AsType[*TooLargeError](err); ok {
		return Decision{Verdict: TooLarge,
			Decider: &Decider{LimitOf: e.LimitOf, Metric: e.Metric, Kind: e.Kind, Per: e.Per, Zone: e.Zone}}
	}
	if err != nil {
		return Decision{Verdict: Unavailable}
	}
	return Decision{Verdict: Allowed}
}
