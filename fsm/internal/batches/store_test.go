package batches

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/codec"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/testseed"
)

// batchAt returns a batch whose items 0 to 2 have one charge each.
func batchAt(serial uint64, at budget.Instant) *Batch {
	b := &Batch{Serial: serial, At: at, Answers: []byte{1},
		Terms: []Terms{{Lease: ledger.Lease{ID: 1, Limit: 1}}}}
	for item := range 3 {
		b.Charges = AppendCharge(b.Charges, Charge{Item: item, Amount: 1, Key: "k"})
	}
	return b
}

func encode(t *testing.T, s Snapshot) []byte {
	t.Helper()
	var data bytes.Buffer
	out := codec.NewWriter(&data)
	if err := s.Write(out); err != nil || out.Flush() != nil {
		t.Fatalf("write: %v", err)
	}
	return data.Bytes()
}

func restore(data []byte, n int) (*Store, error) {
	s := &Store{}
	return s, s.Restore(codec.NewReader(bytes.NewReader(data)), n)
}

// history checks the package's invariants against a record of all that has happened.
type history struct {
	*testing.T
	seed    uint64
	store   *Store
	decided map[[2]uint64]bool // by session and serial
	handed  map[[3]uint64]bool // by session, serial and item
}

func (h *history) handOver(session lease.SessionID, b *Batch, c Charge) {
	id := [3]uint64{uint64(session), b.Serial, uint64(c.Item)}
	if h.handed[id] || b.Lease(c) != (ledger.Lease{ID: 1, Limit: 1, Amount: 1}) {
		h.Fatalf("seed %d: the charge %v is handed over twice, or is wrong: %+v", h.seed, id, c)
	}
	h.handed[id] = true
}

// send handles a batch as package fsm does.
func (h *history) send(session lease.SessionID, b *direct.Batch, now budget.Instant, bs Bounds) {
	h.store.TakeUnused(session, b.Unused, func(stored *Batch, c Charge) {
		if !slices.Contains(b.Unused, direct.ItemID{Serial: stored.Serial, Item: c.Item}) {
			h.Fatalf("seed %d: item %d of batch %d was not given up", h.seed, c.Item, stored.Serial)
		}
		h.handOver(session, stored, c)
	})
	h.store.Confirm(session, b.Floor, func(stored *Batch) {
		if stored.Serial >= b.Floor {
			h.Fatalf("seed %d: floor %d confirms batch %d", h.seed, b.Floor, stored.Serial)
		}
		for c := range stored.All() {
			h.handOver(session, stored, c)
		}
	})
	if stored, stale := h.store.Find(session, b.Serial); stored == nil && !stale {
		id := [2]uint64{uint64(session), b.Serial}
		if h.decided[id] || b.Serial < b.Floor {
			h.Fatalf("seed %d: batch %v is decided twice, or below floor %d", h.seed, id, b.Floor)
		}
		h.decided[id] = true
		h.store.Add(session, batchAt(b.Serial, now), bs)
	}
}

func TestBatchesAreDecidedAndHandedOverOnce(t *testing.T) {
	for seed := range testseed.Range(t, 40) {
		r := rand.New(rand.NewPCG(seed, 0))
		bounds := []Bounds{DefaultBounds(), {2, 9999, 9999}, {9, 700, 9999}, {9, 9999, 900}}[seed%4]
		h := &history{t, seed, &Store{}, map[[2]uint64]bool{}, map[[3]uint64]bool{}}
		now, first := budget.Instant(0), lease.SessionID(1)
		for step := range uint64(60) {
			frozen := h.store.Snapshot(true)
			before := encode(t, frozen)
			now = now.Add(time.Duration(r.IntN(3)) * MaxAge / 16)
			h.store.Expire(now, 9)
			b := &direct.Batch{Serial: 1 + step/4 + r.Uint64N(4), Floor: r.Uint64N(2) * (step / 4)}
			for range r.IntN(4) {
				b.Unused = append(b.Unused, direct.ItemID{Serial: step/4 + r.Uint64N(4), Item: r.IntN(4)})
			}
			h.send(first+lease.SessionID(r.IntN(3)), b, now, bounds)
			if r.IntN(25) == 0 {
				h.store.Remove(first)
				first++
			}
			err := h.store.Check(now, bounds, func(id lease.SessionID) bool { return id >= first })
			if err != nil || !bytes.Equal(before, encode(t, frozen)) {
				t.Fatalf("seed %d step %d: a frozen snapshot has changed, or: %v", seed, step, err)
			}
			if live := h.store.Snapshot(false); r.IntN(4) == 0 {
				if h.store, err = restore(encode(t, live), live.Len()); err != nil {
					t.Fatalf("seed %d step %d: %v", seed, step, err)
				}
			}
		}
	}
}

