package fsm

import (
	"slices"
	"testing"

	"github.com/leased-io/leased/trace"
)

// The trace checker compares a lease with the amount in its event. Below version 10, the cluster
// may have replicas of release 0.5.0, whose events it must equal.
func TestGrantRecordsTheRequestAmount(t *testing.T) {
	for version, want := range map[Version]int64{version9: 0, version10: 5} {
		s := newState(upgradeTo(version), put("b", hourly(100)))
		var got []int64
		s.sink = func(e trace.Event) {
			if e.Kind == trace.KindGrant {
				got = append(got, e.Own)
			}
		}
		opened := s.applyAt(0, Command{OpenSession: &OpenSession{Budget: "b", Amount: 5}})[0]
		s.applyAt(0, ask(opened.Session, 1, opened.Revision, 1))
		if !slices.Equal(got, []int64{want}) {
			t.Errorf("version %d: got grants with the amounts %v, want one with %d", version, got, want)
		}
	}
}
