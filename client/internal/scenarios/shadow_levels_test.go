package scenarios

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/summary"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/tier"
	"github.com/leased-io/leased/trace"
)

// levelsCaller makes requests of cost 1 for one key of a child budget.
type levelsCaller struct {
	*client.Client
	budget string
	key    client.Key
	cost   client.Cost
	// account selects the same account as key.
	account client.LimiterOption
}

// levelsPaths has each way to obtain credits. A request that is admitted keeps them.
var levelsPaths = map[string]func(context.Context, levelsCaller) error{
	"direct": func(ctx context.Context, c levelsCaller) error {
		d, err := c.key.Decide(ctx, 1)
		return errors.Join(err, d.Err())
	},
	"allow": func(_ context.Context, c levelsCaller) error {
		d := c.key.Allow()
		for range 5 { // the key has no lease at first
			if d.Verdict == client.Pending {
				pass(100 * time.Millisecond)
				d = c.key.Allow()
			}
		}
		return d.Err()
	},
	"wait": func(ctx context.Context, c levelsCaller) error { return c.key.Wait(ctx, 1) },
	"reserve": func(ctx context.Context, c levelsCaller) error {
		r, err := c.key.Reserve(ctx, c.cost)
		if err != nil {
			return err
		}
		return r.Settle(nil)
	},
	"slot": func(ctx context.Context, c levelsCaller) error {
		_, d, err := c.key.DecideSlot(ctx)
		return errors.Join(err, d.Err())
	},
	"all": func(ctx context.Context, c levelsCaller) error {
		_, err := client.AdmitAll(ctx, client.Part{Key: c.key, Request: client.Request{N: 1}})
		return err
	},
	"durable": func(ctx context.Context, c levelsCaller) error {
		id := client.NewReservationID()
		_, err := c.Reservations().TryReserve(ctx, id, c.budget, c.cost, c.account)
		if err == nil {
			_, err = c.Reservations().Settle(ctx, id, nil)
		}
		return err
	},
	"spend": func(ctx context.Context, c levelsCaller) error {
		r, err := c.key.Internal().Wallet().Reserve(ctx, wallet.Request{Amount: 1, Exclusive: true})
		r.Settle(1, false)
		return err
	},
}

// level is a budget's mode and amount. An amount of 0 is a limit like any other in shadow mode.
type level struct {
	mode   budget.Mode
	amount budget.Credits
}

func (l level) budget(name, parent, path string) budget.Budget {
	limit := budget.Limit{Metric: spend.Cost, Amount: l.amount, Per: 24 * time.Hour}
	if path == "slot" {
		limit.Kind, limit.Per = budget.KindSlots, time.Minute
	}
	return budget.Budget{Name: name, Parent: parent, Keyed: true, Rules: budget.Rules{Mode: l.mode},
		Limits: []budget.Limit{limit.ZeroBlocks()}}
}

// TestShadowLevels checks on each path that only enforced levels and blocks deny, that shadow
// levels report what they would deny, and that the trace checker accepts all of it.
func TestShadowLevels(t *testing.T) {
	tier.Long(t)
	const shadow, enforced = budget.ModeShadow, budget.ModeLeased
	cases := []struct {
		child, parent level
		admitted      int64 // of 6
		wouldDeny     int64 // by the shadow level, or by the child if both are
	}{
		{level{enforced, 4}, level{enforced, 2}, 2, 0},
		{level{enforced, 4}, level{shadow, 2}, 4, 2},
		{level{enforced, 2}, level{shadow, 4}, 2, 0},
		{level{shadow, 2}, level{enforced, 4}, 4, 2},
		{level{shadow, 4}, level{enforced, 2}, 2, 0},
		{level{shadow, 0}, level{enforced, 4}, 4, 4},
		{level{shadow, 2}, level{shadow, 4}, 6, 4},
	}
	for _, regional := range []bool{false, true} {
		inTracedCluster(t, func(t *testing.T, w *nodesWorld, c *client.Client) {
			if regional {
				c = w.NewLink(time.Millisecond).Client(append(w.Options(t), client.Regional())...)
			}
			for path, request := range levelsPaths {
				if regional && (path == "slot" || path == "spend") {
					continue // a regional budget limits neither concurrency nor money
				}
				for i, tc := range cases {
					parent := tc.parent.budget(fmt.Sprint(path, "-parent", i), "", path)
					child := tc.child.budget(fmt.Sprint(path, "-child", i), parent.Name, path)
					if regional {
						makeRegional(&parent, &child)
					}
					w.Cluster.Put(parent, child)
					caller := newLevelsCaller(t, c, child.Name)
					caller.cost = client.Cost{child.Limits[0].Metric: 1}
					if got := caller.admitted(t, request, 6); got != tc.admitted {
						t.Errorf("%s, regional %t, %+v: admitted %d", path, regional, tc, got)
					}
					trial := child
					if tc.child.mode == enforced {
						trial = parent
					}
					// Allow counts requests without a lease too, and the gateway reports spend.
					if tc.child.mode+tc.parent.mode != enforced && path != "allow" && path != "spend" {
						wantReport(t, c, trial.Name, tc.admitted, tc.wouldDeny)
					}
					if !trial.Keyed {
						trial = child
					}
					block(t, w, trial.Name)
					if got := caller.admitted(t, request, 2); got != 0 {
						t.Errorf("%s, regional %t, %+v: admitted %d of a blocked key", path, regional, tc, got)
					}
				}
			}
		})
	}
}

