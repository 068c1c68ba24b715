package accounttable

import (
	"bytes"
	"encoding/hex"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/account"
)

const exampleTime = budget.Instant(90 * time.Second)

// exampleTable returns rows that have every flag, every kind, a shared header and tenants.
func exampleTable() *Table {
	table := new(Table)
	add := func(key string, kind account.Kind, burst budget.Credits) *Row {
		l := account.Limit{Kind: kind, Amount: 100, Per: time.Minute, Burst: burst}
		r := &Row{Serial: 7}
		r.Init(l, windowAt(l, exampleTime), exampleTime-1e9)
		r.Grant(30, r.At+1e6)
		r.Advance(r.At + 2e6)
		r.Grant(20, exampleTime+1e9)
		_, r = table.Put(key, -1, r)
		return r
	}
	add("a", account.Fixed, 0)
	add("b", account.Fixed, 0).Credit(500)
	add("c", account.FirstHit, 0).Overrun(80)
	r := add("d", account.Sliding, 0)
	r.Holders, r.PrevHolders, r.RequestAmount, r.Creator = 1, 2, 50, 9
	add("e", account.Bucket, 60)
	r = add("f", account.Bucket, 60)
	r.Edit(account.Limit{Kind: account.Bucket, Amount: 10, Per: time.Minute, Burst: 40}, r.Window)
	add("g", account.Slots, 0).Reset(5)
	add("h", account.Fixed, 0).Tenants = &budget.Tenants{By: "team",
		Rows: []budget.Tenant{{Name: "x", Granted: 50}}}
	return table
}

// exampleSnapshot is the stored form of exampleTable. Later releases must read it, so it never
// changes.
const exampleSnapshot = `
a3016161024e0000ff95e2b70701031e01b83e1403a4010702a30100021864041b0000000df8475800031b0000000df8
47580004a2011b0000000df8475800021b0000001bf08eb000a20161620258182000ff95e2b70701031e01b83e140001
d8c807f403000000a301616302581b2401ff95e2b70702031e043201b83e1480897af8d20e1e0000000003a3010702a3
0101021864041b0000000df8475800031b0000000df8475800a301616402562302ff95e2b70701031e01b83e14010232
000000000903a3010702a30102021864041b0000000df8475800031b0000000df8475800a301616502530803ff95e2b7
0701031e01b83e141e80c2d72f03a3010702a4010302186403183c041b0000000df8475800031b0000000861c46800a3
01616602582b1004ff95e2b70701031e01b83e1402280a80b09dc2df010a80c2d72f003c6480b09dc2df011e80c2d72f
0003a3010702a40103020a031828041b0000000df8475800031b00000037e11d6000a301616702532005ff95e2b70700
0000000580ddf5cb8a060003a3010702a30104021864041b0000000df8475800031b0000000df8475800a3016168024e
0000ff95e2b70701031e01b83e1404a201647465616d0281a2016178021832
`

func TestSnapshotBytes(t *testing.T) {
	want, err := hex.DecodeString(strings.ReplaceAll(exampleSnapshot, "\n", ""))
	table := exampleTable()
	if got := write(t, table.Snapshot(false), exampleTime); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("got %x, want %x (%v)", got, want, err)
	}
	loaded, err := load(want, table.Len(), exampleTime)
	if err != nil {
		t.Fatal(err)
	}
	modelOf(table).check(t, loaded)
}

func modelOf(table *Table) model {
	m := model{}
	for row := range int32(table.Len()) {
		m[table.Key(row)] = cloneRow(table.Read(row, new(Row)))
	}
	return m
}

func TestLoadRejectsDamagedSnapshots(t *testing.T) {
	table := exampleTable()
	good, n := write(t, table.Snapshot(false), exampleTime), table.Len()
	for size := range len(good) {
		if _, err := load(good[:size], n, exampleTime); err == nil {
			t.Errorf("the first %d of %d bytes are accepted", size, len(good))
		}
	}
	if _, err := load(bytes.Repeat(good, 2), n+1, exampleTime); err == nil {
		t.Error("a duplicate key is accepted")
	}
	for i := range good {
		for _, bit := range []byte{0x01, 0x80} {
			damaged := bytes.Clone(good)
			damaged[i] ^= bit
			checkLoad(t, damaged, n)
		}
	}
}

func FuzzLoad(f *testing.F) {
	table := exampleTable()
	good := write(f, table.Snapshot(false), exampleTime)
	f.Add(good, uint8(table.Len()))
	f.Add(good, uint8(1))
	f.Fuzz(func(t *testing.T, data []byte, n uint8) { checkLoad(t, data, int(n)) })
}

// checkLoad verifies that Load either fails, or yields a table that can be stored and used.
func checkLoad(t *testing.T, data []byte, n int) {
	t.Helper()
	table, err := load(data, n, exampleTime)
	if err != nil {
		return
	}
	checkReferences(t, table)
	again, err := load(write(t, table.Snapshot(false), exampleTime), n, exampleTime)
	if err != nil {
		t.Fatalf("%x is accepted, but its table's snapshot is not: %v", data, err)
	}
	modelOf(table).check(t, again)
	for row := range int32(n) {
		r := table.Writable(row)
		r.Advance(exampleTime.Add(time.Hour))
		r.Grant(1, r.At+1)
	}
}

func TestEncodedRowSize(t *testing.T) {
	for _, c := range []struct {
		amount   budget.Credits
		step     time.Duration
		maxBytes int
	}{
		{1e12, time.Millisecond, 2048}, // charges are rounded to this step, except for overruns
		{budget.MaxAmount, time.Nanosecond, 3072},
	} {
		r := fullRow(c.amount, c.step)
		if err := r.Check(); err != nil {
			t.Fatal(err)
		}
		if n := len(appendRow(nil, r, math.MaxInt32, 0)); n > c.maxBytes {
			t.Errorf("%+v: the row takes %d bytes", c, n)
		}
	}
}

// fullRow returns a row of the longest period in which every list has its maximum length. Its
// charges are as large and as far apart as they can all be, and end on multiples of step.
func fullRow(amount budget.Credits, step time.Duration) *Row {
	l := account.Limit{Kind: account.Sliding, Amount: amount, Per: budget.MaxPer}
	r := &Row{Serial: math.MaxUint64, Holders: math.MaxUint32, PrevHolders: math.MaxUint32,
		RequestAmount: amount, Creator: math.MaxUint64}
	r.Init(l, account.Window{}, budget.Instant(10*l.Per))
	r.Debt, r.LastReset = amount, account.Reset{NextLease: math.MaxUint64, Until: r.At.Add(l.Per)}
	fill := func(c *account.Charges, n int, end budget.Instant) {
		for i := range n {
			end = end.Add((l.Per/time.Duration(n) - 1).Truncate(step))
			c.List = append(c.List, account.Charge{End: end, N: amount / budget.Credits(n)})
			c.Sum += c.List[i].N
		}
	}
	fill(&r.Spent, 136, r.At.Add(-l.Per))
	fill(&r.Open, 32, r.At)
	fill(&r.Extra, 4, r.At)
	for i := range budget.Credits(4) {
		r.Gauges = append(r.Gauges, account.Gauge{Burst: amount - 4 + i, Used: amount - 4,
			Rate: account.Rate{N: amount, Per: l.Per}, Part: uint64(l.Per - 1), Until: r.At + 1})
	}
	return r
}
