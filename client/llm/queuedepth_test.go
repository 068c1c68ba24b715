package llm_test

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

// Requests wait for money, and batch requests for their turn, outside the limiter's queue.
func TestQueueDepthCountsEachRequestOnce(t *testing.T) {
	const body = `{"max_tokens":60000,"metadata":5000000000}`
	slots := budget.Limit{Metric: "requests", Kind: budget.KindSlots, Amount: 1, Per: time.Minute}
	for _, limit := range []budget.Limit{monthly(100_000), slots} {
		inSpendWorld(t, 100_000, func(t *testing.T, w *spendWorld) {
			w.put(budget.Rules{}, limit)
			p, batch := w.spender(), llm.WithPriority(t.Context(), llm.PriorityBatch)
			want := func(n int) {
				account := queuedepth.Account{Budget: "llm"}
				queues := p.limiter.Internal().Queues()
				got := queues.Read(t.Context(), account, queuedepth.Client{}, "")
				if got.Waiting != n {
					t.Errorf("%s: got %d waiting, want %d", limit.Metric, got.Waiting, n)
				}
			}
			inParallel(4, func(i int) {
				if pass(time.Duration(i) * time.Second); i == 3 {
					want(2)
				} else if resp, err := p.post(batch, chat, body); err == nil {
					_ = resp.Body.Close()
				}
			})
			want(0)
		})
	}
}
