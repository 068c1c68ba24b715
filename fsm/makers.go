package fsm

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"

	"github.com/leased-io/leased/lease"
)

// A client that makes up keys would fill the table of accounts, and until windows end nobody's new
// key would get credits. So a client may have at most four times as many accounts as are left free.
// One alone ends at MaxClientAccounts, which leaves a fifth of the table. The next such client ends
// at four fifths of that, and so on. If n of them come at the same time, each has 4 parts of 4n+1,
// and 1 part is left.
//
// Nobody is refused while all clients together have no more than MaxClientAccounts, which was the
// size of the table before version 6.
//
// The state remembers who made an account for a sample of the keys. So what a client has is an
// estimate: within a percent where it matters, which is at millions. An account keeps its maker as
// long as it binds something. It counts for nobody if it was made before version 6, to charge what
// a key owes, or by a session whose client is not known. Of these there are few: everybody who
// calls a node is known, by the host at least.

const (
	// MaxClientAccounts is what one client may have of MaxAccounts if no other has any.
	MaxClientAccounts = 4_000_000
	// timesFree is how many times as many accounts as are left free a client may have.
	timesFree = 4
	// sampledKeys is how many keys there are for each one in the sample. So the sample takes hardly
	// any memory, and a window with a million accounts ends within a millisecond.
	sampledKeys = 64
)

// maxAccounts returns how many accounts there may be.
func (s *State) maxAccounts() int {
	if !s.version.has(featureAccountQuotas) {
		return s.bounds.accounts
	}
	return s.bounds.accounts + s.bounds.accounts/timesFree
}

// refuseAccounts refuses a client n new accounts if there is no room for them.
func (s *State) refuseAccounts(client uint64, n int) (refused Result, is bool) {
	if n == 0 {
		return Result{}, false
	}
	most := s.maxAccounts()
	free := most - s.accounts
	own := min(s.made[client]*s.bounds.sampled, s.accounts)
	switch {
	case n > free:
		return full("accounts", most), true
	case own+n > timesFree*free:
		return Result{Code: CodeFull, Detail: fmt.Sprintf("accounts: this client has about %d, and may "+
			"have no more than %d times as many as are free of %d", own, timesFree, most)}, true
	}
	return Result{}, false
}

// noteMakers notes that a session makes the accounts that are asked and not there yet.
func (s *State) noteMakers(ss *session, at *scope, asks []lease.Ask) {
	if !s.version.has(featureAccountQuotas) || ss.Client == 0 {
		return
	}
	for _, a := range asks {
		l, key := at.limit(a.Limit)
		if !s.samples(key) {
			continue
		}
		if l.addsAccount(key) {
			l.current().setMaker(key, ss.Client)
			s.made[ss.Client]++
		}
	}
}

// samples reports whether the state remembers who made the accounts of a key.
func (s *State) samples(key string) bool {
	h := fnv.New32a()
	_, _ = h.Write([]byte(key)) // it never fails
	return h.Sum32()%uint32(s.bounds.sampled) == 0
}

// count counts the accounts of a limit that was read from a snapshot.
func (s *State) count(l *limit) {
	for _, t := range l.counted() {
		s.accounts += t.len()
		for _, client := range t.makers {
			s.made[client]++
		}
	}
}

// discount counts accounts no more, since they bind nothing from now on.
func (s *State) discount(tables []*table) {
	for _, t := range tables {
		s.accounts -= t.len()
		for _, client := range t.makers { // in any order
			if s.made[client]--; s.made[client] == 0 {
				delete(s.made, client)
			}
		}
		t.makers = nil
	}
}

// makersOK: the clients' accounts are counted right, and none is remembered that binds nothing.
func makersOK(s *State) error {
	made := map[uint64]int{}
	for _, l := range s.limits {
		for _, t := range l.tables() {
			if t == nil {
				continue
			}
			for key, client := range t.makers {
				if client == 0 || t.get(key) == nil || !slices.Contains(l.counted(), t) ||
					!s.version.has(featureAccountQuotas) {
					return fmt.Errorf("client %d has made an account of limit %d and key %q, at version %d",
						client, l.serial, key, s.version)
				}
				made[client]++
			}
		}
	}
	if !maps.Equal(made, s.made) {
		return fmt.Errorf("%d clients have made accounts, and %d are counted", len(made), len(s.made))
	}
	return nil
}
