package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
)

// The memory for accounts, in bytes. The ledger divides it among budgets: see ledger/capacity.go.
const (
	DefaultAccountMemory = 1 << 30
	MinAccountMemory     = 1 << 20
	MaxAccountMemory     = 64 << 30
)

// SetCapacity sets the memory for accounts. Lowering it drops no usage that a limit counts. It
// requires version 9.
type SetCapacity struct {
	// AccountMemory is in bytes, MinAccountMemory..MaxAccountMemory.
	AccountMemory int64 `cbor:"1,keyasint"`
}

// Validate returns an error for the first field that is out of range.
func (c SetCapacity) Validate() error {
	if c.AccountMemory < MinAccountMemory || c.AccountMemory > MaxAccountMemory {
		return fmt.Errorf("account_memory: is %d bytes, must be in %dMiB..%dGiB",
			c.AccountMemory, MinAccountMemory>>20, MaxAccountMemory>>30)
	}
	return nil
}

func (s *State) setCapacity(c *SetCapacity) Result {
	changed := c.AccountMemory != cmp.Or(s.accountMemory, DefaultAccountMemory)
	s.accountMemory = c.AccountMemory
	s.ledger.SetCapacity(s.AccountMemory())
	return Result{Code: CodeDone, Changed: changed}
}

// AccountMemory returns the memory for accounts in bytes, or 0 before version 9.
func (s *State) AccountMemory() int64 {
	if !s.version.has(featureAccountMemory) {
		return 0
	}
	return max(1, cmp.Or(s.accountMemory, DefaultAccountMemory)>>s.bounds.memoryShift)
}

// BudgetMemory is the estimated memory of a budget's accounts, and the size at which it is full.
type BudgetMemory = ledger.BudgetMemory

// AccountBytes returns the estimated memory of all accounts, including those of deleted budgets.
func (s *State) AccountBytes() int64 { return s.ledger.Bytes() }

// LargestBudgets returns at most n budgets that have accounts, the largest first. That is also the
// order in which they become full. It returns nothing before version 9.
func (s *State) LargestBudgets(n int) (all []BudgetMemory) {
	if s.AccountMemory() == 0 {
		return nil
	}
	for b := range s.ledger.Budgets() {
		if b.Bytes > 0 {
			all = append(all, b)
		}
	}
	slices.SortFunc(all, func(a, b BudgetMemory) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Budget, b.Budget))
	})
	return all[:min(n, len(all))]
}

// Reclaiming reports whether the state is dropping the accounts of a removed limit. Each entry
// continues that, so the leader must append entries until it is false.
func (s *State) Reclaiming() bool { return s.ledger.Sweeping() }

// roomProblem returns why the limit's budget has no room for a new account of a key, or "".
func roomProblem(l *ledger.Limit, key string, client uint64) string {
	full, ofClient := l.CheckRoom(key, client)
	if !full {
		return ""
	}
	qualifier := ""
	if ofClient {
		qualifier = " of this client"
	}
	return fmt.Sprintf("accounts: budget %q has no room for new keys%s; "+
		"raise --account-memory, or shorten or delete the largest budget", l.Budget(), qualifier)
}

// fullRetry is the retry time of a denial by a full budget in shadow mode.
const fullRetry = 5 * time.Second

// isShadowFull reports whether only budgets in shadow mode lack room for a request of a session.
func isShadowFull(res *Result, r *lease.Request) bool {
	return res.Code == CodeFull && res.Refusal.Shadow && r.Open == nil
}

// decideWithoutRoom decides a request as if the shadow limit that full names had no credits left.
// The holder then waives that limit, and gets the credits of the others. The trace has no denial,
// because the account does not justify one.
func (s *State) decideWithoutRoom(ss *session, sc *scope, r *lease.Request, full Result) Result {
	denial := &lease.Denial{Limit: full.Limit, RetryAfter: fullRetry, Guess: true}
	i := slices.IndexFunc(r.Asks, func(a lease.Ask) bool { return a.Limit == full.Limit })
	if r.Asks[i].Need > 0 || len(r.Asks) == 1 {
		return Result{Code: CodeDenied, Denial: denial, Refusal: full.Refusal}
	}
	rest := *r
	rest.Asks = slices.Concat(r.Asks[:i], r.Asks[i+1:])
	res := s.decide(ss, sc, &rest) // at most once for each limit
	res.Denial = cmp.Or(res.Denial, denial)
	return res
}
