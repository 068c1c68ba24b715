package batches

import (
	"cmp"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/cow"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// MaxAge is how long a batch is stored, in cluster time. A later retry is stale, and its client
// pays again under a new serial. An idle client leaves its last batches unconfirmed.
const MaxAge = 2 * time.Minute

// Bounds limits the stored batches. Beyond a bound, the oldest batches are evicted.
type Bounds struct {
	// SessionBatches and SessionBytes bound the batches of one session, and Bytes those of all.
	SessionBatches, SessionBytes, Bytes int
}

// DefaultBounds returns the bounds of a cluster. A session has room for the batches that follow a
// lost one until its retry, and for two batches of the largest size.
func DefaultBounds() Bounds {
	return Bounds{SessionBatches: 1024, SessionBytes: 4 << 20, Bytes: 32 << 20}
}

// Store holds the batches of all sessions. The zero value is empty.
type Store struct {
	records cow.List[record] // in any order
	index   map[lease.SessionID]*entry
	byAge   cow.Heap[*entry] // all entries; those without batches come last
	bytes   int
}

// record is the replicated state of one session.
type record struct {
	Session lease.SessionID `cbor:"1,keyasint"`
	// Stale is the highest serial that is below the client's floor or was evicted. No serial up to it
	// is decided any more.
	Stale uint64 `cbor:"2,keyasint,omitempty"`
	// Batches is in the order of decision.
	Batches []*Batch `cbor:"3,keyasint,omitempty"`
}

// entry indexes a record.
type entry struct {
	session          lease.SessionID
	listIndex, bytes int
	heapIndex        int
	oldest           budget.Instant // when the first batch was decided, or never
}

const never = budget.Instant(1<<63 - 1)

// Before implements cow.HeapItem.
func (e *entry) Before(other *entry) bool {
	return cmp.Or(cmp.Compare(e.oldest, other.oldest), cmp.Compare(e.session, other.session)) < 0
}

// SetHeapIndex implements cow.HeapItem.
func (e *entry) SetHeapIndex(i int) { e.heapIndex = i }

// Find returns the stored batch with a serial. If there is none, it reports whether the serial is
// stale. Otherwise the caller may decide it.
func (s *Store) Find(session lease.SessionID, serial uint64) (b *Batch, stale bool) {
	e := s.index[session]
	if e == nil {
		return nil, false
	}
	r := s.records.Get(e.listIndex)
	if i := r.find(serial); i >= 0 {
		return r.Batches[i], false
	}
	return nil, serial <= r.Stale
}

// Of returns the stored batches of a session, for reading.
func (s *Store) Of(session lease.SessionID) []*Batch {
	if e := s.index[session]; e != nil {
		return s.records.Get(e.listIndex).Batches
	}
	return nil
}

func (r *record) find(serial uint64) int {
	return slices.IndexFunc(r.Batches, func(b *Batch) bool { return b.Serial == serial })
}

// Add stores a batch that was decided just now, and evicts what exceeds the bounds.
func (s *Store) Add(session lease.SessionID, b *Batch, bounds Bounds) {
	e, r := s.writable(session)
	r.Batches = append(r.Batches, b)
	s.resize(e, r, b.size())
	for len(r.Batches) > bounds.SessionBatches || e.bytes > bounds.SessionBytes {
		s.evictOldest(session)
	}
	for s.bytes > bounds.Bytes {
		s.evictOldest(s.byAge[0].session)
	}
}

// TakeUnused removes the charges of unused grants, and passes each to refund, by serial and item.
// It ignores the grants that are not stored or were taken before. Refund must not use the store.
func (s *Store) TakeUnused(
	session lease.SessionID, unused []direct.ItemID, refund func(*Batch, Charge),
) {
	unused = slices.Clone(unused)
	slices.SortFunc(unused, func(a, b direct.ItemID) int { return cmp.Compare(a.Serial, b.Serial) })
	for len(unused) > 0 {
		var items [direct.MaxItems]bool
		serial := unused[0].Serial
		for ; len(unused) > 0 && unused[0].Serial == serial; unused = unused[1:] {
			items[unused[0].Item] = true
		}
		old, _ := s.Find(session, serial)
		if old == nil {
			continue
		}
		kept := old.without(&items, refund)
		e, r := s.writable(session)
		r.Batches[r.find(serial)] = kept
		s.resize(e, r, kept.size()-old.size())
	}
}

// Confirm makes the serials below a client's floor stale. It removes their batches and passes each
// to confirmed, in the order of decision. Confirmed must not use the store.
func (s *Store) Confirm(session lease.SessionID, floor uint64, confirmed func(*Batch)) {
	if floor <= 1 {
		return
	}
	e, r := s.writable(session)
	freed := 0
	r.Stale = max(r.Stale, floor-1)
	r.Batches = slices.DeleteFunc(r.Batches, func(b *Batch) bool {
		if b.Serial >= floor {
			return false
		}
		confirmed(b)
		freed += b.size()
		return true
	})
	s.resize(e, r, -freed)
}

// Remove forgets a session that has ended. It returns its batches, which are read-only.
func (s *Store) Remove(session lease.SessionID) []*Batch {
	e := s.index[session]
	if e == nil {
		return nil
	}
	removed := s.records.Get(e.listIndex).Batches
	if moved := s.records.Remove(e.listIndex); moved != nil {
		s.index[moved.Session].listIndex = e.listIndex
	}
	delete(s.index, session)
	s.byAge.Remove(e.heapIndex)
	s.bytes -= e.bytes
	return removed
}

// Expire evicts up to limit batches that are older than MaxAge, and leaves the rest to later calls.
func (s *Store) Expire(now budget.Instant, limit int) {
	for ; limit > 0 && len(s.byAge) > 0 && s.byAge[0].oldest <= now.Add(-MaxAge); limit-- {
		s.evictOldest(s.byAge[0].session)
	}
}

// evictOldest forgets the oldest batch of a session. Its serial becomes stale, or a retry would be
// charged again.
func (s *Store) evictOldest(session lease.SessionID) {
	e, r := s.writable(session)
	oldest := r.Batches[0]
	r.Stale = max(r.Stale, oldest.Serial)
	r.Batches = slices.Delete(r.Batches, 0, 1)
	s.resize(e, r, -oldest.size())
}

// writable returns a session's record for writing, and creates it if necessary.
func (s *Store) writable(session lease.SessionID) (*entry, *record) {
	e := s.index[session]
	if e == nil {
		if s.index == nil {
			s.index = map[lease.SessionID]*entry{}
		}
		e = &entry{session: session, listIndex: s.records.Len(), oldest: never}
		s.index[session] = e
		s.byAge.Push(e)
		return e, s.records.Push(record{Session: session})
	}
	r, first := s.records.Writable(e.listIndex)
	if first {
		r.Batches = slices.Clone(r.Batches)
	}
	return e, r
}

// resize updates the index after a record's batches have grown by the given number of bytes.
func (s *Store) resize(e *entry, r *record, bytes int) {
	e.bytes, s.bytes = e.bytes+bytes, s.bytes+bytes
	if oldest := r.oldest(); oldest != e.oldest {
		e.oldest = oldest
		s.byAge.Fix(e.heapIndex)
	}
}

func (r *record) oldest() budget.Instant {
	if len(r.Batches) == 0 {
		return never
	}
	return r.Batches[0].At
}
