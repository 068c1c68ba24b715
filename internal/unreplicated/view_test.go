package unreplicated

import (
	"sync"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// fakeState is a replicated state in which all sessions use one account.
type fakeState struct {
	mu        sync.RWMutex
	now       budget.Instant
	limit     budget.Limit
	shared    bool
	available budget.Credits
	sessions  map[lease.SessionID]Session
	revisions map[string]uint64
}

var onlyAccount = AccountID{Limit: 1}

func (s *fakeState) RLock() View {
	s.mu.RLock()
	return s
}

func (s *fakeState) RUnlock()                           { s.mu.RUnlock() }
func (s *fakeState) Now() budget.Instant                { return s.now }
func (s *fakeState) Revision(name string) uint64        { return s.revisions[name] }
func (s *fakeState) Available(AccountID) budget.Credits { return s.available }

func (s *fakeState) Session(id lease.SessionID) (Session, bool) {
	session, ok := s.sessions[id]
	return session, ok
}

func (s *fakeState) Limit(lease.SessionID, uint64, int) (uint64, bool) {
	return onlyAccount.Limit, true
}

func (s *fakeState) Account(lease.SessionID, uint64) (Account, bool) {
	return Account{onlyAccount, s.limit, s.shared}, true
}
