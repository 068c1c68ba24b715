package batches

import (
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
)

// Check verifies that the batches belong to sessions that exist, were decided in order by now, have
// distinct serials, and are indexed and within the bounds.
func (s *Store) Check(now budget.Instant, bounds Bounds, exists func(lease.SessionID) bool) error {
	total := 0
	for i := range s.records.Len() {
		r := s.records.Get(i)
		e := s.index[r.Session]
		switch {
		case !exists(r.Session):
			return fmt.Errorf("session %d has ended, and has batches", r.Session)
		case e == nil || e.listIndex != i || s.byAge[e.heapIndex] != e || e.bytes != r.size() ||
			e.oldest != r.oldest():
			return fmt.Errorf("the batches of session %d are indexed wrongly", r.Session)
		case len(r.Batches) > bounds.SessionBatches || e.bytes > bounds.SessionBytes:
			return fmt.Errorf("session %d has %d batches of %d bytes, and the bounds are %+v",
				r.Session, len(r.Batches), e.bytes, bounds)
		}
		previous := budget.Instant(0)
		for j, b := range r.Batches {
			if b.Serial == 0 || r.find(b.Serial) != j || b.At < previous || b.At > now {
				return fmt.Errorf("session %d has batch %d of time %d after time %d, T is %d",
					r.Session, b.Serial, b.At, previous, now)
			}
			previous = b.At
		}
		total += e.bytes
	}
	if n := s.records.Len(); total != s.bytes || total > bounds.Bytes || n != len(s.index) ||
		n != len(s.byAge) {
		return fmt.Errorf("%d sessions with %d bytes of batches are counted as %d with %d, of at most %d",
			n, total, len(s.index), s.bytes, bounds.Bytes)
	}
	return nil
}

// Charges yields the key and the lease of every stored charge, in any order.
func (s *Store) Charges(yield func(string, ledger.Lease) bool) {
	for r := range s.records.All() {
		for _, b := range r.Batches {
			for c := range b.All() {
				if !yield(c.Key, b.Lease(c)) {
					return
				}
			}
		}
	}
}
