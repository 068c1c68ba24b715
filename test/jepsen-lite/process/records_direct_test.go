//go:build linux

package process

import (
	"testing"

	"github.com/leased-io/leased/trace"
)

// TestChargesOfSeveralLimits: the real-time check compared the window of one charge with the rolls
// of another limit, and ended a timed lease with its window.
func TestChargesOfSeveralLimits(t *testing.T) {
	for _, test := range []struct {
		name               string
		admitted, replayed int64
		late               int
	}{
		{"after the timed charge's window", 549, 0, 0},
		{"after its TTL", 550, 0, 1},
		{"within the TTL of a retry", 599, 320, 0},
		{"after the TTL of a retry", 600, 320, 1},
		{"after the parent's window too", 900, 0, 2},
	} {
		r := &records{grants: map[uint64]granted{}, again: map[replay]int64{},
			rolls: map[uint64]rolls{7: {3: {at: 300}}, 8: {1: {at: 900}}}}
		d := newDirectRecords()
		for _, e := range []trace.Event{
			{Kind: trace.KindDecision, Session: 1, Serial: 1, Item: 1},
			{Kind: trace.KindCharge, At: 250, Limit: 7, Window: 2, Amount: 1, TTL: 300, Timed: true},
			{Kind: trace.KindCharge, At: 250, Limit: 8, Amount: 1, TTL: 650},
			{Kind: trace.KindBatchReplay, At: test.replayed, Session: 1, Serial: 1, Elapsed: 20},
			{Kind: trace.KindBatchReplay, At: 5000, Session: 1, Serial: 1, Elapsed: 20}, // a slow node
		} {
			d.observe(&e)
		}
		d.admit("f", &trace.Event{At: test.admitted, Session: 1, Serial: 1, Item: 1})
		if err := d.addAsLeases(r); err != nil {
			t.Fatal(err)
		}
		if got := r.carried(func(_ string, at int64) int64 { return at }); len(got) != test.late {
			t.Errorf("%s: got %+v, want %d late admissions", test.name, got, test.late)
		}
	}
}
