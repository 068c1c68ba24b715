package keys

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/codec"
)

const (
	now  = budget.Instant(time.Second)
	hour = budget.Instant(time.Hour)
)

// live keeps the limit of lineage 1 only.
func live(lineage uint64) bool { return lineage == 1 }

func override(key string, lineage uint64, until budget.Instant) *Override {
	return NewOverride("b", OverrideItem{Key: key, Lineage: lineage, Amount: 5, Until: until})
}

func check(s *Store, t *Table) error {
	env := Env{Budget: budget.Budget{Name: "b", Keyed: true, Plans: []budget.Plan{{Name: "pro"}}},
		Now: now, Live: live, FitsLimit: func(*Override) bool { return true }}
	return errors.Join(s.CheckTable(t, env), s.CheckTotals([]*Table{t}, 0))
}

func encode(t *testing.T, m Snapshot) []byte {
	t.Helper()
	var b bytes.Buffer
	out := codec.NewWriter(&b)
	if err := errors.Join(m.Write(out), out.Flush()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// TestSweepResumesAfterRestore takes a snapshot between two steps of a sweep over many pages.
func TestSweepResumesAfterRestore(t *testing.T) {
	const n = SweepBatch + 100
	s, table := &Store{}, NewTable("b")
	for i := range n {
		key := fmt.Sprint(i)
		s.Put(table, key, NewSettings("", nil, []*Override{override(key, 2, hour)}))
	}
	if !s.Sweep(table, live) || table.Len() != n-SweepBatch {
		t.Fatalf("got %d keys after one step, want %d", table.Len(), n-SweepBatch)
	}
	frozen := table.Snapshot(true)
	data := encode(t, frozen)
	s.Sweep(table, live)
	if !bytes.Equal(encode(t, frozen), data) {
		t.Error("the sweep changed a frozen snapshot")
	}

	s, table = &Store{}, NewTable("b")
	err := s.Restore(table, codec.NewReader(bytes.NewReader(data)), frozen.Item(), live)
	if err := errors.Join(err, check(s, table)); err != nil {
		t.Fatal(err)
	}
	got := table.Snapshot(false)
	if got.Item() != frozen.Item() || !bytes.Equal(encode(t, got), data) {
		t.Errorf("restored %+v, want %+v and the same keys", got.Item(), frozen.Item())
	}
	s.Sweep(table, live)
	if _, queued := s.NextSweep(); queued || table.Len() != 0 || s.NextExpiring() != nil {
		t.Errorf("got %+v after the sweep, want an empty store", s)
	}
}

// TestTimers checks that timers follow Put and Clear, which keeps an override for all keys.
func TestTimers(t *testing.T) {
	s, table := &Store{}, NewTable("b")
	common, own := override("", 1, 3*hour), override("k", 1, 2*hour)
	block := NewOverride("b", OverrideItem{Key: "k", Until: hour})
	for i, step := range []struct {
		do   func()
		want *Override
	}{
		{func() { s.StartTimer(common) }, common},
		{func() { s.Put(table, "k", NewSettings("pro", block, []*Override{own})) }, block},
		{func() { s.Put(table, "k", table.Get("k").With(0, nil)) }, own},
		{func() { s.Clear(table) }, common},
		{func() { s.StopTimer(common) }, nil},
	} {
		if step.do(); s.NextExpiring() != step.want {
			t.Fatalf("step %d: got %+v, want %+v", i, s.NextExpiring(), step.want)
		}
	}
}

func TestCheckDetectsCorruption(t *testing.T) {
	for name, corrupt := range map[string]func(*Store, *Table, *Override){
		"not indexed":     func(_ *Store, t *Table, _ *Override) { t.index["k"] = nil },
		"wrong counter":   func(_ *Store, t *Table, _ *Override) { t.blocked++ },
		"wrong total":     func(s *Store, _ *Table, _ *Override) { s.keys++ },
		"no timer":        func(s *Store, _ *Table, _ *Override) { s.timers = nil },
		"wrong key":       func(_ *Store, _ *Table, o *Override) { o.key = "" },
		"expired":         func(_ *Store, _ *Table, o *Override) { o.until = now },
		"expires late":    func(_ *Store, _ *Table, o *Override) { o.until = now.Add(budget.MaxPer + 1) },
		"needless timer":  func(_ *Store, _ *Table, o *Override) { o.until = 0 },
		"wrong heapIndex": func(_ *Store, _ *Table, o *Override) { o.heapIndex = 9 },
		"not queued": func(s *Store, t *Table, _ *Override) {
			s.Put(t, "k", t.Get("k").With(2, override("k", 2, 0)))
		},
	} {
		s, table, o := &Store{}, NewTable("b"), override("k", 1, hour)
		s.Put(table, "k", NewSettings("pro", nil, []*Override{o}))
		if err := check(s, table); err != nil {
			t.Fatal(err)
		}
		if corrupt(s, table, o); check(s, table) == nil {
			t.Errorf("%s: not detected", name)
		}
	}
}
