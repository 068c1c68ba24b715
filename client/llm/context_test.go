package llm_test

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/test/provider"
)

// TestFailoverAndMaxWait checks that these context values reach the engine, and that its reports,
// backoffs and budget checks reach the Transport's user.
func TestFailoverAndMaxWait(t *testing.T) {
	backoff := provider.Answer{Status: 429, Header: http.Header{"Retry-After": {"30"}}}
	inWorld(t, provider.Config{Answer: always(backoff)}, func(t *testing.T, w *world) {
		var reports []llm.Report
		p := w.process()
		p.transport.LimitersFor = func(context.Context, string) []llm.Limiter {
			return []llm.Limiter{nil, p.limiter}
		}
		p.transport.UpstreamBudget = "llm"
		p.transport.Observe = func(_ context.Context, r llm.Report) { reports = append(reports, r) }
		var last *http.Response
		for _, ctx := range []context.Context{
			llm.WithFailover(t.Context(), func(*http.Response, error) bool { return true }),
			llm.WithMaxWait(t.Context(), time.Second),
		} {
			resp, err := p.post(ctx, chat, `{"model":"m"}`)
			if err != nil {
				t.Fatal(err)
			}
			_, last = resp.Body.Close(), resp
		}
		if len(reports) != 2 || !reports[0].FailedOver || reports[1].Rejected != llm.RejectedPaused ||
			last.Header.Get(llm.RefusedHeader) == "" {
			t.Errorf("got the reports %+v and the header %v", reports, last.Header)
		}
		if got := w.spent(requests, p); got != 1 {
			t.Errorf("the upstream's budget was charged %d requests, want 1", got)
		}
		if got, _ := strconv.Atoi(last.Header.Get("Retry-After")); got < 30 {
			t.Errorf("got a Retry-After of %d, want at least 30", got)
		}
		w.fleet.Put("typo",
			budget.Limit{Metric: "tokns", Kind: budget.KindWindow, Amount: 1, Per: time.Minute})
		typo, err := w.client().Limiter(t.Context(), "typo")
		if err != nil || p.transport.Check(typo) == nil || p.transport.Check(p.limiter) != nil {
			t.Errorf("want Check to fail only for the misspelled metric (%v)", err)
		}
	})
}

// TestWithPriority: an interactive request overtakes all queued batch requests but the first.
func TestWithPriority(t *testing.T) {
	inWorld(t, provider.Config{}, func(t *testing.T, w *world) {
		w.fleet.Put("llm",
			budget.Limit{Metric: "requests", Kind: budget.KindWindow, Amount: 1, Per: time.Minute})
		p := w.process()
		p.call(chat, `{}`)
		admitted := make(chan llm.Priority, 3)
		var queued sync.WaitGroup
		batch, interactive := llm.PriorityBatch, llm.PriorityInteractive
		for _, priority := range []llm.Priority{batch, batch, interactive} {
			queued.Go(func() {
				if resp, err := p.post(llm.WithPriority(t.Context(), priority), chat, `{}`); err == nil {
					_ = resp.Body.Close()
					admitted <- priority
				}
			})
			synctest.Wait()
		}
		queued.Wait()
		close(admitted)
		got := []llm.Priority{<-admitted, <-admitted, <-admitted}
		if want := []llm.Priority{batch, interactive, batch}; !slices.Equal(got, want) {
			t.Errorf("got the order %v, want %v", got, want)
		}
	})
}
