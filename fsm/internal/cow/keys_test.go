package cow

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/leased-io/leased/test/testseed"
)

// keysModel is a Keys together with the slice that it must equal.
type keysModel struct {
	Keys
	want []string
}

func (m *keysModel) add(key string) {
	m.Add(key, HashOf(key))
	m.want = append(m.want, key)
}

func (m *keysModel) removeRow(row int) {
	m.Remove(int32(row))
	m.want[row] = m.want[len(m.want)-1]
	m.want = m.want[:len(m.want)-1]
}

func (m *keysModel) check() error {
	for i, key := range m.want {
		if row, ok := m.Find(key, HashOf(key)); !ok || int(row) != i {
			return fmt.Errorf("Find(%.40q) = %d, %t, want %d", key, row, ok, i)
		}
		if !m.MayHave(HashOf(key).Probe()) {
			return fmt.Errorf("MayHave(%.40q) = false, want true", key)
		}
	}
	return checkStrings(&m.list, m.want)
}

func checkStrings(s *Strings, want []string) error {
	if s.Len() != len(want) {
		return fmt.Errorf("got %d strings, want %d", s.Len(), len(want))
	}
	order := s.Sorted()
	for i, sorted := range slices.Sorted(slices.Values(want)) {
		if s.Get(i) != want[i] || s.Get(order.At(i)) != sorted {
			return fmt.Errorf("string %d is %.40q, and %.40q when sorted; want %.40q and %.40q",
				i, s.Get(i), s.Get(order.At(i)), want[i], sorted)
		}
	}
	return nil
}

// TestKeys compares a list and its frozen copies with slices.
func TestKeys(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		var m keysModel
		var frozen []keysModel
		for range 400 {
			length := []int{0, 0, 3, 8, 200, 200}[r.IntN(6)]
			if r.IntN(200) == 0 {
				length = []int{maxChunk, wholeChunk, 3 * maxChunk}[r.IntN(3)]
			}
			key := strings.Repeat("k", length) + strings.Repeat("\x00a"[r.IntN(2):][:1], r.IntN(7))
			row, found := m.Find(key, HashOf(key))
			switch {
			case found != slices.Contains(m.want, key):
				t.Fatalf("Find(%.40q) reports %t", key, found)
			case r.IntN(50) == 0:
				frozen = append(frozen, keysModel{Keys{list: m.Snapshot(true)}, slices.Clone(m.want)})
			case found:
				m.removeRow(int(row))
			default:
				m.add(key)
			}
		}
		if err := m.check(); err != nil {
			t.Fatal(err)
		}
		for _, f := range frozen {
			if err := checkStrings(&f.list, f.want); err != nil {
				t.Fatalf("frozen copy: %v", err)
			}
		}
	})
}

func (k *Keys) slotCount() (n int) {
	for _, sh := range k.shards {
		n += len(sh.slots)
	}
	return n
}

// TestKeysReleaseMemory: the memory of a list follows the keys that it still has.
func TestKeysReleaseMemory(t *testing.T) {
	var m keysModel
	for i := range 30_000 {
		m.add(fmt.Sprint("tenant-", i))
	}
	var p Prefetcher
	for _, key := range []string{"none", "tenant-7", "tenant-9"} {
		p.Add(key)
	}
	if rows := p.Load(&m.Keys, true); !slices.Equal(rows, []int32{7, 9}) {
		t.Errorf("Prefetcher.Load returns the rows %v, want 7 and 9", rows)
	}
	for r := rand.New(rand.NewPCG(1, 2)); m.Len() > 0; m.removeRow(r.IntN(m.Len())) {
		if m.list.stored > 4*m.list.live+2*minGarbage ||
			m.Len()%500 == 0 && m.slotCount()+len(m.filter) > 6*m.Len()+1280 {
			t.Fatalf("%d keys of %d bytes take %d bytes and %d slots",
				m.Len(), m.list.live, m.list.stored, m.slotCount())
		}
		if m.Len()%7000 != 0 {
			continue
		}
		if err := m.check(); err != nil || len(m.overflow) > 0 {
			t.Fatalf("%d keys have overflowed: %v", len(m.overflow), err)
		}
	}
	if m.shards != nil || m.list.chunks != nil {
		t.Error("an empty list has memory")
	}
}

// TestKeysThatCollide: keys that begin their search in one slot overflow, and are still found.
func TestKeysThatCollide(t *testing.T) {
	var m keysModel
	for i := 0; m.Len() < maxProbes+50; i++ {
		if key := fmt.Sprint(i); HashOf(key)%512 == 7 {
			m.add(key)
		}
	}
	if len(m.overflow) != 50 {
		t.Errorf("%d keys have overflowed, want 50", len(m.overflow))
	}
	for r := rand.New(rand.NewPCG(1, 2)); m.Len() > 0; {
		row := r.IntN(m.Len())
		key := m.want[row]
		m.removeRow(row)
		if _, found := m.Find(key, HashOf(key)); found {
			t.Fatalf("the removed key %q is found", key)
		}
		if err := m.check(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestKeysWithEqualHashes: a lookup compares at most maxEqualHashes keys.
func TestKeysWithEqualHashes(t *testing.T) {
	var k Keys
	for i := range 100 {
		k.Add(fmt.Sprint(i), 5)
	}
	for i := range 101 {
		if row, ok := k.Find(fmt.Sprint(i), 5); ok != (i < 100) || ok && int(row) != i {
			t.Errorf("Find(%d) = %d, %t", i, row, ok)
		}
	}
	if got := k.shards[0].used; got != maxEqualHashes {
		t.Errorf("the shard has %d keys, want %d", got, maxEqualHashes)
	}
}

// TestFork: adding keys to either a list or its fork does not change the other one.
func TestFork(t *testing.T) {
	m := &keysModel{}
	var earlier []*keysModel
	for i := range 200 {
		m.add(fmt.Sprint("key-", i))
		other := &keysModel{m.Fork(), slices.Clone(m.want)}
		if i%3 == 0 {
			m, other = other, m
		}
		earlier = append(earlier, other)
	}
	if err := m.check(); err != nil {
		t.Fatal(err)
	}
	for _, f := range earlier {
		if err := checkStrings(&f.list, f.want); err != nil {
			t.Fatal(err)
		}
	}
}

// Keys beyond twelve million went into the overflow map, which a sweep reads whole in each step.
func TestKeysFitAShardOfALargeTable(t *testing.T) {
	const total = 50_000_000
	var k Keys
	for i := range total / shardCount {
		key := strconv.Itoa(i)
		h := HashOf(key)
		if len(k.shards) == shardCount {
			h >>= 8 // into the first shard
		}
		k.Add(key, h)
	}
	if len(k.overflow) > k.Len()/1000 {
		t.Errorf("%d of %d keys have overflowed", len(k.overflow), k.Len())
	}
}
