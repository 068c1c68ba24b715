package deferred

import (
	"strings"
	"testing"
)

// Gateways of different releases read each other's notes.
func TestNoteDropsTheModelsThatDoNotFit(t *testing.T) {
	q := Quote{Requests: 1, Reserved: 2, Surcharge: 3, Models: []string{"m", strings.Repeat("x", 250)}}
	if got, want := q.note(), `{"n":1,"r":2,"s":3,"m":["m"],"p":true}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
