package holds

import (
	"maps"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/spend"
)

const (
	// maxClaims bounds the accounts with a claim. Waiters on further accounts are served in any order.
	maxClaims = 4096
	// claimTTL is how long a claim lasts. Its waiter asks again several times meanwhile.
	claimTTL = time.Second
)

// Claim keeps money of an account for its oldest waiting request, so that later and smaller ones
// cannot starve it.
type Claim struct {
	Account  AccountKey       `cbor:"1,keyasint"`
	Reporter spend.ReporterID `cbor:"2,keyasint"`
	Waiter   uint64           `cbor:"3,keyasint"`
	Amount   budget.Credits   `cbor:"4,keyasint"`
	// Since is when the request began to wait, and At when it asked last.
	Since budget.Instant `cbor:"5,keyasint"`
	At    budget.Instant `cbor:"6,keyasint"`
}

func (c Claim) sameWaiter(o Claim) bool { return c.Reporter == o.Reporter && c.Waiter == o.Waiter }

// ClaimedBefore returns the money that is kept for a request that is older than c's.
func (t *Table) ClaimedBefore(c Claim) budget.Credits {
	if old := t.claims[c.Account]; !old.sameWaiter(c) && old.Since <= c.Since {
		return old.Amount
	}
	return 0
}

// PutClaim stores a claim, unless an older request has one on the account.
func (t *Table) PutClaim(c Claim) {
	_, found := t.claims[c.Account]
	if t.ClaimedBefore(c) > 0 || !found && len(t.claims) >= maxClaims {
		return
	}
	if t.claims == nil {
		t.claims = map[AccountKey]Claim{}
	}
	t.claims[c.Account] = c
}

// DropClaim removes the claim of c's request, if it has one.
func (t *Table) DropClaim(c Claim) {
	if t.claims[c.Account].sameWaiter(c) {
		delete(t.claims, c.Account)
	}
}

// ExpireClaims removes the claims of requests that have stopped asking.
func (t *Table) ExpireClaims(now budget.Instant) {
	maps.DeleteFunc(t.claims, func(_ AccountKey, c Claim) bool { return now.Sub(c.At) >= claimTTL })
}
