package holds

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/codec"
)

// Header counts the items of a snapshot, which follow in this order.
type Header struct {
	Reporters int    `cbor:"1,keyasint,omitempty"`
	Holds     int    `cbor:"2,keyasint,omitempty"`
	Claims    int    `cbor:"3,keyasint,omitempty"`
	Postponed int    `cbor:"4,keyasint,omitempty"`
	LastHold  uint64 `cbor:"5,keyasint,omitempty"`
}

// Snapshot is an immutable copy of a Table.
type Snapshot struct {
	reporters []Reporter
	holds     []Hold
	claims    []Claim
	postponed []Charge
}

// Snapshot copies the table. The header is zero if the table was never used.
func (t *Table) Snapshot() (Header, Snapshot) {
	s := Snapshot{reporters: make([]Reporter, 0, len(t.reporters)), holds: make([]Hold, 0, t.Len()),
		claims: slices.Collect(maps.Values(t.claims)), postponed: slices.Clone(t.postponed)}
	for _, r := range t.reporters { // in any order, since Write sorts
		s.reporters = append(s.reporters, *r)
	}
	for _, h := range t.holds {
		s.holds = append(s.holds, *h)
	}
	return Header{len(s.reporters), len(s.holds), len(s.claims), len(s.postponed), t.lastHold}, s
}

// Write encodes the snapshot.
func (s *Snapshot) Write(out *codec.Writer) error {
	return cmp.Or(
		writeSorted(out, s.reporters, compareReporters),
		writeSorted(out, s.holds, bySerial),
		writeSorted(out, s.claims, func(a, b *Claim) int {
			return cmp.Or(cmp.Compare(a.Account.Budget, b.Account.Budget),
				cmp.Compare(a.Account.Key, b.Account.Key))
		}),
		writeSorted(out, s.postponed, func(_, _ *Charge) int { return 0 }))
}

func writeSorted[T any](out *codec.Writer, items []T, compare func(a, b *T) int) error {
	sorted := make([]*T, len(items))
	for i := range items {
		sorted[i] = &items[i]
	}
	slices.SortStableFunc(sorted, compare)
	for _, item := range sorted {
		if err := out.Encode(item); err != nil {
			return err
		}
	}
	return nil
}

// Restore fills an empty table from a snapshot.
func (t *Table) Restore(in *codec.Reader, h Header) error {
	t.lastHold = h.LastHold
	var orphan error
	addHold := func(h *Hold) {
		if (h.Job == nil || h.Headroom > 0) && t.reporters[h.Reporter] == nil {
			orphan = errors.New("a hold lacks its reporter")
		} else {
			t.index(h)
		}
	}
	err := cmp.Or(
		read(in, "reporter", h.Reporters, t.addReporter),
		read(in, "hold", h.Holds, addHold),
		read(in, "claim", h.Claims, func(c *Claim) { t.PutClaim(*c) }),
		read(in, "postponed charge", h.Postponed, func(c *Charge) { t.Postpone(*c) }))
	return cmp.Or(err, orphan)
}

func read[T any](in *codec.Reader, kind string, n int, add func(*T)) error {
	for i := range n {
		item := new(T)
		if err := in.Decode(item); err != nil {
			return fmt.Errorf("%s %d of %d: %w", kind, i, n, err)
		}
		add(item)
	}
	return nil
}

// Check verifies that every hold has an owner, is covered by its leases, and is booked exactly if
// no active reporter is going to settle it, and that no idle reporter has headroom.
func (t *Table) Check() error {
	owned := 0
	for _, r := range t.reporters {
		owned += len(r.holds)
	}
	for _, job := range t.byJob {
		owned += len(job)
	}
	queued := len(t.active) + len(t.silent) + len(t.idle)
	if owned != t.Len() || owned > MaxHolds || queued != len(t.reporters) {
		return fmt.Errorf("%d of %d holds have an owner; %d of %d reporters are queued",
			owned, t.Len(), queued, len(t.reporters))
	}
	for _, h := range t.holds {
		uncovered := func(l Lease) bool { return l.Weight < 1 || l.Lease.Amount/l.Weight < h.Amount }
		if h.Amount < 0 || h.Amount > budget.MaxAmount || slices.ContainsFunc(h.Leases, uncovered) ||
			h.Headroom < 0 || h.Headroom > h.Amount ||
			h.Headroom > 0 && t.heapOf(t.reporters[h.Reporter]) == &t.idle ||
			h.Booked != (h.Job != nil || !t.reporters[h.Reporter].Active) {
			return fmt.Errorf("hold %d is inconsistent: %+v", h.Serial, *h)
		}
	}
	return nil
}
