//go:build version7

package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/node"
)

// writeViolations leaves a node whose snapshot has the four states that release 88e7013e could
// write and not read, and a backup of it. Later cluster versions do not produce them.
func writeViolations(out string) error {
	if fsm.LatestVersion != 7 {
		return nil
	}
	ctx, clock := context.Background(), &clocks{began: time.Now()}
	dir := filepath.Join(out, "violations")
	nodes, err := start(dir, "", clock, []string{node.LogStoreBolt}, true)
	if err != nil {
		return err
	}
	c, err := client.New([]string{nodes[0].APIAddr()})
	if err != nil {
		return err
	}
	defer c.Close(ctx)
	s := &steps{ctx: ctx, c: c}
	put := func(name, limit, plans string) {
		s.note(putAll(ctx, c, fmt.Sprintf("budgets: [{name: %s, keyed: true, plans: {%s}, "+
			"limits: [{metric: calls, kind: bucket, %s}]}]", name, plans, limit)))
	}
	put("overridden", "amount: 600, per: 1m", "free: [{metric: calls, amount: 10, burst: 60}]")
	_, err = c.SetLimit(ctx, "overridden",
		client.LimitSetting{Metric: "calls", Amount: 2400, Burst: 600})
	s.note(err)

	put("blocked", "amount: 600, per: 1m, burst: 50", "")
	put("blocked", "amount: 0, per: 1m", "paid: [{metric: calls, amount: 100, burst: 200}]")

	for range 3 {
		for i := range 16 {
			put("edited", fmt.Sprintf("amount: %d, per: 1h", 1000+i), "pro: []")
		}
		put("edited", "amount: 1000, per: 1h", "pro: [{metric: calls, amount: 5000}]")
	}

	put("largest", fmt.Sprintf("amount: %d, per: 1d", budget.MaxAmount), "")
	_, err = c.Reservations().TryReserve(ctx, client.NewReservationID(), "largest",
		client.Cost{"calls": 10}, client.WithKey("k"))
	s.note(err)
	_, err = c.Admin().ResetAccount(ctx, "largest", admin.CreditTarget{Key: "k", ID: "ticket"})
	s.note(err)

	for range 120 { // entries without effect, so that a snapshot is due
		put("blocked", "amount: 0, per: 1m", "paid: [{metric: calls, amount: 100, burst: 200}]")
		time.Sleep(time.Millisecond)
	}
	b, err := c.Backup(ctx)
	time.Sleep(500 * time.Millisecond)
	nodes[0].Kill()
	return errors.Join(s.err, err, pack(dir, "backup.json", b.Encode()))
}
