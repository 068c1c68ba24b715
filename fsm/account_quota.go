package fsm

import (
	"fmt"
	"hash/fnv"
	"math"
)

// Before version 9, the capacity for accounts is a number, and is divided among clients. A client
// may have at most four times as many accounts as are free. A single client stops at
// MaxClientAccounts, which leaves a fifth of the table. No client is rejected while the total is at
// most MaxClientAccounts, the size of the table before version 6. For later versions, see
// capacity.go.
//
// The ledger records the creator of an account for a sample of the keys, so a client's count is an
// estimate, within a percent at millions of accounts. An account has no creator if it dates from
// before version 6, was created to repay a debt, or belongs to a session of an unknown client.

const (
	// MaxClientAccounts is a client's account quota if no other client has accounts. It
	// applies before version 9.
	MaxClientAccounts = 4_000_000
	// quotaFactor is the maximum ratio of a client's accounts to the free entries of the table.
	quotaFactor = 4
	// sampledKeys is the sampling interval: one key in this many is sampled. The sample needs little
	// memory, and a window with a million accounts ends within a millisecond.
	sampledKeys = 64
)

// maxAccounts returns the maximum number of accounts.
func (s *State) maxAccounts() int {
	if s.version.has(featureAccountMemory) {
		return math.MaxInt
	}
	if !s.version.has(featureAccountQuotas) {
		return s.bounds.accounts
	}
	return s.bounds.accounts + s.bounds.accounts/quotaFactor
}

// checkAccountQuota rejects n new accounts that would exceed the table or the client's quota.
func (s *State) checkAccountQuota(client uint64, n int) (res Result, rejected bool) {
	if n == 0 || s.version.has(featureAccountMemory) {
		return Result{}, false
	}
	capacity, accounts := s.maxAccounts(), s.ledger.Counts().Accounts
	free := capacity - accounts
	clientAccounts := min(s.ledger.AccountsCreatedBy(client)*s.bounds.sampled, accounts)
	switch {
	case n > free:
		return tableFull("accounts", capacity), true
	case clientAccounts+n > quotaFactor*free:
		return Result{Code: CodeFull, Detail: fmt.Sprintf("accounts: this client has about %d, and may "+
			"have no more than %d times as many as are free of %d",
			clientAccounts, quotaFactor, capacity)}, true
	}
	return Result{}, false
}

// creatorToRecord returns the client to record as the creator of a key's new account. It returns 0
// if the key is not in the sample, or the client is unknown.
func (s *State) creatorToRecord(ss *session, key string) uint64 {
	if !s.version.has(featureAccountQuotas) || ss.Client == 0 || !s.isSampled(key) {
		return 0
	}
	return ss.Client
}

// isSampled reports whether the ledger records the creators of a key's accounts.
func (s *State) isSampled(key string) bool {
	h := fnv.New32a()
	_, _ = h.Write([]byte(key)) // it never fails
	return h.Sum32()%uint32(s.bounds.sampled) == 0
}
