package restorecheck

import (
	"testing"

	"github.com/leased-io/leased/fsm"
)

// With the default account memory, Run rejected a valid backup of over 1 GiB of accounts.
func TestMachineHasTheMaximumAccountMemory(t *testing.T) {
	m, err := newMachine()
	if err != nil {
		t.Fatal(err)
	}
	m.View(func(s *fsm.State) {
		if got := s.AccountMemory(); got != fsm.MaxAccountMemory {
			t.Errorf("got %d bytes, want %d", got, int64(fsm.MaxAccountMemory))
		}
	})
}
