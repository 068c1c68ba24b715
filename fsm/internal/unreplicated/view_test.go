package unreplicated

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// fakeState is a replicated state in which all sessions use one account of slots. Package fsm tests
// the queues against the real state machine.
type fakeState struct {
	parts     budget.Credits
	left      budget.Credits
	holding   map[lease.SessionID]bool
	revisions map[string]uint64
}

var onlyAccount = Account{ID: AccountID{Limit: 1},
	Limit: budget.Limit{Kind: budget.KindSlots, Amount: 10, Per: budget.MaxPer}}

func (s *fakeState) RLock() View                 { return s }
func (s *fakeState) RUnlock()                    {}
func (s *fakeState) Now() budget.Instant         { return 1 }
func (s *fakeState) Epoch() uint64               { return 1 }
func (s *fakeState) Revision(name string) uint64 { return s.revisions[name] }

func (s *fakeState) Accounts(lease.SessionID, uint64) []Account { return []Account{onlyAccount} }
func (s *fakeState) Limit(AccountID) (budget.Limit, bool)       { return onlyAccount.Limit, true }

func (s *fakeState) Parts(AccountID, budget.Instant) budget.Credits { return s.parts }

func (s *fakeState) Left(AccountID, budget.Instant) budget.Credits { return s.left }

func (s *fakeState) ReadyAt(AccountID, budget.Credits, budget.Instant) budget.Instant {
	return never
}

func (s *fakeState) Slots(id lease.SessionID) ([]AccountID, bool) {
	if s.holding[id] {
		return []AccountID{onlyAccount.ID}, true
	}
	return nil, true
}
