package hosts

import (
	"testing"

	"github.com/leased-io/leased/trace"
)

func TestDropFromKeepsTheStartOfShadowMode(t *testing.T) {
	events := []trace.Event{
		{Kind: trace.KindEntry, Index: 1},
		{Kind: trace.KindMode, Index: 1, OK: true},
		{Kind: trace.KindLimit, Index: 1},
		{Kind: trace.KindEntry, Index: 2},
		{Kind: trace.KindPreamble, Index: 2},
		{Kind: trace.KindMode, Index: 2, OK: true},
		{Kind: trace.KindMode, Index: 3},
	}
	for from, want := range []int{4, 4, 4, 4, 4, 5, 6, 7} {
		rec := recording{events: events, ended: true}
		if rec.dropFrom(from); len(rec.events) != want || rec.ended {
			t.Errorf("from %d: got %d events (ended: %v), want %d", from, len(rec.events), rec.ended, want)
		}
	}
}
