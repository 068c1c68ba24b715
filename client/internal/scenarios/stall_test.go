package scenarios

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/lease"
)

// A lease of an aligned window lasts a minute. Each stall beyond its end lost the burst reserve.
func TestStallsDoNotBurnAMonthlyQuota(t *testing.T) {
	const amount = 100_000
	var w *nodesWorld
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		w = startNodes(t, dir).(*nodesWorld)
		w.Put(t, "api", budget.Limit{Metric: "requests", Kind: budget.KindWindow, Amount: amount,
			Align: budget.AlignMonth, Zone: "UTC"})
		var stalledAt atomic.Int64 // a stalled process does not notice that time passes
		clock := client.WithClock(func() lease.Reading {
			now := stalledAt.Load()
			if now == 0 {
				now = w.clock.Now()
			}
			return lease.Reading{Mono: now, Wall: now}
		})
		traceTime := client.WithTraceTime(func(mono int64) int64 { return mono })
		l, err := w.Client(append(w.Options(t), clock, traceTime)...).Limiter(t.Context(), "api")
		if err != nil {
			t.Fatal(err)
		}
		for stall := range 2 {
			pass(time.Second)
			stalledAt.Store(w.clock.Now())
			pass(65 * time.Second)
			stalledAt.Store(0)
			if _, err := l.Decide(t.Context(), 1); err != nil {
				t.Fatal(err)
			}
			pass(time.Second)
			if got, want := l.Quota().Remaining, budget.Credits(amount-stall-1); got != want {
				t.Errorf("stall %d: %d credits remain, want %d", stall, got, want)
			}
		}
	})
	w.Judge(t)
}
