package scenarios

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/test/tier"
)

// labelPaths adds the requests of a Limiter that is opened for one account to levelsPaths.
func labelPaths() map[string]func(context.Context, levelsCaller) error {
	paths := maps.Clone(levelsPaths)
	withLimiter := func(name string, request func(context.Context, *client.Limiter) error) {
		limiters := map[string]*client.Limiter{}
		paths[name] = func(ctx context.Context, c levelsCaller) (err error) {
			if limiters[c.budget] == nil {
				if limiters[c.budget], err = c.Limiter(ctx, c.budget, c.account); err != nil {
					return err
				}
			}
			return request(ctx, limiters[c.budget])
		}
	}
	withLimiter("limiter", func(ctx context.Context, l *client.Limiter) error {
		d, err := l.Decide(ctx, 1)
		return errors.Join(err, d.Err())
	})
	withLimiter("limiter-spend", func(ctx context.Context, l *client.Limiter) error {
		r, err := l.Internal().Wallet().Reserve(ctx, wallet.Request{Amount: 1, Exclusive: true})
		r.Settle(1, false)
		return err
	})
	return paths
}

// TestLabelsOfShadowLevelsAreOptional checks on each path that the enforced parent decides on a
// request without the label of its shadow child, and that enforcing the child requires the label.
func TestLabelsOfShadowLevelsAreOptional(t *testing.T) {
	tier.Long(t)
	cases := []struct {
		child, parent string // key templates
		labels        map[string]string
	}{
		{"{key}", "", nil},
		{"{user}", "", map[string]string{}},
		{"{org}/{user}", "{org}", map[string]string{"org": "acme"}},
	}
	inTracedCluster(t, func(t *testing.T, w *nodesWorld, c *client.Client) {
		for path, request := range labelPaths() {
			for i, tc := range cases {
				parent := level{amount: 4}.budget(fmt.Sprint(path, "-parent", i), "", path)
				child := level{budget.ModeShadow, 2}.budget(fmt.Sprint(path, "-child", i), parent.Name, path)
				child.Template, parent.Template, parent.Keyed = tc.child, tc.parent, tc.parent != ""
				w.Cluster.Put(parent, child)
				caller := callerWithLabels(t, c, child.Name, tc.labels)
				if got := caller().admitted(t, request, 6); got != 4 {
					t.Errorf("%s, %+v: admitted %d, want the parent's 4", path, tc, got)
				}
				wantReport(t, c, child.Name, 0, 0)
				if tc.parent != "" {
					callerWithLabels(t, c, child.Name, map[string]string{"user": "ann"})().
						wantInvalid(t, levelsPaths["durable"], levelsPaths["direct"])
				}
				child.Mode, parent.Mode = budget.ModeLeased, budget.ModeShadow
				w.Cluster.Put(child, parent)
				pass(2 * time.Second)
				caller().wantInvalid(t, request)
			}
		}
	})
}

// callerWithLabels returns a function that selects the key for each request, as programs do.
func callerWithLabels(
	t *testing.T, c *client.Client, name string, labels map[string]string,
) func() levelsCaller {
	keys, err := c.Keyed(context.Background(), name)
	if err != nil {
		t.Fatal(err)
	}
	return func() levelsCaller {
		key := keys.For("")
		if labels != nil {
			key = keys.ForLabels(labels)
		}
		return levelsCaller{c, name, key, client.Cost{spend.Cost: 1}, client.WithLabels(labels)}
	}
}

func (c levelsCaller) wantInvalid(
	t *testing.T, requests ...func(context.Context, levelsCaller) error,
) {
	for _, request := range requests {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		if err := request(ctx, c); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("budget %s: got %v without a label that an enforced level needs", c.budget, err)
		}
		cancel()
	}
}
