package toolcmd

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
)

const (
	// slotsLimiters limiters share three slots, and run slotsJobs jobs each.
	slotsLimiters = 4
	slotsJobs     = 4
	slotsPer      = 600 * time.Millisecond
)

const slotsBudget = `budgets:
- {name: work, limits: [{metric: jobs, kind: slots, amount: 3, per: 600ms}]}
`

// useSlots runs limiters that compete for the slots, and then one that holds them all.
func useSlots(ctx context.Context, _ *testing.T, c *client.Client) error {
	var g errgroup.Group
	for range slotsLimiters {
		g.Go(func() error { return runJobs(ctx, c) })
	}
	return errors.Join(g.Wait(), holdAllSlots(ctx, c))
}

// runJobs runs one limiter's jobs in sequence, and closes the limiter.
func runJobs(ctx context.Context, c *client.Client) error {
	l, err := c.Limiter(ctx, "work")
	if err != nil {
		return err
	}
	for range slotsJobs {
		s, err := l.AcquireSlot(ctx)
		if err != nil {
			return err
		}
		clitest.Sleep(slotsPer / 20)
		if err := s.Err(); err != nil {
			return err
		}
		s.Release()
	}
	return l.Close(ctx)
}

// holdAllSlots holds all slots for several heartbeats, releases one, and returns with the others in
// use.
func holdAllSlots(ctx context.Context, c *client.Client) error {
	l, err := c.Limiter(ctx, "work")
	if err != nil {
		return err
	}
	two, err := l.AcquireSlotCost(ctx, client.Cost{"jobs": 2})
	if err != nil {
		return err
	}
	one, err := l.AcquireSlot(ctx)
	if err != nil {
		return err
	}
	clitest.Sleep(2 * slotsPer)
	one.Release()
	clitest.Sleep(slotsPer)
	return two.Err()
}

// TestSlotsAreRecorded: the trace of limiters on slots is valid, and shows all slots in use.
func TestSlotsAreRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leased(t, "", "trace", "check", record(t, slotsBudget, useSlots).write(t)).WantOut(t,
			`VALID: .*\nBusiest at any time: work, 3 of 3 jobs held at once\.\n.*`)
	})
}
