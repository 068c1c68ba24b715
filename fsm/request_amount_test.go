package fsm

import (
	"slices"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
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

func TestDirectDecisionStaysWithinItsAmount(t *testing.T) {
	s := newState(upgradeTo(LatestVersion), keyed(put("b", hourly(1000))), parentOn("b"))
	for i, want := range []direct.Verdict{direct.Granted, direct.Granted, direct.Denied} {
		b := batchOf(uint64(i+1), 1)
		b.Items = direct.AppendItem(nil,
			direct.Part{Key: "k", Cost: []budget.Credits{1}, Amounts: []budget.Credits{2}})
		if got := s.decideAt(t, s.t, b)[0].Verdict; got != want {
			t.Errorf("request %d: got %v, want %v", i+1, got, want)
		}
	}
}