// makeRegional makes the parent regional, which only the root of a hierarchy can be. A regional
// budget has no keys, and does not count money.
func makeRegional(parent, child *budget.Budget) {
	parent.Keyed, parent.Regional = false, budget.Regional{Survive: time.Minute}
	parent.Limits[0].Metric, child.Limits[0].Metric = "requests", "requests"
}

// TestShadowLevelEdits switches the mode of either level back and forth under an open limiter, and
// then blocks the key in the shadow level.
func TestShadowLevelEdits(t *testing.T) {
	tier.Long(t)
	inTracedCluster(t, func(t *testing.T, w *nodesWorld, c *client.Client) {
		for path, request := range levelsPaths {
			for _, trial := range []string{"child", "parent"} {
				name := path + "-" + trial
				put := func(mode budget.Mode) {
					levels := map[string]level{"child": {amount: 100}, "parent": {amount: 100}}
					levels[trial] = level{mode, 2}
					w.Cluster.Put(levels["parent"].budget(name+"-parent", "", path),
						levels["child"].budget(name+"-child", name+"-parent", path))
					pass(time.Second)
				}
				put(budget.ModeLeased)
				caller := newLevelsCaller(t, c, name+"-child")
				for i, want := range []int64{2, 3, 0, 3} {
					put([]budget.Mode{budget.ModeLeased, budget.ModeShadow}[i%2])
					if got := caller.admitted(t, request, 3); got != want {
						t.Errorf("%s, edit %d: admitted %d, want %d", name, i, got, want)
					}
				}
				block(t, w, name+"-"+trial)
				if got := caller.admitted(t, request, 2); got != 0 {
					t.Errorf("%s: admitted %d of a blocked key", name, got)
				}
			}
		}
	})
}

func inTracedCluster(t *testing.T, play func(*testing.T, *nodesWorld, *client.Client)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		w := startNodes(t, dir).(*nodesWorld)
		play(t, w, w.NewLink(time.Millisecond).Client(w.Options(t)...))
	})
	files, err := trace.Files(dir)
	if err != nil {
		t.Fatal(err)
	}
	if r, err := twin.Check(files, twin.Options{}); err != nil {
		t.Error(err)
	} else if r.Verdict != twin.Valid {
		t.Error(r.Summary())
	}
}

func newLevelsCaller(t *testing.T, c *client.Client, name string) levelsCaller {
	keys, err := c.Keyed(context.Background(), name)
	if err != nil {
		t.Fatal(err)
	}
	return levelsCaller{c, name, keys.For("ann"), client.Cost{spend.Cost: 1}, client.WithKey("ann")}
}

// admitted makes n requests, and returns how many were admitted. The others must be denied.
func (c levelsCaller) admitted(
	t *testing.T, request func(context.Context, levelsCaller) error, n int,
) (admitted int64) {
	for range n {
		ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
		err := request(ctx, c)
		if cancel(); err == nil {
			admitted++
		} else if !errors.Is(err, client.ErrDenied) {
			t.Errorf("budget %s: got %v, want a denial", c.budget, err)
		}
		pass(10 * time.Millisecond)
	}
	return admitted
}

func block(t *testing.T, w *nodesWorld, name string) {
	blocked := []budget.KeySettings{{Key: "ann", Blocked: true}}
	_, err := w.operator.Admin().SetKeys(context.Background(), name, blocked, admin.SetKeysOptions{})
	if err != nil {
		t.Fatal(err)
	}
	pass(time.Second)
}

func wantReport(t *testing.T, c *client.Client, name string, requests, denied int64) {
	pass(2 * time.Second)
	r, err := summary.Read(context.Background(), c.Admin(),
		summary.Query{Budget: name, Progress: func() {}})
	if err != nil {
		t.Fatal(err)
	}
	if b := r.Budgets[0]; b.Requests != requests || b.Denied != denied {
		t.Errorf("%s would deny %d of %d, want %d of %d", name, b.Denied, b.Requests, denied, requests)
	}
}
