package twin

import (
	"reflect"
	"testing"

	"github.com/leased-io/leased/trace"
)

// With 40,000 open leases, their whole events once took a third of the checker's memory.
func TestEventsOfManyLeasesAreAbridged(t *testing.T) {
	abridged := Located{"app.jsonl", 7, trace.Event{Kind: trace.KindAccept, Session: 1, Lease: 2,
		At: 3, Last: 4, TTL: 5, Elapsed: 6, Timed: true, Limit: 9, N: 10}}
	whole := abridged
	whole.Event.Amount = 8
	c := newChecker(Options{})
	for id := range uint64(maxWholeLeases - 1) {
		c.leases[id] = nil
	}
	for _, want := range []Located{whole, abridged} {
		kept := c.keepEvent(&whole)
		if got := kept.located(); !reflect.DeepEqual(got, want) {
			t.Errorf("with %d leases: got %+v, want %+v", len(c.leases), got, want)
		}
		c.pools.dropEvent(kept)
		c.leases[maxWholeLeases] = nil
	}
}
