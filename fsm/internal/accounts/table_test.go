package accounts

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/cow"
	"github.com/leased-io/leased/test/testseed"
)

const testStep = 1000

// change makes a random change to an account, in place where possible. Equal seeds make equal
// changes.
func change(a *budget.Account, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 0))
	n := int64(r.IntN(3))
	if r.IntN(8) == 0 {
		n = int64(r.Uint64()) >> r.IntN(64)
	}
	switch r.IntN(16) {
	case 0:
		a.Used, a.Askers = budget.Credits(n), uint32(n)
	case 1:
		a.Peak, a.PrevAskers = budget.Credits(n), uint32(n)
	case 2:
		a.Tokens, a.Parts = budget.Credits(n), uint64(n)
	case 3:
		a.At = budget.Instant(n * 777)
	case 4:
		a.Timed.Add(budget.Instant(n), budget.Credits(n))
	case 5, 6, 7:
		for range 1 + r.IntN(6) {
			a.Timed.Add(budget.Instant(1+r.IntN(20))*testStep, budget.Credits(1+r.IntN(8)/7))
		}
	case 8:
		a.Timed.Expire(budget.Instant(r.IntN(25)) * testStep)
	case 9:
		a.Timed.Sum += budget.Credits(r.IntN(8) / 7)
	case 10:
		a.Spend(0, 1)
	case 11:
		if a.Tenants == nil {
			a.Tenants = &budget.Tenants{}
		}
		a.Tenants.By += "x"
	case 12:
		a.Out = append(a.Out, budget.Out{Until: budget.Instant(n)})
		a.Out[0].N++
	case 13, 14:
		a.Out, a.Tenants, a.Ticked = nil, nil, nil
	default:
		*a = budget.Account{}
	}
}

type model map[string]*budget.Account

func (m model) clone() model {
	clone := model{}
	for key, a := range m {
		clone[key] = new(*a)
		unshare(clone[key])
	}
	return clone
}

func (m model) checkSnapshot(t *rapid.T, s *Snapshot) {
	var keys []string
	for key, a := range s.Sorted() {
		if keys = append(keys, key); !reflect.DeepEqual(a, m[key]) {
			t.Fatalf("snapshot: key %s has %+v, want %+v", key, a, m[key])
		}
	}
	if want := slices.Sorted(maps.Keys(m)); !slices.Equal(keys, want) {
		t.Fatalf("snapshot: got the keys %q, want %q", keys, want)
	}
}

func (m model) checkTable(t *rapid.T, table *Table) {
	var used, timed budget.Credits
	for key, a := range table.All() {
		if used, timed = used+a.Used, timed+a.Timed.Sum; !reflect.DeepEqual(a, m[key]) ||
			a.Askers > 0 && !table.HasHolders() {
			t.Fatalf("key %s has %+v, want %+v", key, a, m[key])
		}
	}
	if u, d := table.Totals(); u != used || d != timed || table.Len() != len(m) {
		t.Fatalf("%d accounts have %d+%d, want %d with %d+%d", table.Len(), u, d, len(m), used, timed)
	}
}

// TestTableAgainstMap compares a table and its snapshots with maps of accounts, whatever hints the
// table gets.
func TestTableAgainstMap(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		table, want, frozen := NewTable(testStep), model{}, map[*Snapshot]model{}
		keys := 1 + r.IntN(1+r.IntN(80))
		for range 500 {
			key := fmt.Sprint(r.IntN(keys))
			table.SetHint(r.Int32N(50) - 5)
			row, found := table.Find(key)
			if found != (want[key] != nil) ||
				found && !reflect.DeepEqual(table.Read(row, new(budget.Account)), want[key]) {
				t.Fatalf("key %s: found %t in row %d, want %+v", key, found, row, want[key])
			}
			switch step, seed := r.IntN(50), r.Uint64(); {
			case step == 0:
				frozen[new(table.Snapshot(true))] = want.clone()
			case step == 1:
				want.checkTable(t, &table)
				want.checkSnapshot(t, new(table.Snapshot(false)))
			case !found:
				want[key] = &budget.Account{}
				change(want[key], seed)
				added := model{key: want[key]}.clone()[key]
				table.Put(key, added)
				clear(added.Out)
				clear(added.Timed.List)
			case step < 8:
				table.Remove(row)
				delete(want, key)
			case step < 10:
				a := table.Writable(row)
				table.Reserve(false)
				a.Settle(1, 5, 0)
				want[key].Settle(1, 5, 0)
			case step < 13:
				a := table.Writable(row)
				table.Reserve(true)
				a.Timed.Add(testStep, 1)
				want[key].Timed.Add(testStep, 1)
			default:
				change(want[key], seed)
				change(table.Writable(row), seed)
			}
		}
		want.checkTable(t, &table)
		for s, want := range frozen {
			want.checkSnapshot(t, s)
		}
		for _, loaded := range []Table{NewTable(testStep), NewReadOnlyTable(testStep)} {
			for key, a := range new(table.Snapshot(false)).Sorted() {
				clone := model{key: a}.clone()[key]
				if !loaded.Load(key, clone) || loaded.Load(key, clone) {
					t.Fatalf("key %s is not loaded exactly once", key)
				}
			}
			want.checkTable(t, &loaded)
			want.checkSnapshot(t, new(loaded.Snapshot(false)))
			for range 100 {
				key := fmt.Sprint(r.IntN(keys))
				if row, ok := loaded.Find(key); ok != (want[key] != nil) || ok && loaded.Key(row) != key {
					t.Fatalf("Find(%s) = %d, %t", key, row, ok)
				}
				if want[key] != nil && !loaded.MayHave(cow.HashOf(key).Probe()) {
					t.Fatalf("MayHave(%s) = false, want true", key)
				}
			}
		}
	})
}

// TestUsualAccountsArePacked also checks that an account is packed again once it fits.
func TestUsualAccountsArePacked(t *testing.T) {
	const step, now = budget.Instant(time.Minute / 1024), budget.Instant(900 * 24 * time.Hour)
	charges := func(n int) (c budget.Charges) {
		for i := range budget.Instant(n) {
			c.Add((now/step+1+50*i)*step, 1)
		}
		return c
	}
	for name, usual := range map[string]budget.Account{
		"window":  {Used: 1e9, Peak: 1e10, Out: []budget.Out{{Until: now + 3e12, N: 1e9}}},
		"slots":   {Used: 1, Peak: 9, Askers: 1, At: now + 9e9, Out: []budget.Out{{Until: now, N: 1}}},
		"sliding": {Peak: 100, Askers: 1, Timed: charges(10)},
		"bucket":  {Peak: 1000, Tokens: 900, Parts: 59e9, At: now + 3e9, Timed: charges(3)},
	} {
		table := NewTable(step)
		table.Put("first", &budget.Account{At: now})
		table.Put("k", &budget.Account{}).Spend(0, 1)
		table.Writable(0)
		*table.Writable(1) = usual
		table.Writable(0)
		if got := table.Read(1, new(budget.Account)); table.full.Len() > 0 ||
			!reflect.DeepEqual(*got, usual) {
			t.Errorf("%s: %d accounts are not packed, and got %+v", name, table.full.Len(), got)
		}
	}
}
