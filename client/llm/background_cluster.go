package llm

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/core/budget"
)

// The cluster reservations of a background response have IDs that any transport can derive from the
// provider's reply. The cluster accepts only the first settlement of each. So the response is
// charged once, to the accounts that created it, regardless of who retrieves it and how often.

// reservationID returns the ID of the response's n-th reservation. It includes the model, so that a
// transport finds the reservation only if it uses the same price as the one that created it.
func (k responseKey) reservationID(model string, n int) client.ReservationID {
	sum := sha256.Sum256(fmt.Appendf(nil, "background response %q %q %q %d", k.host, k.id, model, n))
	return client.ReservationID(hex.EncodeToString(sum[:16]))
}

// hold is the cluster reservation of one account.
type hold struct {
	cluster client.Reservations
	id      client.ReservationID
	cost    client.Cost
	// local is the account's own reservation, if that still holds the estimate.
	local *client.Reservation
}

// moveToCluster replaces the request's reservations with reservations in the cluster. It skips
// those that the cluster cannot hold, which only this process can then settle.
func (c *metered) moveToCluster(key responseKey) map[*account]*hold {
	ctx, cancel := context.WithTimeout(context.Background(), decisionTime)
	defer cancel()
	holds := make(map[*account]*hold)
	for _, a := range c.accounts {
		l, ok := a.limiter.(reserver)
		cost := usageMetrics(a.cost)
		if !ok || len(cost) == 0 || hasSlots(&a.status) ||
			a.upstream && c.transport.dialect().Charge.Keeps {
			continue
		}
		h := &hold{cluster: l.Reservations(), id: key.reservationID(c.request.Model, len(holds)),
			cost: cost, local: a.reservation}
		err := h.reserve(ctx, &a.status)
		if err == nil {
			_ = h.refundLocal() // if that fails, the estimate stays charged
		} else if errors.Is(err, client.ErrDenied) || errors.Is(err, client.ErrTooLarge) {
			// The estimate does not fit twice. It stays in this process, and a minimal reservation
			// receives the usage.
			for name := range cost {
				cost[name] = 1
			}
			err = h.reserve(ctx, &a.status)
		}
		if err == nil {
			holds[a] = h
		} else if errors.Is(err, client.ErrUnavailable) || ctx.Err() != nil {
			holds[a] = h // the reservation may exist
			break
		}
	}
	return holds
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

func hasSlots(status *client.Status) bool {
	return slices.ContainsFunc(status.Limits,
		func(l client.LimitStatus) bool { return l.Kind == budget.KindSlots })
}

func (h *hold) reserve(ctx context.Context, account *client.Status) error {
	_, err := h.cluster.TryReserve(ctx, h.id, account.Budget, h.cost, client.WithKey(account.Key),
		client.WithLabels(account.Labels), client.ReservationLifetime(keptFor))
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

// settle charges the final cost, unless another transport has. It waits for the cluster.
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

// settleInCluster settles the reservations of a response that another transport has created. The
// error is client.ErrUnknownReservation if no more are found.
func (t *Transport) settleInCluster(
	ctx context.Context, key responseKey, result dialect.Result,
) error {
	family := t.dialect().Family(result.Model)
	cluster, ok := clusterOf(t.accounts(ctx, family))
	if !ok || !result.Reported {
		return nil
	}
	// The reply names a snapshot even if the request named an alias, which is usually the family.
	var err error
	for _, model := range slices.Compact([]string{result.Model, family}) {
		c := &metered{transport: t, request: dialect.Request{Model: model}, family: family}
		for n := 0; ; n++ { // each iteration needs a reservation, and ctx has a deadline
			if err = c.settleHeld(ctx, cluster, key.reservationID(model, n), result.Usage); err != nil {
				break
			}
		}
		if !errors.Is(err, client.ErrUnknownReservation) {
			break
		}
	}
	return err
}

// settleHeld charges a usage to a reservation in the cluster, if that is still open.
func (c *metered) settleHeld(
	ctx context.Context, cluster client.Reservations, id client.ReservationID, u dialect.Usage,
) error {
	held, err := cluster.Get(ctx, id)
	if err != nil || held.State != client.ReservationOpen {
		return err
	}
	price, err := c.price(u)
	if err != nil && held.Cost[dialect.Microdollars] > 0 {
		return err
	}
	a := &account{status: client.Status{Names: slices.Collect(maps.Keys(held.Cost))}}
	if _, err = cluster.Settle(ctx, id, c.cost(a, u, price)); errors.Is(err, client.ErrSettled) {
		return nil
	}
	return err
}

// clusterOf returns the reservations client of any of the accounts.
func clusterOf(accounts []*account) (client.Reservations, bool) {
	for _, a := range accounts {
		if l, ok := a.limiter.(reserver); ok {
			return l.Reservations(), true
		}
	}
	return client.Reservations{}, false
}

// clientClosed returns a channel that is closed with the accounts' client, or nil if it is unknown.
func clientClosed(accounts []*account) <-chan struct{} {
	if cluster, ok := clusterOf(accounts); ok {
		return cluster.Closed()
	}
	return nil
}
