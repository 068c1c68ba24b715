package gateway_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/test/provider"
)

// TestContextPriority: a program that embeds the gateway sets priorities with llm.WithPriority. An
// interactive request overtakes all queued batch requests but the first.
func TestContextPriority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newPipedWorld(t, provider.Config{}, func(b *budget.Budget) {
			b.Limits = []budget.Limit{{Metric: "requests", Amount: 1, Per: time.Minute}}
		}).door(maxWait(10 * time.Minute))
		d.call(chat, `{}`)
		admitted := make(chan llm.Priority, 3)
		var queued sync.WaitGroup
		batch, interactive := llm.PriorityBatch, llm.PriorityInteractive
		for _, priority := range []llm.Priority{batch, batch, interactive} {
			queued.Go(func() {
				ctx, w := llm.WithPriority(t.Context(), priority), httptest.NewRecorder()
				d.ServeHTTP(w,
					httptest.NewRequestWithContext(ctx, http.MethodPost, chat, strings.NewReader(`{}`)))
				if admitted <- priority; w.Code != http.StatusOK {
					t.Errorf("got %d %s", w.Code, w.Body)
				}
			})
			synctest.Wait()
		}
		queued.Wait()
		got := []llm.Priority{<-admitted, <-admitted, <-admitted}
		if want := []llm.Priority{batch, interactive, batch}; !slices.Equal(got, want) {
			t.Errorf("got the order %v, want %v", got, want)
		}
	})
}
