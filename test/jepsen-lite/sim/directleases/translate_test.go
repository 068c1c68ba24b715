package directleases

import (
	"fmt"
	"slices"
	"testing"

	"github.com/leased-io/leased/trace"
)

func TestTranslate(t *testing.T) {
	var translator Translator
	var got []string
	for _, e := range []trace.Event{
		{Kind: trace.KindBatch, Session: 1, Serial: 1},
		{Kind: trace.KindCharge, Limit: 1, Key: "a", Amount: 2},
		{Kind: trace.KindCharge, Limit: 2, Key: "a"},
		{Kind: trace.KindCharge, Item: 1, Limit: 1, Key: "b", Amount: 3},
		{Kind: trace.KindReject, Item: 2},
		{Kind: trace.KindBatchAdmit, Session: 1, Serial: 1, Attempt: 1, At: 9},
		{Kind: trace.KindBatch, Session: 1, Floor: 2},
		{Kind: trace.KindUnused, Session: 1, Serial: 1, Item: 1, Limit: 1, Key: "b", Amount: 3},
		{Kind: trace.KindBatch, Session: 1, Floor: 2},
		{Kind: trace.KindBatchAdmit, Session: 1, Serial: 1, Item: 1}, // the batch is forgotten
	} {
		translator.Translate(&e, func(e *trace.Event) {
			got = append(got, fmt.Sprint(e.Kind, " ", e.Session, e.Lease%firstID, e.Amount, e.N))
		})
	}
	want := []string{ // session, lease, amount, n
		"grant 1 0 2 0", "grant 1 1 3 0", "admit 1 0 0 2", "return 1 1 3 0", "admit 1 0 0 0",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
