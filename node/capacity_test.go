package node_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/test/testcluster"
)

// fullCluster has the least memory for accounts, and a budget "visitors" that has used it up.
type fullCluster struct {
	*testcluster.Cluster
	t        *testing.T
	client   *client.Client
	visitors *client.KeyedLimiter
}

func monthly(name string, mode budget.Mode) budget.Budget {
	b := budget.Budget{Name: name, Keyed: true,
		Limits: []budget.Limit{{Metric: "requests", Amount: 100, Per: 30 * 24 * time.Hour}}}
	b.Mode = mode
	return b
}

func longKey(i int) string { return fmt.Sprintf("%0*d", budget.MaxKeyLen, i) }

func withFullCluster(t *testing.T, test func(*fullCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &fullCluster{t: t, Cluster: testcluster.New(t, testcluster.Config{Nodes: 1,
			Configure: func(cfg *node.Config) { cfg.AccountMemory = fsm.MinAccountMemory }})}
		c.client = c.Client()
		c.visitors = c.open(monthly("visitors", budget.ModeLeased))
		c.pass(2 * time.Second) // the leader commits its setting
		var err error
		for first := 0; err == nil; first += 100 {
			var group errgroup.Group
			for i := range 100 {
				group.Go(func() error { return decide(c.t.Context(), c.visitors.For(longKey(first+i))) })
			}
			err = group.Wait()
		}
		if !errors.Is(err, admin.ErrFull) {
			t.Fatalf("fill the budget: %v", err)
		}
		test(c)
	})
}

func decide(ctx context.Context, key client.Key) error {
	d, err := key.Decide(ctx, 1)
	return errors.Join(err, d.Err())
}

func (c *fullCluster) put(b budget.Budget) {
	c.t.Helper()
	if _, err := c.client.Admin().PutBudget(c.t.Context(), b); err != nil {
		c.t.Fatal(err)
	}
}

func (c *fullCluster) open(b budget.Budget) *client.KeyedLimiter {
	c.t.Helper()
	c.put(b)
	keys, err := c.client.Keyed(c.t.Context(), b.Name)
	if err != nil {
		c.t.Fatal(err)
	}
	return keys
}

func (c *fullCluster) pass(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // in a synctest bubble
}

// requests has each way to ask for a credit.
func (c *fullCluster) requests(
	name string, keys *client.KeyedLimiter,
) map[string]func(context.Context, string) error {
	cost := client.Cost{"requests": 1}
	return map[string]func(context.Context, string) error{
		"Decide": func(ctx context.Context, key string) error { return decide(ctx, keys.For(key)) },
		"DecideReserve": func(ctx context.Context, key string) error {
			r, d, err := keys.For(key).DecideReserve(ctx, cost)
			if r != nil {
				err = r.Settle(cost)
			}
			return errors.Join(err, d.Err())
		},
		"Wait": func(ctx context.Context, key string) error { return keys.For(key).Wait(ctx, 1) },
		"Reserve": func(ctx context.Context, key string) error {
			r, err := keys.For(key).Reserve(ctx, cost)
			if err != nil {
				return err
			}
			return r.Settle(cost)
		},
		"AdmitAll": func(ctx context.Context, key string) error {
			part := client.Part{Key: keys.For(key), Request: client.Request{N: 1}}
			results, err := client.AdmitAll(ctx, part, part)
			if err != nil {
				return err
			}
			return results[0].Err()
		},
		"durable": func(ctx context.Context, key string) error {
			_, err := c.client.Reservations().Reserve(ctx, client.NewReservationID(), name, cost,
				client.WithKey(key))
			return err
		},
	}
}

// TestFullBudgetRejectsNewKeysAtOnce: such callers once waited for their timeout, in queues that
// the other budgets share, and each key then repeated its request for minutes.
func TestFullBudgetRejectsNewKeysAtOnce(t *testing.T) {
	withFullCluster(t, func(c *fullCluster) {
		logins := c.requests("login", c.open(monthly("login", budget.ModeLeased)))
		for name, request := range c.requests("visitors", c.visitors) {
			began := time.Now()
			ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
			err := request(ctx, name)
			cancel()
			if took := time.Since(began); !errors.Is(err, client.ErrNoRoom) || took > 100*time.Millisecond ||
				!errors.Is(err, client.ErrOverloaded) || !strings.Contains(err.Error(), "--account-memory") {
				c.t.Errorf("%s for a new key: got %v after %s", name, err, took)
			}
			if err := request(c.t.Context(), longKey(0)); err != nil {
				c.t.Errorf("%s for an existing key: %v", name, err)
			}
			if err := logins[name](c.t.Context(), name); err != nil {
				c.t.Errorf("%s in another budget: %v", name, err)
			}
		}
		c.pass(2 * time.Second)
		if s := c.visitors.For("DecideReserve").Status(); s.Opening || s.LastError != nil {
			c.t.Error("a rejected key is still open")
		}
		if err := c.visitors.Close(c.t.Context()); err != nil {
			c.t.Error(err)
		}
	})
}

