package gateway_test

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/provider"
)

// TestEachKeyHasAQueue that all gateways share. A gateway that had only begun knew nothing of its
// budget, and let the first jobs pass.
func TestEachKeyHasAQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPipedWorld(t, provider.Config{}, keyed, func(b *budget.Budget) {
			b.Limits = []budget.Limit{{Metric: "requests", Amount: 10, Per: time.Minute},
				{Metric: "queued_kilotokens", Kind: budget.KindSliding, Amount: 1000, Per: 24 * time.Hour}}
		})
		open := func() *door {
			w.client = w.fleet.Client() // each gateway is a process of its own
			return w.door(each("key"), maxWait(0))
		}
		post := func(d *door, key, path string) (status int, id string) {
			t.Helper()
			resp, text := d.call(path, `{"input_file_id":"file-2400000"}`, "Authorization: Bearer "+key)
			var job struct{ ID string }
			if err := json.Unmarshal([]byte(text), &job); err != nil {
				t.Fatal(err)
			}
			return resp.StatusCode, job.ID
		}
		first, other := open(), open()
		_, job := post(first, "a", "/v1/batches")
		for _, try := range []struct {
			by   *door
			key  string
			want int
		}{{first, "a", 429}, {other, "a", 429}, {other, "b", 200}, {first, "b", 429}} {
			if status, _ := post(try.by, try.key, "/v1/batches"); status != try.want {
				t.Errorf("another job with key %s: got %d, want %d", try.key, status, try.want)
			}
		}
		if status, _ := post(other, "a", "/v1/batches/"+job+"/cancel"); status != 200 {
			t.Errorf("cancel: got %d", status)
		}
		if status, _ := post(first, "a", "/v1/batches"); status != 200 {
			t.Errorf("once the job was canceled at the other gateway: got %d", status)
		}
	})
}
