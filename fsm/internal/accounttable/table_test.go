package accounttable

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/account"
	"github.com/leased-io/leased/fsm/internal/codec"
	"github.com/leased-io/leased/fsm/internal/cow"
	"github.com/leased-io/leased/test/testseed"
)

// model is what a table must contain.
type model map[string]*Row

func cloneRow(r *Row) *Row {
	c := new(Row)
	r.CopyTo(c)
	return c
}

func sameRow(a, b *Row) bool {
	return a.Limit == b.Limit && a.At == b.At && a.Window == b.Window && a.Memory == b.Memory &&
		sameCharges(a.Open, b.Open) && sameCharges(a.Spent, b.Spent) && sameCharges(a.Extra, b.Extra) &&
		slices.Equal(a.Gauges, b.Gauges) && a.Debt == b.Debt && a.LastReset == b.LastReset &&
		a.Serial == b.Serial && a.Holders == b.Holders && a.PrevHolders == b.PrevHolders &&
		a.RequestAmount == b.RequestAmount && a.Creator == b.Creator &&
		fmt.Sprint(a.Tenants) == fmt.Sprint(b.Tenants)
}

func sameCharges(a, b account.Charges) bool {
	return a.Sum == b.Sum && slices.Equal(a.List, b.List)
}

func (m model) check(t testing.TB, table *Table) {
	t.Helper()
	var buf Row
	var totals Totals
	for key, want := range m {
		row, ok := table.Find(key)
		if !ok || table.Key(row) != key {
			t.Fatalf("key %q is missing", key)
		}
		if got := table.Read(row, &buf); !sameRow(got, want) {
			t.Fatalf("key %q:\ngot  %+v\nwant %+v", key, got, want)
		}
		totals.Bytes += NewRowBytes(key)
		totals.add(want, 1)
	}
	if table.Len() != len(m) {
		t.Fatalf("got %d rows, want %d", table.Len(), len(m))
	}
	if table.Totals() != totals || table.Recount() != totals {
		t.Fatalf("got %+v, recounted as %+v, want %+v", table.Totals(), table.Recount(), totals)
	}
}

// checkReadOnly loads the model's snapshot into a read-only table, which must behave like others.
func (m model) checkReadOnly(t *testing.T, snapshot []byte, now budget.Instant) {
	t.Helper()
	var table Table
	table.SetReadOnly()
	in := codec.NewReader(bytes.NewReader(snapshot))
	if err := table.Load(in, len(m), now, func(*Row) {}); err != nil {
		t.Fatal(err)
	}
	m.check(t, &table)
	if got := write(t, table.Snapshot(false), now); !bytes.Equal(got, snapshot) {
		t.Fatalf("a read-only table has another snapshot:\ngot  %x\nwant %x", got, snapshot)
	}
}

// checkReferences verifies that a table keeps no header or overflow that its rows do not need.
func checkReferences(t testing.TB, table *Table) {
	t.Helper()
	var buf Row
	refs, overflows := make([]int32, len(table.refs)), 0
	for row := range int32(table.Len()) {
		header := table.openHeader - 1
		if row+1 != table.openRow {
			_, header = table.decode(row, &buf)
			if _, ok := table.slots.Get(int(row)).overflowIndex(); ok {
				overflows++
			}
		}
		if header >= 0 {
			refs[header]++
		}
	}
	if !slices.Equal(refs, table.refs) || overflows != table.overflow.Len() {
		t.Fatalf("got references %v and %d overflows, want %v and %d",
			table.refs, table.overflow.Len(), refs, overflows)
	}
	for i, n := range refs {
		index, found := table.byHeader[*table.headers.Get(i)]
		if indexed := found && int(index) == i; indexed != (n > 0) ||
			slices.Contains(table.free, int32(i)) != (n == 0) {
			t.Fatalf("header %d has %d references, is indexed: %t, free: %v", i, n, indexed, table.free)
		}
	}
}

