package toolcmd

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

// pause separates the steps of a workload by more than the checker's slack.
const pause = 100 * time.Millisecond

// recording is a run of three nodes and a client that uses up a limit.
type recording struct {
	budgets string
	work    workload
	opts    []client.Option
}

// rateLimits has a limit of 100 a minute of each kind.
var rateLimits = map[string]string{
	"window":    "limits: [{metric: requests, amount: 100, per: 1m}]",
	"first-hit": "limits: [{metric: requests, amount: 100, per: 1m, first_hit: true}]",
	"calendar":  "limits: [{metric: requests, amount: 100, align: minute}]",
	"sliding":   "limits: [{metric: requests, kind: sliding, amount: 100, per: 1m}]",
	"bucket":    "limits: [{metric: requests, kind: bucket, amount: 100, per: 1m}]",
}

func apiBudget(fields string) string { return "budgets: [{name: api, " + fields + "}]" }

func parentBudgets(mode string) string {
	return fmt.Sprintf("budgets: [{name: org, mode: %[1]s, %[2]s}, "+
		"{name: api, keyed: true, parent: org, mode: %[1]s, %[2]s}]", mode, rateLimits["window"])
}

var recordings = func() map[string]recording {
	all := map[string]recording{
		"leased parent":  {budgets: parentBudgets("leased"), work: exhaustParent},
		"central parent": {budgets: parentBudgets("strict"), work: exhaustParent},
		"replaced":       {budgets: apiBudget(rateLimits["window"]), work: replaceLimit},
		"slots": {budgets: apiBudget("limits: [{metric: jobs, kind: slots, amount: 3, per: 2s}]"),
			work: holdSlots},
		"regional": {budgets: apiBudget("regional: {survive: 10s}, " + rateLimits["sliding"]),
			work: exhaustTwice, opts: []client.Option{client.Regional()}},
	}
	for kind, limits := range rateLimits {
		all["leased "+kind] = recording{budgets: apiBudget(limits), work: exhaustTwice}
		all["central "+kind] = recording{budgets: apiBudget("mode: strict, " + limits),
			work: exhaustTwice}
	}
	return all
}()

var recordedRuns = map[string]traceRun{}

// recorded returns a copy of the trace of a recording, which it makes once, in virtual time.
func recorded(t *testing.T, name string) traceRun {
	t.Helper()
	if recordedRuns[name] == nil {
		synctest.Test(t, func(t *testing.T) {
			r := recordings[name]
			recorder := newRecorder(t, r.budgets, testcluster.Config{Nodes: 3}, r.opts...)
			recordedRuns[name] = recorder.run(r.work)
		})
	}
	return recordedRuns[name].clone()
}

// decide is Decide on a strict budget. On any other it admits only from leases.
func decide(ctx context.Context, l *client.Limiter, n int64) (client.Decision, error) {
	if l.Status().Rules.Mode == budget.ModeStrict {
		return l.Decide(ctx, n)
	}
	for ; ctx.Err() == nil; clitest.Sleep(time.Millisecond) {
		if d := l.AllowN(n); d.Verdict != client.Pending {
			return d, nil
		}
	}
	return client.Decision{}, ctx.Err()
}

// exhaust admits one credit after the other until one is denied.
func exhaust(ctx context.Context, l *client.Limiter) error {
	defer clitest.Sleep(pause)
	for {
		clitest.Sleep(time.Millisecond)
		d, err := decide(ctx, l, 1)
		if err != nil || d.Verdict == client.Denied {
			return err
		}
		if !d.Allowed() {
			return d.Err()
		}
	}
}

// admit opens a limiter, and admits a request for n credits.
func admit(
	ctx context.Context, c *client.Client, n int64, opts ...client.LimiterOption,
) (*client.Limiter, error) {
	defer clitest.Sleep(pause)
	l, err := c.Limiter(ctx, "api", opts...)
	if err != nil {
		return nil, err
	}
	d, err := decide(ctx, l, n)
	return l, errors.Join(err, d.Err())
}

// exhaustTwice uses up the limit in two periods. In the first one, a limiter returns the unused
// part of a reservation, and another one spends it.
func exhaustTwice(ctx context.Context, _ *testing.T, c *client.Client) error {
	first, err := c.Limiter(ctx, "api")
	if err != nil {
		return err
	}
	if first.Status().Rules.Mode != budget.ModeStrict {
		first.AllowN(30) // is pending, and leases the credits of the reservation
		clitest.Sleep(pause)
	}
	r, err := first.Reserve(ctx, client.Cost{"requests": 30})
	if err != nil {
		return err
	}
	if err := errors.Join(r.Settle(client.Cost{"requests": 10}), first.Close(ctx)); err != nil {
		return err
	}
	clitest.Sleep(pause)
	second, err := admit(ctx, c, 10)
	if err != nil {
		return err
	}
	err = exhaust(ctx, second)
	clitest.Sleep(80 * time.Second)
	return errors.Join(err, exhaust(ctx, second))
}

// exhaustParent uses up the parent's limit with two keys.
func exhaustParent(ctx context.Context, _ *testing.T, c *client.Client) error {
	ann, err := admit(ctx, c, 60, client.WithKey("ann"), client.WithoutPrefetch())
	if err != nil {
		return err
	}
	if err := ann.Close(ctx); err != nil {
		return err
	}
	_, err = admit(ctx, c, 40, client.WithKey("bob"), client.WithoutPrefetch())
	return err
}

// replaceLimit replaces the limit by one with another period while a lease is out, and then uses
// up the new limit.
func replaceLimit(ctx context.Context, t *testing.T, c *client.Client) error {
	if _, err := admit(ctx, c, 10); err != nil {
		return err
	}
	leased(t, apiBudget("limits: [{metric: requests, amount: 100, per: 2m}]"),
		"budget", "apply", "-f", "-", "--yes").WantOut(t, ".*")
	clitest.Sleep(pause)
	l, err := admit(ctx, c, 10)
	if err != nil {
		return err
	}
	return exhaust(ctx, l)
}

// holdSlots has one limiter hold two slots and another one the third, for several heartbeats. The
// first then releases its slots, and the second takes them too.
func holdSlots(ctx context.Context, _ *testing.T, c *client.Client) error {
	first, err := c.Limiter(ctx, "api", client.WithoutPrefetch())
	if err != nil {
		return err
	}
	second, err := c.Limiter(ctx, "api", client.WithoutPrefetch())
	if err != nil {
		return err
	}
	two, err := first.AcquireSlotCost(ctx, client.Cost{"jobs": 2})
	if err != nil {
		return err
	}
	clitest.Sleep(pause)
	third, err := second.AcquireSlot(ctx)
	if err != nil {
		return err
	}
	clitest.Sleep(3 * time.Second)
	two.Release()
	if _, err := second.AcquireSlotCost(ctx, client.Cost{"jobs": 2}); err != nil {
		return err
	}
	clitest.Sleep(3 * time.Second)
	return third.Err()
}
