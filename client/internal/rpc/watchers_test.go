package rpc

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
)

// A client once heard of changes to only the first maxWatched of its budgets.
func TestMoreBudgetsThanOneStreamHas(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Cluster, _ *Batcher) {
		f.EnableWatch()
		heard := &revisions{latest: make(map[string]uint64)}
		ws := NewWatchers(func() *Watcher {
			return NewWatcher(c, heard.changed, func(string, []budget.Labels) {}, heard.resumed)
		})
		defer ws.Close()
		want := map[string]uint64{}
		for i := range maxWatched + 1 {
			name := "b" + strconv.Itoa(i)
			ws.Add(name)
			ws.Add(name)
			want[name] = 0
		}
		time.Sleep(rewatchMax) //nolint:forbidigo // in a synctest bubble
		synctest.Wait()
		heard.want(t, want)
		ws.Remove("b0")
		ws.Remove("b0")
		if ws.Add("next"); len(ws.all) != 2 || !ws.all[0].has("next") {
			t.Errorf("got %d streams, want 2 with the freed place in use", len(ws.all))
		}
	})
}
