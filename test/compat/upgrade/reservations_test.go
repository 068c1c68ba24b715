//go:build integration

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// useReservations makes requests with intricate rules: a denied replacement, an overrun, and an
// edit of two limits of one metric. If the releases decided them differently, the trace would show
// that the replicas differ.
func (c *cluster) useReservations() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	must := func(_ any, err error) {
		c.t.Helper()
		if err != nil && !errors.Is(err, client.ErrDenied) {
			c.t.Fatal(err)
		}
	}
	c.rounds++
	name, r := fmt.Sprint("reserved-", c.rounds), c.client.Reservations()
	put := func(per time.Duration) {
		must(c.client.Admin().PutBudget(ctx, budget.Budget{Name: name, Limits: []budget.Limit{
			{Metric: "tokens", Amount: 100, Per: per}, {Metric: "tokens", Amount: 150, Per: 12 * per},
		}}))
	}
	put(time.Hour)
	a, b := client.NewReservationID(), client.NewReservationID()
	must(r.TryReserve(ctx, a, name, client.Cost{"tokens": 60}))
	must(r.TryReserve(ctx, b, name, client.Cost{"tokens": 40}))
	must(r.Replace(ctx, a, client.NewReservationID(), name, client.Cost{"tokens": 61}))
	must(r.Settle(ctx, b, client.Cost{"tokens": 500}))
	put(2 * time.Hour)
	must(r.TryReserve(ctx, client.NewReservationID(), name, client.Cost{"tokens": 50}))
}