func write(t testing.TB, s *Snapshot, now budget.Instant) []byte {
	t.Helper()
	var b bytes.Buffer
	w := codec.NewWriter(&b)
	if err := s.Write(w, now); err != nil {
		t.Fatal(err)
	}
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func load(data []byte, n int, now budget.Instant) (*Table, error) {
	table := new(Table)
	return table, table.Load(codec.NewReader(bytes.NewReader(data)), n, now, func(*Row) {})
}

func randomLimit(r *rand.Rand) account.Limit {
	l := account.Limit{Kind: account.Kind(r.IntN(5)), Amount: 1000 << (20 * r.IntN(2)),
		Per: []time.Duration{100 * time.Millisecond, time.Minute, 720 * time.Hour}[r.IntN(3)]}
	if l.Kind == account.Bucket {
		l.Burst = l.Amount >> r.IntN(6)
	}
	return l
}

func windowAt(l account.Limit, now budget.Instant) account.Window {
	start := now - now%budget.Instant(l.Per)
	return account.Window{Start: start, End: start.Add(l.Per)}
}

// change applies a random operation to a row.
func change(r *rand.Rand, row *Row, now budget.Instant) {
	row.Advance(now)
	n := 1 + budget.Credits(r.Int64N(int64(row.Limit.Capacity())))
	switch r.IntN(12) {
	case 0, 1:
		l := randomLimit(r)
		row.Edit(l, windowAt(l, now))
		row.Serial = r.Uint64N(3)
	case 2:
		row.Credit(n)
	case 3:
		row.Overrun(2 * n)
	case 4:
		row.Reset(r.Uint64() | 1)
	case 5:
		row.Holders, row.PrevHolders = r.Uint32N(2), r.Uint32N(2)*r.Uint32()
		row.RequestAmount, row.Creator = n*budget.Credits(r.IntN(2)), r.Uint64N(2)*r.Uint64()
	case 6:
		row.Tenants = nil
		if r.IntN(2) == 0 {
			row.Tenants = &budget.Tenants{By: "team", Rows: []budget.Tenant{{Name: "a", Granted: n}}}
		}
	default:
		for range []int{1, 1, 3, 2 * maxEncodedOpen}[r.IntN(4)] {
			row.Grant(1, now+1+budget.Instant(r.Int64N(int64(row.Limit.Per))))
		}
	}
}

// step applies a random operation to both a table and its model.
func (m model) step(r *rand.Rand, table *Table, now budget.Instant) {
	key := fmt.Sprint("key", r.IntN(24))
	table.SetHint(r.Int32N(30) - 1)
	row, found := table.Find(key)
	switch op := r.IntN(10); {
	case !found || op == 0:
		if !found {
			row = -1
		}
		next, l := new(Row), randomLimit(r)
		next.Init(l, windowAt(l, now), now)
		m[key] = cloneRow(next)
		table.Put(key, row, next)
	case op == 1:
		delete(m, key)
		table.Remove(row)
	default:
		seed := r.Uint64()
		m[key] = cloneRow(m[key]) // an earlier copy of the model shares the row
		change(rand.New(rand.NewPCG(seed, 0)), m[key], now)
		change(rand.New(rand.NewPCG(seed, 0)), table.Writable(row), now)
	}
}

func TestTableAgainstAMap(t *testing.T) {
	for seed := range testseed.Range(t, 5) {
		r, table, m := rand.New(rand.NewPCG(seed, 0)), new(Table), model{}
		now := budget.Instant(r.Int64N(2) * int64(1000*time.Hour))
		for range 20 {
			frozen, then, thenAt := table.Snapshot(true), maps.Clone(m), now
			want := write(t, table.Snapshot(false), now)
			for range 40 {
				now += budget.Instant(r.Int64N(1 << r.IntN(33)))
				m.step(r, table, now)
				m.check(t, table)
				checkReferences(t, table)
			}
			if got := write(t, frozen, thenAt); !bytes.Equal(got, want) {
				t.Fatalf("a frozen snapshot has changed:\ngot  %x\nwant %x", got, want)
			}
			loaded, err := load(want, len(then), thenAt)
			if err != nil {
				t.Fatal(err)
			}
			then.check(t, loaded)
			checkReferences(t, loaded)
			if got := write(t, loaded.Snapshot(false), thenAt); !bytes.Equal(got, want) {
				t.Fatalf("a loaded table has another snapshot:\ngot  %x\nwant %x", got, want)
			}
			then.checkReadOnly(t, want, thenAt)
		}
		for table.Len() > 0 { // as the sweep does
			var visited []string
			want := slices.Sorted(maps.Keys(m))
			for row := range table.Range(0, cow.HashSpace) {
				if visited = append(visited, table.Key(row)); r.IntN(2) == 0 {
					delete(m, table.Key(row))
					table.Remove(row)
				}
			}
			if slices.Sort(visited); !slices.Equal(visited, want) {
				t.Fatalf("Range visits %q, want %q", visited, want)
			}
		}
		model{}.check(t, table)
		checkReferences(t, table)
	}
}
