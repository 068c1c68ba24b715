package ledger

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/testseed"
)

func (t *table) removeKey(key string) {
	if row, ok := t.findRow(key); ok {
		t.removeRow(key, row)
	}
}

// TestTable compares a table with a map, whatever hints it gets.
func TestTable(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		table, want := (&Limit{ledger: &Ledger{}}).newTable(), map[string]budget.Credits{}
		for i := range rapid.IntRange(1, 200).Draw(t, "steps") {
			key := fmt.Sprint(rapid.IntRange(0, 40).Draw(t, "key"))
			n, there := want[key]
			if rapid.Bool().Draw(t, "guess") {
				table.setHint(rapid.Int32Range(0, 50).Draw(t, "place"))
			}
			got := table.get(key)
			if (got != nil) != there || there && got.Used != n {
				t.Fatalf("step %d: key %s has %+v, want %d, %t", i, key, got, n, there)
			}
			switch rapid.IntRange(0, 3).Draw(t, "do") {
			case 0:
				table.removeKey(key)
				delete(want, key)
			case 1:
				table.rows.Snapshot(true)
			default:
				a := table.writable(key)
				if (a != nil) != there {
					t.Fatalf("step %d: key %s is owned as %+v, want %t", i, key, a, there)
				}
				if a == nil {
					a = table.put(key, budget.Account{})
				}
				a.Used, want[key] = budget.Credits(i), budget.Credits(i)
			}
			all := map[string]budget.Credits{}
			for key, a := range table.all() {
				all[key] = a.Used
			}
			if !maps.Equal(all, want) {
				t.Fatalf("step %d: got %v, want %v", i, all, want)
			}
			sum := budget.Credits(0)
			for _, n := range want {
				sum += n
			}
			if got := table.windowTotal(); got != sum {
				t.Fatalf("step %d: %d are charged, want %d", i, got, sum)
			}
		}
	})
}

// TestPackingKeepsHolderCounts: an account that moved its timed charges to the next window became
// small enough to pack, which cleared the unpacked account that the next key was being read from.
// That key lost its holder count, but not on a replica whose accounts were in another order.
func TestPackingKeepsHolderCounts(t *testing.T) {
	f := newFixture(t)
	l := f.put("b", budget.KindSliding, time.Minute)
	for _, key := range []string{"a", "b", "c"} {
		l.AddAccount(key, 0)
		l.CountHolder(key, f)
		for ttl := range time.Duration(20) { // one window lease, and too many timed ones to pack
			l.Grant(key, f, lease.Ask{Need: 1, Want: 1, TTL: ttl * time.Second}, nil, nil)
		}
	}
	f.Roll(l.windowEnd())
	for _, key := range []string{"a", "c", "b"} {
		l.AddAccount(key, 0)
		l.CountHolder(key, f)
		if got := l.accounts.get(key).PrevAskers; got != 1 {
			t.Errorf("key %s: got %d holders in the previous window, want 1", key, got)
		}
	}
}