func TestOldestBatchesAreEvictedFirst(t *testing.T) {
	var s Store
	bounds := Bounds{9, 9999, 3 * batchAt(1, 0).size()}
	for i, session := range []lease.SessionID{2, 1, 2, 1} {
		s.Add(session, batchAt(math.MaxUint64-3+uint64(i), budget.Instant(i)), bounds)
	}
	for _, want := range [][2]int{{2, 1}, {1, 1}, {1, 0}, {1, 0}} {
		charges := 0
		for range s.Charges {
			charges++
		}
		if got := [2]int{len(s.Of(1)), len(s.Of(2))}; got != want || charges != 3*(got[0]+got[1]) {
			t.Fatalf("got %v batches with %d charges, want %v", got, charges, want)
		}
		s.Expire(budget.Instant(MaxAge+2), 1)
	}
	s.Expire(budget.Instant(MaxAge+3), 1)
	if b, stale := s.Find(1, math.MaxUint64); b != nil || !stale || s.Of(3) != nil {
		t.Errorf("the last serial: got %v and stale %t, want it stale", b, stale)
	}
}

// TestRepeatedRefundCopiesNoCharges: every entry of Unused rebuilt its whole batch, even if it had
// nothing to refund. A client could stall all replicas with many small commands.
func TestRepeatedRefundCopiesNoCharges(t *testing.T) {
	var s Store
	s.Add(1, batchAt(1, 0), DefaultBounds())
	refunds := 0
	take := func() *Batch {
		s.TakeUnused(1, []direct.ItemID{{Serial: 1, Item: 1}}, func(*Batch, Charge) { refunds++ })
		return s.Of(1)[0]
	}
	first, second := take(), take()
	want := []Charge{{Item: 0, Amount: 1, Key: "k"}, {Item: 2, Amount: 1, Key: "k"}}
	if got := slices.Collect(second.All()); !slices.Equal(got, want) || refunds != 1 {
		t.Errorf("got %d refunds and the charges %v, want 1 and %v", refunds, got, want)
	}
	if first != second {
		t.Error("the repeated entry has copied the batch")
	}
}

func TestChecksumCoversItemsAndSessions(t *testing.T) {
	sum := func(items string, id lease.SessionID, revision uint64) uint32 {
		return Checksum(&direct.Batch{Items: []byte(items),
			Sessions: []direct.Session{{ID: 1}, {ID: id, Revision: revision}}})
	}
	if want := sum("a", 2, 1); sum("b", 2, 1) == want || sum("a", 3, 1) == want ||
		sum("a", 2, 5) != want {
		t.Error("the checksum must change with the items and the sessions, and not with a revision")
	}
}

func TestRestoreRejectsMalformedBatches(t *testing.T) {
	withCharges := func(charges []byte) []record {
		b := batchAt(1, 0)
		b.Charges = charges
		return []record{{Session: 1, Batches: []*Batch{b}}}
	}
	for name, records := range map[string][]record{
		"missing":       nil,
		"repeated":      {{Session: 1}, {Session: 1}},
		"null batch":    {{Session: 1, Batches: []*Batch{nil}}},
		"truncated":     withCharges([]byte{0, 0}),
		"truncated key": withCharges([]byte{0, 0, 1, 2, 'k'}),
		"unknown terms": withCharges(AppendCharge(nil, Charge{Terms: 1, Amount: 1})),
		"no amount":     withCharges(AppendCharge(nil, Charge{})),
		"item":          withCharges(AppendCharge(nil, Charge{Item: direct.MaxItems, Amount: 1})),
	} {
		var data []byte
		for _, r := range records {
			data, _ = codec.AppendValue(data, r) // a record is always encodable
		}
		if _, err := restore(data, max(1, len(records))); err == nil {
			t.Errorf("%s: got no error", name)
		}
	}
}

func TestCheckFindsFaults(t *testing.T) {
	for name, fault := range map[string]func(*Store){
		"ended session": func(s *Store) { s.Confirm(2, 2, nil) },
		"size":          func(s *Store) { s.index[1].bytes++ },
		"total":         func(s *Store) { s.bytes++ },
		"bound":         func(s *Store) { s.Add(1, batchAt(3, 0), DefaultBounds()) },
		"serial":        func(s *Store) { s.Of(1)[1].Serial = 1 },
	} {
		s, bounds := &Store{}, Bounds{2, 9999, 9999}
		s.Add(1, batchAt(1, 0), bounds)
		s.Add(1, batchAt(2, 0), bounds)
		if fault(s); s.Check(0, bounds, func(id lease.SessionID) bool { return id == 1 }) == nil {
			t.Errorf("%s: got no error", name)
		}
	}
}
