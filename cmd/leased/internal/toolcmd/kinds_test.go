package toolcmd

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"golang.org/x/sync/errgroup"

	"github.com/leased-io/leased/client"
)

const (
	// kindsLimiters is the number of limiters on the sliding window, and on the bucket.
	kindsLimiters = 3
	// kindsAdmitted is the total that they admit from each: twice its capacity.
	kindsAdmitted = 120
)

// kindsBudgets has a sliding window and a bucket, which the workload keeps exhausted.
const kindsBudgets = `budgets:
- name: slides
  limits:
  - {metric: requests, kind: sliding, amount: 60, per: 1500ms, slots: 5}
- name: runs
  limits:
  - {metric: requests, kind: bucket, amount: 60, per: 3s, burst: 60}
- name: set
  limits:
  - {metric: requests, amount: 60, per: 3s}
`

// spendKinds uses both limits, while an override of a third one ends.
func spendKinds(ctx context.Context, t *testing.T, c *client.Client) error {
	t.Helper()
	leased(t, "", "budget", "set-limit", "set", "requests", "30", "--for", "500ms").WantOut(t, ".*")
	var g errgroup.Group
	for i := range 2 * kindsLimiters {
		g.Go(func() error { return spendKind(ctx, c, []string{"slides", "runs"}[i%2]) })
	}
	return g.Wait()
}

// spendKind admits one limiter's share, one credit at a time.
func spendKind(ctx context.Context, c *client.Client, budget string) error {
	l, err := c.Limiter(ctx, budget)
	if err != nil {
		return err
	}
	for i := range kindsAdmitted / kindsLimiters {
		if err := l.Wait(ctx, 1); err != nil {
			return fmt.Errorf("admission %d: %w", i, err)
		}
	}
	return nil
}

// TestKindsAreRecorded: the trace of a sliding limit and a bucket is valid, and shows that nearly
// all credits of an interval were used.
func TestKindsAreRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leased(t, "", "trace", "check", record(t, kindsBudgets, spendKinds).write(t)).WantOut(t,
			`VALID: .*\nBusiest at any time: \w+, (5[4-9]|60) of 60 requests .*`)
	})
}
