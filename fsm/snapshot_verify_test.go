package fsm

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
)

// withInvalidBudget returns a state with a budget that PutBudget would reject.
func withInvalidBudget(t fataler) *State {
	t.Helper()
	s := busy(t)
	s.budgets["org"].Plans = []budget.Plan{{Name: "no name"}}
	return s
}

// Restore refused a snapshot that broke an invariant, so no node of the cluster could restart.
func TestBrokenInvariantIsReportedAndLoads(t *testing.T) {
	badSerial := busy(t)
	badSerial.last.Lease = 0
	f := NewFSM(nil)
	for _, tt := range []struct {
		state *State
		want  string // the broken invariant
	}{
		{withInvalidBudget(t), "Overrides"},
		{badSerial, "FencingMonotonic"},
		{busy(t), ""},
	} {
		data := snapshotOf(t, tt.state)
		hash, violation, err := VerifySnapshot(bytes.NewReader(data))
		if err != nil || hash != tt.state.Hash() {
			t.Fatalf("%s: got hash %q, %v, want %s", tt.want, hash, err, tt.state.Hash())
		}
		if err := f.Restore(bytes.NewReader(data)); err != nil {
			t.Fatalf("%s: %v", tt.want, err)
		}
		for _, got := range []error{violation, f.Violation()} {
			if (got == nil) != (tt.want == "") || got != nil && !strings.Contains(got.Error(), tt.want) {
				t.Errorf("got violation %v, want %q", got, tt.want)
			}
		}
		if _, _, err := VerifySnapshot(bytes.NewReader(data[1:])); !errors.Is(err, ErrSnapshot) {
			t.Errorf("damaged snapshot: got %v, want ErrSnapshot", err)
		}
	}
}

func TestPanicOfAnInvariantIsAViolation(t *testing.T) {
	s := busy(t)
	s.budgets["nil"] = nil
	if err := checkRestored(s); err == nil {
		t.Error("got no violation")
	}
}
