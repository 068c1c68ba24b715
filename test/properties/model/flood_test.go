package model

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/test/tier"
)

// floodBudget is not modelled: the other budgets must behave as if it did not exist.
const floodBudget = "flood"

// flood has a client send new keys to a budget until that is full.
func (w *world) flood(s step) {
	p := w.processes[s.get("client")]
	if w.startNodes(); !w.inSync(p, w.clock.now()) || w.restores > 0 {
		return // after a restore, its limit may be closed
	}
	kind := budget.Kind(s.get("kind"))
	if kind != budget.KindSliding && kind != budget.KindBucket {
		kind = budget.KindWindow
	}
	w.check(w.command(func(ctx context.Context) error {
		_, err := w.operator().PutBudget(ctx, budget.Budget{Name: floodBudget, Keyed: true,
			Limits: []budget.Limit{{Metric: "req", Kind: kind, Amount: 1000, Per: 24 * time.Hour}}})
		return err
	}))
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	keys, err := p.client.Keyed(ctx, floodBudget)
	w.check(err)
	decide := func(i int) error {
		d, err := keys.For(fmt.Sprintf("%0*d", budget.MaxKeyLen, i)).Decide(ctx, 1)
		return errors.Join(err, d.Err())
	}
	const callers = 100
	for first := 0; err == nil; first += callers {
		var group errgroup.Group
		for i := range callers {
			group.Go(func() error { return decide(first + i) })
		}
		err = group.Wait()
	}
	if !errors.Is(err, client.ErrNoRoom) || !strings.Contains(err.Error(), `budget "flood"`) {
		w.violate("isolation", nil, "a new key of a full budget: got %v", err)
	} else if err := decide(0); err != nil {
		w.violate("isolation", nil, "an existing key of a full budget: got %v", err)
	}
	w.check(keys.Close(ctx))
	if s.get("then") == "delete" {
		w.check(w.command(func(ctx context.Context) error {
			return w.operator().DeleteBudget(ctx, floodBudget)
		}))
	}
}

// TestFullBudget plays floods, which random scripts rarely draw.
func TestFullBudget(t *testing.T) {
	tier.Long(t)
	for _, flood := range []string{"flood", "flood kind=sliding then=delete", "flood kind=bucket"} {
		s := must(parse(strings.Join([]string{"put keys=plain amount=3 per=1m", "Decide via=keyed n=2",
			flood, "Decide via=keyed repeat=3", "Decide via=keyed key=k2 want=admitted", "restart",
			"Reserve via=keyed key=k3 want=admitted", "sleep time=61s", flood,
			"ServiceCheck key=k3 repeat=8", "backup", "restore", "usage"}, "\n")))
		if r := play(t, s); r.Property != "" || r.Exact == 0 {
			t.Errorf("%d requests were judged exactly\n%s", r.Exact, r.Transcript)
		}
	}
}
