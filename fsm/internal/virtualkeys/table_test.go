package virtualkeys

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm/internal/codec"
)

// named returns keys whose tokens are their names.
func named(names ...string) (keys []access.VirtualKey) {
	for _, name := range names {
		keys = append(keys, access.VirtualKey{Name: name, Hash: access.HashToken(name)})
	}
	return keys
}

// newTable returns a table in which the named keys were created, and some of them revoked.
func newTable(t *testing.T, created, revoked []string) *Table {
	t.Helper()
	table := &Table{}
	if _, err := table.Create(named(created...)); err != nil {
		t.Fatal(err)
	}
	var hashes []access.TokenHash
	for _, name := range revoked {
		hashes = append(hashes, access.HashToken(name))
	}
	table.Revoke(hashes)
	if err := table.Check(); err != nil {
		t.Fatal(err)
	}
	return table
}

func TestSizeIsBounded(t *testing.T) {
	table := newTable(t, []string{"a"}, nil)
	table.bytes = MaxBytes - table.bytes // one more key fits
	if _, err := table.Create(named("b", "c")); !errors.Is(err, ErrFull) {
		t.Errorf("got %v, want ErrFull", err)
	}
	if _, err := table.Create(named("a", "c")); err != nil || table.Revision() != 2 {
		t.Errorf("got %v and revision %d, want a second key", err, table.Revision())
	}
}

func TestConflict(t *testing.T) {
	keys := named("b", "a")
	keys[1].LowPriority = true
	table := newTable(t, []string{"a"}, nil)
	const want = `virtual key "a": its name or token is in use`
	if _, err := table.Create(keys); fmt.Sprint(err) != want || table.Revision() != 1 {
		t.Errorf("got %v and revision %d, want %s and no change", err, table.Revision(), want)
	}
}

func TestOldRevocationsAreDropped(t *testing.T) {
	const dropped = 100
	var names []string
	for i := range maxRevocations + dropped {
		names = append(names, fmt.Sprint("k", i))
	}
	item, _ := newTable(t, names, names).Snapshot()
	var restored Table
	if err := restored.Restore(codec.NewReader(&bytes.Buffer{}), item); err != nil {
		t.Fatal(err)
	}
	log := restored.Log()
	for n, want := range map[uint64]bool{dropped - 1: false, dropped: true, log.Revoked + 1: false} {
		if got, complete := log.RevocationsAfter(n); complete != want || want && got[0] != dropped+1 {
			t.Errorf("after %d: got %d revocations, %t, want %t", n, len(got), complete, want)
		}
	}
}

func TestCheckDetectsCorruption(t *testing.T) {
	for i, corrupt := range []func(*Table){
		func(t *Table) { t.log.Revocations[0] = 1 },
		func(t *Table) { t.log.Revocations = nil },
		func(t *Table) { t.byHash[access.HashToken("b")] = t.log.Keys[0] },
		func(t *Table) { t.byName["a"] = t.log.Keys[1] },
		func(t *Table) { slices.Reverse(t.log.Keys) },
		func(t *Table) { t.log.Keys[0].Key.ExpiresUnix = -1 },
		func(t *Table) { t.log.Created++ },
		func(t *Table) { t.bytes++ },
	} {
		table := newTable(t, []string{"a", "b", "c"}, []string{"b"})
		if corrupt(table); table.Check() == nil {
			t.Errorf("corruption %d is not detected", i)
		}
	}
}
