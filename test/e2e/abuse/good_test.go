//go:build linux && nightly

package abuse

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

const (
	// rate is how many calls a second the well-behaved program makes, each by its own time.
	rate = 200
	// patience is how long it waits for an answer.
	patience = time.Second
	// Each of its admissions asks the coordinator. A half of the shared budget is more than it needs.
	goodBudget, sharedBudget = "good", "shared"
	// keyedBudget is nobody's but that of a program that makes up keys.
	keyedBudget = "keyed"
)

// good is the program that does not misbehave.
type good struct {
	by      *client.Client
	limiter *client.Limiter
	machine *standstills
}

func startGood(t *testing.T, c *cluster, machine *standstills, shared bool) *good {
	t.Helper()
	by := c.Client()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	per := 5 * time.Second
	all := []budget.Budget{
		{Name: goodBudget, Limits: []budget.Limit{{Metric: "requests", Amount: 1e9, Per: per}}},
		{Name: sharedBudget, Sharing: &budget.Sharing{By: "client"}, Limits: []budget.Limit{
			{Metric: "requests", Amount: budget.Credits(2.5 * rate * per.Seconds()), Per: per}}},
	}
	all = append(all, budget.Budget{Name: keyedBudget, Keyed: true, Limits: all[0].Limits})
	for _, b := range all {
		b.Rules = budget.Rules{Mode: budget.ModeStrict}
		if _, err := by.Admin().PutBudget(ctx, b); err != nil {
			t.Fatal(err)
		}
	}
	name := goodBudget
	if shared {
		name = sharedBudget
	}
	limiter, err := by.Limiter(ctx, name)
	if err != nil {
		t.Fatal(err)
	}
	return &good{by, limiter, machine}
}

// calls are what became of a program's calls.
type calls struct {
	all, failed int
	still       int             // while the machine stood still: only their success counts
	p99s        []time.Duration // of each turn
}

// measure makes calls for a turn.
func (g *good) measure(turn time.Duration) (c calls) {
	var mu sync.Mutex
	var spans []span
	var calling sync.WaitGroup
	tick := time.NewTicker(time.Second / rate)
	defer tick.Stop()
	for end := time.Now().Add(turn); time.Now().Before(end); <-tick.C {
		calling.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			defer cancel()
			began := time.Now()
			decision, err := g.limiter.Decide(ctx, 1)
			mu.Lock()
			defer mu.Unlock()
			spans = append(spans, span{began, time.Now()})
			if err != nil || decision.Verdict != client.Allowed {
				c.failed++
			}
		})
	}
	calling.Wait()
	<-time.After(2 * lookEvery) // a standstill is noted after it
	var took []time.Duration
	for _, s := range spans {
		if g.machine.during(s.from, s.to) {
			c.still++
		} else {
			took = append(took, s.to.Sub(s.from))
		}
	}
	if c.all = len(spans); len(took) > c.all/2 { // or the turn says little
		slices.Sort(took)
		c.p99s = []time.Duration{took[len(took)*99/100].Round(100 * time.Microsecond)}
	}
	return c
}

// add adds the calls of another turn.
func (c *calls) add(more calls) {
	c.all += more.all
	c.failed += more.failed
	c.still += more.still
	c.p99s = append(c.p99s, more.p99s...)
}

func (c calls) success() float64 { return 100 * (1 - float64(c.failed)/float64(c.all)) }

// p99 returns that of a usual turn, the median of all: the disk stands still in some.
func (c calls) p99() time.Duration {
	if len(c.p99s) == 0 {
		return patience // the machine stood still all the time
	}
	return slices.Sorted(slices.Values(c.p99s))[len(c.p99s)/2]
}

func (c calls) worst() time.Duration { return slices.Max(append(c.p99s, 0)) }
