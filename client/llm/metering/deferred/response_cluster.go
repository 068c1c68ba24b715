package deferred

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/internal/recorder"
	"github.com/leased-io/leased/client/llm/dialect"
)

// hold is the cluster reservation of one account.
type hold struct {
	cluster client.Reservations
	id      client.ReservationID
	cost    client.Cost
	// local is the account's own reservation, if that still holds the estimate.
	local *client.Reservation
}

// moveToCluster replaces the response's reservations with reservations in the cluster. It skips
// those that the cluster cannot hold, such as an estimate that does not fit twice. Only this
// process can then settle them: another would add the usage to an estimate that it cannot refund.
func (b *trackedResponse) moveToCluster() {
	ctx, cancel := context.WithTimeout(context.Background(), clusterTimeout)
	defer cancel()
	b.holds = make([]*hold, len(b.Accounts))
	moved := 0
	for i, a := range b.Accounts {
		l, ok := a.Limiter.(clusterLimiter)
		cost := usageMetrics(a.Cost)
		if !ok || len(cost) == 0 {
			continue
		}
		h := &hold{cluster: l.Reservations(), id: responseID(b.key, b.Model, moved), cost: cost,
			local: a.Reservation}
		if err := h.reserve(ctx, &a.Status); err == nil {
			_ = h.refundLocal() // if that fails, the estimate stays charged
			b.holds[i] = h
			moved++
		} else if errors.Is(err, client.ErrUnavailable) || ctx.Err() != nil {
			b.holds[i] = h // the reservation may exist
			break
		}
	}
}

// usageMetrics returns the metrics of a cost that depend on the response, each at least 1, because
// the cluster settles only metrics that were reserved.
func usageMetrics(cost client.Cost) client.Cost {
	usage := client.Cost{}
	for _, name := range dialect.Metrics() {
		n, ok := cost[name]
		if ok && name != dialect.Requests && name != dialect.CountingRequests &&
			name != dialect.QueuedKilotokens {
			usage[name] = max(n, 1)
		}
	}
	return usage
}

func (h *hold) reserve(ctx context.Context, account *client.Status) error {
	_, err := h.cluster.TryReserve(recorder.HonorShadowMode(ctx), h.id, account.Budget, h.cost,
		reservationOptions(account)...)
	return err
}

// refundLocal settles the local reservation with only the metrics that the cluster does not hold.
func (h *hold) refundLocal() error {
	refund := client.Cost{}
	for name := range h.cost {
		refund[name] = 0
	}
	local := h.local
	h.local = nil
	return local.Settle(refund)
}

// settle charges the final cost, unless another process has. It waits for the cluster.
func (h *hold) settle(ctx context.Context, cost client.Cost) error {
	used := maps.Clone(cost)
	maps.DeleteFunc(used, func(name string, _ int64) bool { return h.cost[name] == 0 })
	_, err := h.cluster.Settle(ctx, h.id, used)
	switch {
	case errors.Is(err, client.ErrUnknownReservation) && h.local != nil:
		return h.local.Settle(cost)
	case err != nil && !errors.Is(err, client.ErrSettled):
		return err
	case h.local != nil:
		return h.refundLocal()
	}
	return nil
}

// settleInCluster settles the reservations of a response that another process has created. The
// error is client.ErrUnknownReservation if no more are found.
func (r Retrieval) settleInCluster(
	ctx context.Context, key responseKey, family string, result dialect.Result,
) error {
	cluster, ok := clusterOf(r.Accounts(ctx, family))
	if !ok || !result.Reported {
		return nil
	}
	// The reply names a snapshot even if the request named an alias, which is usually the family.
	var err error
	for _, model := range slices.Compact([]string{result.Model, family}) {
		finalCost := func(reserved client.Cost) (client.Cost, error) {
			return r.FinalCost(model, family, result.Usage, reserved)
		}
		for n := 0; ; n++ { // each iteration needs a reservation, and ctx has a deadline
			if err = settleHeld(ctx, cluster, responseID(key, model, n), finalCost); err != nil {
				break
			}
		}
		if !errors.Is(err, client.ErrUnknownReservation) {
			break
		}
	}
	return err
}

// settleHeld settles a reservation in the cluster, if that is still open.
func settleHeld(ctx context.Context, cluster client.Reservations, id client.ReservationID,
	finalCost func(reserved client.Cost) (client.Cost, error),
) error {
	held, err := cluster.Get(ctx, id)
	if err != nil || held.State != client.ReservationOpen {
		return err
	}
	cost, err := finalCost(held.Cost)
	if err != nil {
		return err
	}
	if _, err = cluster.Settle(ctx, id, cost); errors.Is(err, client.ErrSettled) {
		return nil
	}
	return err
}

// clusterOf returns the reservations client of any of the accounts.
func clusterOf(accounts []Account) (client.Reservations, bool) {
	for _, a := range accounts {
		if l, ok := a.Limiter.(clusterLimiter); ok {
			return l.Reservations(), true
		}
	}
	return client.Reservations{}, false
}
