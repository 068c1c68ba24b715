package fsm

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm/internal/codec"
)

const (
	// MaxCreditedAccounts bounds the accounts with a reset or credit that is still in effect.
	MaxCreditedAccounts = 1_000_000
	// MaxCreditIDs bounds the stored IDs of resets and credits.
	MaxCreditIDs = 100_000
	// CreditIDMemory is how long the id of a Credit is remembered, in cluster time. When there are
	// MaxCreditIDs, the oldest is dropped earlier, but not before minCreditIDMemory.
	CreditIDMemory = 24 * time.Hour
	// minCreditIDMemory outlasts the retries of a call during a failover.
	minCreditIDMemory = time.Minute
)

// receipt caches the result of a Credit for retries. It is immutable.
type receipt struct {
	// ID is a hash of the budget, the key and Credit.ID, and Request one of the other fields.
	ID       [digestSize]byte `cbor:"1,keyasint"`
	Request  [digestSize]byte `cbor:"2,keyasint"`
	At       budget.Instant   `cbor:"3,keyasint"`
	Credited []LimitCredit    `cbor:"4,keyasint"`
	// Budget and Key are set for a reset from version 10 on, so that earlier usage which is reported
	// later is not charged. The account cannot store that, because a reset creates none.
	Budget string `cbor:"5,keyasint,omitempty"`
	Key    string `cbor:"6,keyasint,omitempty"`
}

// resetID names an account that was reset.
type resetID struct {
	budget, key string
	limit       budget.LimitID
}

func newReceipt(c *Credit, key string, t budget.Instant) *receipt {
	id := sha256.Sum256([]byte(c.Budget + "\x00" + key + "\x00" + c.ID))
	text := fmt.Appendf(nil, "%s\x00%d\x00%s\x00%d",
		c.Metric, int64(c.Per), string(c.Kind), int64(c.Amount))
	if c.Zone != "" || c.Refund { // other requests keep the hash that they had before version 10
		text = fmt.Appendf(text, "\x00%s\x00%t", c.Zone, c.Refund)
	}
	request := sha256.Sum256(text)
	return &receipt{ID: [digestSize]byte(id[:]), Request: [digestSize]byte(request[:]), At: t}
}

// receiptTable holds the most recent receipts.
type receiptTable struct {
	byID   map[[digestSize]byte]*receipt
	resets map[resetID]*receipt // the latest one of each account
	// queue is ordered by age. Its elements are never overwritten, so snapshots share it.
	queue   []*receipt
	maxSize int // 0 means MaxCreditIDs
}

func (t *receiptTable) capacity() int { return cmp.Or(t.maxSize, MaxCreditIDs) }

func (t *receiptTable) add(r *receipt) {
	if t.byID == nil {
		t.byID, t.resets = map[[digestSize]byte]*receipt{}, map[resetID]*receipt{}
	}
	for _, c := range r.Credited {
		if r.Budget != "" {
			t.resets[resetID{r.Budget, r.Key, c.Limit.ID()}] = r
		}
	}
	t.byID[r.ID], t.queue = r, append(t.queue, r)
}

// ensureSpace reports whether another receipt fits. If the table is full, it evicts the oldest
// receipt, provided that this is at least minCreditIDMemory old.
func (t *receiptTable) ensureSpace(now budget.Instant) bool {
	return len(t.queue) < t.capacity() || t.dropOldest(now.Add(-minCreditIDMemory))
}

// dropOldest removes the oldest receipt unless it was created after latest, and reports whether it
// did.
func (t *receiptTable) dropOldest(latest budget.Instant) bool {
	if len(t.queue) == 0 || t.queue[0].At > latest {
		return false
	}
	r := t.queue[0]
	delete(t.byID, r.ID)
	for _, c := range r.Credited {
		if id := (resetID{r.Budget, r.Key, c.Limit.ID()}); t.resets[id] == r {
			delete(t.resets, id)
		}
	}
	if t.queue = t.queue[1:]; len(t.queue) == 0 {
		t.queue = nil
	}
	return true
}

// expireReceipts removes the receipts that have expired, a bounded number at a time.
func (s *State) expireReceipts() {
	for range s.bounds.expired {
		if !s.receipts.dropOldest(s.t.Add(-CreditIDMemory)) {
			break
		}
	}
}

// readReceipts reads n receipts from a snapshot, oldest first.
func (s *State) readReceipts(in *codec.Reader, n int) error {
	for i := range n {
		r := &receipt{}
		if err := in.Decode(r); err != nil {
			return fmt.Errorf("credit id %d of %d: %w", i, n, err)
		}
		s.receipts.add(r)
	}
	return nil
}

// checkCredits checks that offsets and receipts are well formed, within their bounds, and absent
// before the version that introduced them.
func checkCredits(s *State) error {
	offsets, receipts := s.ledger.Counts().Offsets, len(s.receipts.queue)
	switch {
	case !s.version.has(featureCredits) && (offsets+receipts > 0 || hasCreditScope(s.access.Clients)):
		return fmt.Errorf("there are credits, or permissions for them, at version %d", s.version)
	case offsets > s.bounds.offsets || receipts != len(s.receipts.byID) ||
		receipts > s.receipts.capacity():
		return fmt.Errorf("%d offsets and %d receipts are misfiled or too many", offsets, receipts)
	}
	last := budget.Instant(0)
	for _, r := range s.receipts.queue {
		if r.At < last || r.At > s.t || len(r.Credited) > budget.MaxLimits {
			return fmt.Errorf("receipt %+v follows one of %d, and T is %d", *r, last, s.t)
		}
		last = r.At
	}
	return nil
}

// hasCreditScope reports whether a client has the permission that came with featureCredits.
func hasCreditScope(clients []access.Client) bool {
	return slices.ContainsFunc(clients, func(c access.Client) bool { return len(c.Credit) > 0 })
}
