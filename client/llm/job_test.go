package llm_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/test/provider"
)

// TestBatchJobsTakeRoomUntilTheyEnd, however they do. Charged to the tokens of a minute, none would
// ever fit.
func TestBatchJobsTakeRoomUntilTheyEnd(t *testing.T) {
	inWorld(t, provider.Config{}, func(t *testing.T, w *world) {
		w.fleet.Put("jobs", budget.Limit{Metric: "queued_kilotokens", Kind: budget.KindSlots,
			Amount: 1000, Per: time.Minute})
		l, err := w.client().Limiter(t.Context(), "jobs")
		if err != nil {
			t.Fatal(err)
		}
		p := w.process(func(tr *llm.Transport) { tr.Limiter, tr.MaxWait = l, time.Second })
		submit := func(bytes string) (*http.Response, string) {
			return p.call("/v1/batches", `{"input_file_id":"file-`+bytes+`"}`)
		}
		for _, try := range []struct {
			bytes  string
			status int
			used   budget.Credits
		}{{"2400000", 200, 600}, {"2400000", 429, 600}, {"800000", 200, 800}, {"8000000", 429, 800}} {
			resp, text := submit(try.bytes)
			synctest.Wait()
			if used := w.fleet.Used("jobs", "", 0); resp.StatusCode != try.status || used != try.used {
				t.Errorf("%s bytes: got %s %s, and %d thousand tokens are queued, want %d and %d", try.bytes,
					resp.Status, text, used, try.status, try.used)
			}
		}
		if resp, _ := p.call("/v1/batches/batch_1/cancel", "{}"); resp.StatusCode != 200 {
			t.Errorf("cancel: got %s", resp.Status)
		}
		for _, left := range []budget.Credits{600, 600, 0} { // the first one gets on each time it is read
			time.Sleep(time.Minute + time.Second) //nolint:forbidigo // in a bubble
			if used := w.fleet.Used("jobs", "", 0); used != left {
				t.Errorf("%d thousand tokens are queued, want %d", used, left)
			}
		}
	})
}