func TestFullShadowBudgetRejectsNothing(t *testing.T) {
	withFullCluster(t, func(c *fullCluster) {
		c.put(monthly("visitors", budget.ModeShadow))
		child := monthly("child", budget.ModeLeased)
		child.Parent = "visitors"
		for name, keys := range map[string]*client.KeyedLimiter{"visitors": c.visitors,
			"child": c.open(child)} {
			c.pass(time.Second)
			for method, request := range c.requests(name, keys) {
				if err := request(c.t.Context(), name+method); err != nil {
					c.t.Errorf("%s on %s: %v", method, name, err)
				}
			}
		}
	})
}

// TestFullShadowBudgetCausesNoRequestLoop: the leader once told a limiter without an account to
// retry at once, because the key had all its credits left.
func TestFullShadowBudgetCausesNoRequestLoop(t *testing.T) {
	withFullCluster(t, func(c *fullCluster) {
		c.put(monthly("visitors", budget.ModeShadow))
		child := monthly("child", budget.ModeLeased)
		child.Parent = "visitors"
		entries := func() uint64 { return c.Node(c.Leader()).Status().Applied }
		for name, keys := range map[string]*client.KeyedLimiter{"visitors": c.visitors,
			"child": c.open(child)} {
			for method, request := range c.requests(name, keys) {
				before := entries()
				for range 5 {
					var group errgroup.Group
					for range 5 {
						group.Go(func() error { return request(c.t.Context(), name+method) })
					}
					if err := group.Wait(); err != nil {
						c.t.Fatalf("%s on %s: %v", method, name, err)
					}
					c.pass(time.Second)
				}
				if n := entries() - before; n > 200 {
					c.t.Fatalf("%s on %s: 25 requests caused %d log entries", method, name, n)
				}
			}
		}
	})
}

// TestFullShadowParentKeepsTheOrderOfWaiters: a waiter is denied by the parent when its turn in the
// child comes, and retries without the parent.
func TestFullShadowParentKeepsTheOrderOfWaiters(t *testing.T) {
	withFullCluster(t, func(c *fullCluster) {
		c.put(monthly("visitors", budget.ModeShadow))
		c.put(budget.Budget{Name: "child", Keyed: true, Parent: "visitors",
			Limits: []budget.Limit{{Metric: "requests", Amount: 1, Per: time.Minute}}})
		const waiters = 4
		admitted := make(chan int, waiters)
		for i := range waiters {
			keys, err := c.Client().Keyed(c.t.Context(), "child")
			if err != nil {
				c.t.Fatal(err)
			}
			go func() {
				if err := keys.For("new").Wait(c.t.Context(), 1); err != nil {
					c.t.Error(err)
				}
				admitted <- i
			}()
			c.pass(time.Second)
		}
		for want := range waiters {
			if got := <-admitted; got != want {
				c.t.Errorf("waiter %d was admitted in turn %d", got, want)
			}
		}
	})
}

func TestFullBudgetIsReportedUntilItIsShortened(t *testing.T) {
	withFullCluster(t, func(c *fullCluster) {
		warnings := func() string {
			c.pass(15 * time.Second)
			return strings.Join(c.Node(c.Leader()).Status().Warnings, "\n")
		}
		if got := warnings(); !strings.Contains(got, `budget "visitors" uses 7`) {
			c.t.Errorf("the warnings are %q", got)
		}
		shorter := monthly("visitors", budget.ModeLeased)
		shorter.Limits[0].Per = time.Second
		c.put(shorter)
		if got := warnings(); got != "" {
			c.t.Errorf("after the edit, the warnings are %q", got)
		}
		if err := decide(c.t.Context(), c.visitors.For("new")); err != nil {
			c.t.Errorf("after the edit: %v", err)
		}
	})
}

// TestSmallDefaultLeavesRoomForNewKeys: one node in a small container lowered the cluster's account
// memory below its usage, so that every node rejected new keys.
func TestSmallDefaultLeavesRoomForNewKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		small, explicit := "", false
		c := &fullCluster{t: t, Cluster: testcluster.New(t, testcluster.Config{Nodes: 3,
			Configure: func(cfg *node.Config) {
				if cfg.ID == small && explicit {
					cfg.AccountMemory = fsm.MinAccountMemory
				} else if cfg.ID == small {
					node.SetDefaultAccountMemory(cfg, fsm.MinAccountMemory)
				}
			}})}
		c.client = c.Client()
		c.visitors = c.open(monthly("visitors", budget.ModeLeased))
		var group errgroup.Group
		group.SetLimit(100)
		for i := range fsm.MinAccountMemory / budget.MaxKeyLen {
			group.Go(func() error { return decide(t.Context(), c.visitors.For(longKey(i))) })
		}
		if err := group.Wait(); err != nil {
			t.Fatal(err)
		}
		small = c.Follower()
		c.Restart(small)
		c.pass(5 * time.Second)
		if err := decide(t.Context(), c.visitors.For("first")); err != nil {
			t.Errorf("with a small default: %v", err)
		}
		explicit = true
		c.Restart(small)
		c.pass(5 * time.Second)
		if err := decide(t.Context(), c.visitors.For("second")); !errors.Is(err, client.ErrNoRoom) {
			t.Errorf("with a small setting: got %v, want ErrNoRoom", err)
		}
	})
}
