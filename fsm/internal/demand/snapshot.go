package demand

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/codec"
)

// Header is the table's part of the header of a snapshot. It is zero before cluster version 8.
type Header struct {
	Reporters int            `cbor:"1,keyasint,omitempty"`
	Accounts  int            `cbor:"2,keyasint,omitempty"`
	Swept     budget.Instant `cbor:"3,keyasint,omitempty"`
}

// Snapshot is an immutable copy of a table.
type Snapshot struct {
	reporters []reporter // in any order, like accounts
	accounts  []*account
}

// Snapshot returns a copy that another goroutine may write while the table changes.
func (t *Table) Snapshot() (Header, Snapshot) {
	return Header{len(t.reporters), len(t.accounts), t.swept},
		Snapshot{slices.Collect(maps.Values(t.reporters)), slices.Collect(maps.Values(t.accounts))}
}

// Write writes the reporters and then the accounts, both sorted.
func (s Snapshot) Write(w *codec.Writer) error {
	byID := func(a, b reporter) int { return cmp.Compare(a.ID, b.ID) }
	for _, r := range slices.SortedFunc(slices.Values(s.reporters), byID) {
		if err := w.Encode(r); err != nil {
			return err
		}
	}
	byKey := func(a, b *account) int {
		return cmp.Or(cmp.Compare(a.Key.Budget, b.Key.Budget), cmp.Compare(a.Key.Limit, b.Key.Limit),
			cmp.Compare(a.Key.Key, b.Key.Key))
	}
	for _, a := range slices.SortedFunc(slices.Values(s.accounts), byKey) {
		if err := w.Encode(a); err != nil {
			return err
		}
	}
	return nil
}

// Restore fills an empty table from a snapshot.
func (t *Table) Restore(in *codec.Reader, h Header) error {
	t.swept = h.Swept
	for i := range h.Reporters {
		var r reporter
		if err := in.Decode(&r); err != nil {
			return fmt.Errorf("shadow reporter %d: %w", i, err)
		}
		t.putReporter(r)
	}
	for i := range h.Accounts {
		a := new(account)
		if err := in.Decode(a); err != nil {
			return fmt.Errorf("shadow account %d: %w", i, err)
		}
		if !t.putAccount(a) {
			return fmt.Errorf("shadow account %d: the table exceeds %d bytes", i, MaxBytes)
		}
	}
	return nil
}
