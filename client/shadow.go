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

// recordsShadow reports whether an admission belongs in the shadow report.
func (s *setup) recordsShadow(v Verdict) bool {
	p := s.policy.Load()
	return v == Shadowed || p != nil && p.Shadow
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
		a := s.standalone
		if s.keys != nil {
			a = keyOf(id).account()
		}
		return shadow.Account{Budget: s.budget, Key: a.key, Labels: budget.LabelsOf(a.labels)}
	}, cost, o, age)
}

// shadowOutcome converts a decision that was made under a layout.
func (s *setup) shadowOutcome(lay *layout, d Decision) recorder.Outcome {
	o := recorder.Outcome{Verdict: recorder.Denied, Limit: -1, Unmetered: d.Verdict != Allowed}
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

// recordAdmissionLocked follows holdLocked. A reservation is recorded when its usage is known, and
// not at all if it is canceled.
func (l *Limiter) recordAdmissionLocked(h held, cost lease.Cost, d Decision) {
	if o := l.shadowOutcome(l.layout, d); h.reservation != nil {
		h.reservation.holds.shadow = o
	} else {
		l.recordShadow(l.layout, l.key.id, cost, o, 0)
	}
}

// recordUsageLocked records a reservation once, if it was admitted in shadow mode.
func (l *Limiter) recordUsageLocked(h *holding, actual Cost) {
	if h.shadow.Verdict == 0 {
		return
	}
	used := make(lease.Cost, len(h.layout.Limits()))
	if h.layout.ResolveUsage(used, h.of.cost, actual) != nil {
		used = h.reserved()
	}
	age := l.reservationLifetime - time.Duration(h.overAt-l.clock.now().Mono)
	l.recordShadow(h.layout, l.key.id, used, h.shadow, age)
	h.shadow = recorder.Outcome{}
}

// recordWithoutLimiter records a request that shadow mode has admitted although there was no room
// for its key.
func (k Key) recordWithoutLimiter(r Request, d Decision) {
	lay := k.of.parent.terms.Load().layout
	if cost := make(lease.Cost, len(lay.Limits())); lay.resolve(cost, r, held{}) == nil {
		k.of.recordShadow(lay, k.id, cost, k.of.shadowOutcome(lay, d), 0)
	}
}

// recordShadow records a part that neither a Limiter nor a direct decision has admitted.
func (p *part) recordShadow(d Decision, o recorder.Outcome) {
	lay := p.layout()
	cost, err := p.resolve(make(lease.Cost, len(lay.Limits())), lay)
	if err == nil && (p.Limiter != nil || p.Key.isValid()) {
		decided := p.owner.shadowOutcome(lay, d)
		o.Verdict, o.Limit = decided.Verdict, decided.Limit
		p.owner.recordShadow(lay, p.key(), cost, o, 0)
	}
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
