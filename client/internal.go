package client

import (
	"time"

	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/client/internal/recorder"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/cost"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

// The agent, the gateway, client/llm, client/metrics and clienttest need more than the public API.
// They get it from the methods named Internal, whose result types other modules cannot name.

// Internal is for the other packages of this module. Its result may change in any release.
func (c *Client) Internal() clientInternals { return clientInternals{c} }

// Internal is for the other packages of this module. Its result may change in any release.
func (h handle) Internal() internalapi.Limiter { return limiterInternals{h} }

// Internal is for the other packages of this module. Its result may change in any release.
func (r *Reservation) Internal() reservationInternals { return reservationInternals{r} }

// Internal is for the other packages of this module. Its result may change in any release.
func (p *OutagePolicy) Internal() policyInternals { return policyInternals{p} }

// clientInternals is the internal API of a client. The methods for clienttest are in
// testcontrol.go.
type clientInternals struct{ client *Client }

// Changes returns the tracker of the changes that were made through Admin, or nil.
func (in clientInternals) Changes() *rpc.ChangeTracker {
	if in.client.cluster == nil {
		return nil
	}
	return in.client.cluster.Changes
}

// Queues returns the tracker of the waiting calls, or nil.
func (in clientInternals) Queues() *queuedepth.Tracker { return in.client.depth }

// SpendReporter returns what reports the client's spend to the ledger, or nil for a nil client.
func (in clientInternals) SpendReporter() *wallet.Reporter {
	if in.client == nil {
		return nil
	}
	return in.client.spend
}

// CertificateExpiring reports whether a certificate of the client expires soon, or has expired.
func (in clientInternals) CertificateExpiring() bool {
	return in.client.cluster.CertificateExpiring()
}

// ClusterInfo identifies the client's cluster.
func (in clientInternals) ClusterInfo() rpc.Info { return in.client.cluster.Info() }

// ClusterMoves returns how often the client has moved to another cluster, modulo 256.
func (in clientInternals) ClusterMoves() int { return int(in.client.cluster.Generation()) }

// Totals returns what the limiters of each budget did, closed ones included.
func (in clientInternals) Totals() map[string]*budgetTotal { return in.client.totals() }

// WithoutBurstReserve returns the option for a limiter whose callers never use Allow.
func (clientInternals) WithoutBurstReserve() LimiterOption {
	return func(o *limiterOptions) { o.noBurstReserve = true }
}

// ForgetAfter returns the option of Keyed that sets how long a key may be idle before it is
// evicted. The time must be at least one second.
func (clientInternals) ForgetAfter(d time.Duration) LimiterOption {
	return func(o *limiterOptions) { o.forgetAfter = d }
}

// EvictAfter returns the option of Keyed that sets how long a key that holds credits must be idle
// before a new key may evict it at MaxKeys. A shorter time rejects fewer new keys, and causes more
// requests to the cluster. The time must be positive.
func (clientInternals) EvictAfter(d time.Duration) LimiterOption {
	return func(o *limiterOptions) { o.evictAfter = d }
}

// limiterInternals implements internalapi.Limiter.
type limiterInternals struct{ of handle }

func (in limiterInternals) Layout() *cost.Layout {
	if in.of.setup == nil {
		return &cost.Layout{}
	}
	return &in.of.currentLayout().Layout
}

func (in limiterInternals) Wallet() *wallet.Wallet { return in.of.wallet() }

func (in limiterInternals) Queues() *queuedepth.Tracker {
	if in.of.setup == nil {
		return nil
	}
	return in.of.client.depth
}

func (in limiterInternals) CancelHold(id [16]byte) {
	if in.of.setup != nil {
		(&hold{of: in.of, id: id}).settle(nil, true)
	}
}

func (in limiterInternals) RecordShadow(
	cost map[string]int64, rejection error, o recorder.Outcome,
) {
	h := in.of
	if h.setup == nil || !h.isValid() {
		return
	}
	lay := h.terms.Load().layout
	credits := make(lease.Cost, len(lay.Limits()))
	if lay.Empty() || lay.Resolve(credits, cost) == nil {
		decided := h.shadowOutcome(lay, decisionOfRejection(rejection), false)
		o.Verdict, o.Limit = decided.Verdict, decided.Limit
		h.recordShadow(lay, h.id, credits, o, 0)
	}
}

// reservationInternals is the internal API of a reservation, which may be nil.
type reservationInternals struct{ reservation *Reservation }

// KeepSlots has the reservation hold its slots beyond its lifetime, until Settle or Cancel.
func (in reservationInternals) KeepSlots() {
	if r := in.reservation; r != nil && r.slot != nil {
		r.keepsSlots.Store(true)
	}
}

// Abandon says that the caller of a named reservation is gone. Settle and Cancel then leave it to a
// retry that the cluster has admitted.
func (in reservationInternals) Abandon() {
	if r := in.reservation; r != nil && r.hold != nil {
		r.hold.abandon()
	}
}

// IsLeased reports whether leased credits have admitted the reservation, so that the cluster does
// not store it.
func (in reservationInternals) IsLeased() bool {
	return in.reservation != nil && in.reservation.cache != nil
}

// WouldReject reports whether only shadow mode has admitted the reservation.
func (in reservationInternals) WouldReject() bool {
	return in.reservation != nil && in.reservation.shadow.Verdict > recorder.Admitted
}

// policyInternals is the internal API of an outage policy.
type policyInternals struct{ policy *OutagePolicy }

// Shares returns a Share for each element of the policy's field Share, and the number by which
// amounts are divided. The caller must not modify them.
func (in policyInternals) Shares() (shares []cost.Share, divisor int64) {
	return in.policy.shares, max(1, int64(in.policy.rules.Share))
}
