package deferred

import (
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/internal/spend"
)

// Gateways of different releases read each other's notes.
func TestNoteDropsTheModelsThatDoNotFit(t *testing.T) {
	r := record{Holds: []Hold{"A"},
		Quote: Quote{Requests: 1, Reserved: 2, Surcharge: 3,
			Models: []string{"m", strings.Repeat("x", 250)}}}
	if got, want := r.encode(), `{"n":1,"r":2,"s":3,"m":["m"],"p":true,"h":["A"]}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestNoteDropsTheHoldsThatDoNotFit(t *testing.T) {
	note := record{Holds: slices.Repeat([]Hold{NewHold()}, 40),
		Queues: strings.Repeat("0", 320)}.encode()
	if len(note) > spend.MaxNote || strings.Count(note, ",") < 10 {
		t.Errorf("got %s, want at least 10 holds in %d bytes", note, spend.MaxNote)
	}
}
