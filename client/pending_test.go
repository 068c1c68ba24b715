package client_test

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/test/tier"
)

var pendingKeys = flag.Int("pending.keys", 1000, "keys of TestFewArePending")

// TestFewArePending: whoever calls Allow within the limit is served, though callers come in bursts
// and after pauses. Once, credits were given back in each pause, and all but the first of a burst
// were told to wait.
func TestFewArePending(t *testing.T) {
	tier.Long(t)
	const (
		burst, perMinute = 20, 100
		// Two bursts a minute are 40 % of the limit.
		pause  = 30 * time.Second
		rounds = 10
		// The bursts of a round come at so many instants, so that the calls of keys travel together as in
		// a busy process.
		instants = 100
		// At most so many of a million decisions may be Pending. A key keeps no spare credits once it
		// has used half of its limit, so a rare fourth burst in one window finds none.
		most = 2000
	)
	synctest.Test(t, func(t *testing.T) {
		c := clienttest.NewCoordinator(budget.Budget{Name: "users", Keyed: true,
			Limits: []budget.Limit{{Metric: "requests", Amount: perMinute, Per: time.Minute}}})
		defer c.Close()
		users, err := c.Client().Keyed(t.Context(), "users", client.MaxKeys(*pendingKeys))
		if err != nil {
			t.Fatal(err)
		}
		keys := make([]client.Key, *pendingKeys)
		var opening sync.WaitGroup
		for i := range keys {
			keys[i] = users.For(strconv.Itoa(i))
			opening.Go(func() {
				if d, err := keys[i].Decide(t.Context(), 1); err != nil || !d.Allowed() {
					t.Errorf("the first request of a key: %v, %v", d.Err(), err)
				}
			})
		}
		opening.Wait()
		for _, key := range keys { // Decide prefetches nothing, so the first burst is Pending
			for range burst {
				key.Allow()
			}
		}
		rng := rand.New(rand.NewPCG(1, 2))
		counts := map[client.Verdict]int{}
		for range rounds {
			together := (len(keys) + instants - 1) / instants
			for group := range slices.Chunk(keys, together) {
				pass(time.Duration(rng.Int64N(2 * int64(pause) * int64(together) / int64(len(keys)))))
				for _, key := range group {
					for range burst {
						counts[key.Allow().Verdict]++
					}
				}
			}
		}
		t.Log(counts)
		if all := burst * rounds * len(keys); counts[client.Pending]*1_000_000 > most*all ||
			counts[client.Allowed]+counts[client.Pending] != all {
			t.Errorf("%v of %d, want at most %d of a million to be pending", counts, all, most)
		}
	})
}

// pass lets d pass.
func pass(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // in a synctest bubble it takes no real time
}
