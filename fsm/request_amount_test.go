package fsm

import (
	"slices"
	"testing"

	"github.com/leased-io/leased/trace"
)

// The trace checker compares a lease with the cap in its event.
func TestGrantRecordsTheRequestAmount(t *testing.T) {
	for _, version := range []Version{version9, version10} {
		s := newState(upgradeTo(version), put("b", hourly(100)))
		var got []int64
		s.sink = func(e trace.Event) {
			if e.Kind == trace.KindGrant {
				got = append(got, e.Cap)
			}
		}
		opened := s.applyAt(0, Command{OpenSession: &OpenSession{Budget: "b", Amount: 5}})[0]
		s.applyAt(0, ask(opened.Session, 1, opened.Revision, 1))
		if !slices.Equal(got, []int64{5}) {
			t.Errorf("version %d: got grants with the caps %v, want one with 5", version, got)
		}
	}
}
