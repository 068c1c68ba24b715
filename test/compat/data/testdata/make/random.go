package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
)

// randomSteps take about ten seconds, so that windows roll, debts are repaid and reservations
// expire between them.
const randomSteps = 700

// randomCommands mixes edits, overrides, reservations and limiters on budgets with short periods.
// It deletes these budgets at the end, because their status depends on when it is read.
func randomCommands(ctx context.Context, c *client.Client, address string) error {
	r, s := rand.New(rand.NewPCG(1, 2)), &steps{ctx: ctx, c: c}
	budgets := []string{"random-parent", "random-child", "random-shared", "random-plain"}
	for _, name := range budgets {
		_, err := c.Admin().PutBudget(ctx, randomBudget(r, name))
		s.note(err)
	}
	fleet, err := connect(address)
	if err != nil {
		return err
	}
	var limiters []*client.Limiter
	for i := range 8 {
		name := budgets[i%len(budgets)]
		l, err := fleet.Limiter(ctx, name, randomAccount(r, name)...)
		if err != nil {
			return err
		}
		limiters = append(limiters, l)
	}
	ids := []client.ReservationID{client.NewReservationID()}
	for range randomSteps {
		time.Sleep(10 * time.Millisecond)
		name, recent := budgets[r.IntN(len(budgets))], ids[max(0, len(ids)-1-r.IntN(6))]
		lifetime := client.ReservationLifetime(time.Duration(1+r.IntN(3)) * time.Second)
		opts := append(randomAccount(r, name), lifetime)
		limiters[r.IntN(len(limiters))].AllowN(1 + r.Int64N(4))
		var err error
		switch p := r.IntN(100); {
		case p < 40:
			ids = append(ids, s.reserve(name, 1+r.Int64N(40), opts...))
		case p < 52:
			ids = append(ids, client.NewReservationID())
			_, err = c.Reservations().Replace(ctx, recent, ids[len(ids)-1], name,
				client.Cost{"tokens": 1 + r.Int64N(120)}, opts...)
		case p < 72:
			s.settle(recent, r.Int64N(40))
		case p < 80:
			s.settle(recent, r.Int64N(1000))
		case p < 86:
			err = c.Reservations().Cancel(ctx, recent)
		case p < 92:
			_, err = c.Admin().SetLimit(ctx, name, admin.LimitSetting{Metric: "tokens",
				Kind: budget.KindWindow, For: time.Second,
				Amount: budget.Credits(100 * r.IntN(4))})
			if errors.Is(err, client.ErrInvalid) { // the budget has no such limit now, or two
				err = nil
			}
		case p < 94 && name != "random-parent":
			s.note(c.Admin().DeleteBudget(ctx, name))
			fallthrough
		default:
			_, err = c.Admin().PutBudget(ctx, randomBudget(r, name))
		}
		s.note(err)
	}
	s.note(fleet.Close(ctx))
	for _, name := range []string{"random-child", "random-parent", "random-shared", "random-plain"} {
		s.note(c.Admin().DeleteBudget(ctx, name))
	}
	return s.err
}

// randomBudget returns a budget with one or two limits of one metric.
func randomBudget(r *rand.Rand, name string) budget.Budget {
	b := budget.Budget{Name: name}
	kinds := []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket}
	periods := [][]time.Duration{{time.Second, 2 * time.Second}, {4 * time.Second, time.Hour}}
	for i := range 1 + r.IntN(2) {
		b.Limits = append(b.Limits, budget.Limit{Metric: "tokens", Kind: kinds[r.IntN(len(kinds))],
			Amount: budget.Credits((i + 1) * (150 + 50*r.IntN(4))), Per: periods[i][r.IntN(2)]})
	}
	switch name {
	case "random-child":
		b.Keyed, b.Parent = true, "random-parent"
	case "random-shared":
		b.Sharing = &budget.Sharing{By: "user"}
	}
	return b
}

func randomAccount(r *rand.Rand, name string) []client.LimiterOption {
	tenant := fmt.Sprint("tenant-", r.IntN(3))
	switch name {
	case "random-child":
		return []client.LimiterOption{client.WithKey(tenant)}
	case "random-shared":
		return []client.LimiterOption{client.WithLabels(names{"user": tenant})}
	}
	return nil
}
