//go:build !race

// The race detector distorts the heap sizes that these tests measure, and makes them slow.

package fsm

import (
	"bytes"
	"runtime"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/tier"
)

// maxAccountBytes bounds the memory of an account and its key.
const maxAccountBytes = 80

func heapBytes() int64 {
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its items through one collection
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// TestMemoryPerAccount: an account takes no more memory than it may, whatever its kind.
func TestMemoryPerAccount(t *testing.T) {
	tier.Long(t)
	n := int64(sample(100_000))
	for _, limit := range scaleKinds {
		before := heapBytes()
		s := tenants(t, int(n), limit)
		size := heapBytes() - before
		runtime.KeepAlive(s)
		t.Logf("%s: %d bytes an account", limit.Kind, size/n)
		if size > n*maxAccountBytes {
			t.Errorf("%s: %d bytes an account, at most %d", limit.Kind, size/n, maxAccountBytes)
		}
	}
}

const (
	// maxSessionBytes bounds the memory of a session with one lease, its part of the tables included,
	// and maxLeaseBytes that of each further lease.
	maxSessionBytes = 800
	maxLeaseBytes   = 88
)

// TestMemoryPerLease: sessions and leases take no more memory than they may. Most of a session is
// the answer for its retries.
func TestMemoryPerLease(t *testing.T) {
	tier.Long(t)
	n := sample(10_000)
	size := map[int]int64{}
	for _, leases := range []int{1, MaxSessionLeases} {
		before := heapBytes()
		s := sit(t, n, leases)
		size[leases] = heapBytes() - before
		if got := s.Counts().Sessions; got != n {
			t.Fatalf("got %d sessions", got)
		}
	}
	session := size[1] / int64(n)
	each := (size[MaxSessionLeases] - size[1]) / int64(n*(MaxSessionLeases-1))
	t.Logf("%d bytes a session with one lease, %d bytes each lease more", session, each)
	if session > maxSessionBytes || each > maxLeaseBytes {
		t.Errorf("a session takes %d bytes, at most %d; a lease %d, at most %d",
			session, maxSessionBytes, each, maxLeaseBytes)
	}
}

// sit returns a state with n sessions on a budget, each of which holds some leases.
func sit(tb testing.TB, n, leases int) *State {
	tb.Helper()
	s := newState(put("b", hourly(budget.MaxAmount)))
	for i := range n {
		commands := []Command{{OpenSession: &OpenSession{Budget: "b"}}}
		for seq := range leases {
			commands = append(commands, ask(lease.SessionID(i+1), uint64(seq+1), 1, 1))
		}
		for _, r := range s.applyAt(0, commands...) {
			if r.Code != CodeDone {
				tb.Fatalf("got %+v", r)
			}
		}
	}
	return s
}

// TestFullSlotsAreRestored: a limit with as many leases as it may have, each with an end of its
// own, once wrote a snapshot that no node could read. The library's own bound on the length of
// arrays is lower than what the state machine accepts.
func TestFullSlotsAreRestored(t *testing.T) {
	tier.Long(t)
	s := newState(put("b", budget.Limit{Metric: "m", Kind: budget.KindSlots,
		Amount: budget.MaxSlotHolders, Per: budget.MaxSlotPer}))
	l := s.ledger.Limit(1)
	a := openAccount(l, "")
	for a.Charge(l.Spec(), 0, 1) {
		a.At++
	}
	s.applyAt(a.At)
	if len(a.Out) != int(budget.MaxSlotHolders) {
		t.Fatalf("%d leases, want %d", len(a.Out), budget.MaxSlotHolders)
	}
	restored(t, s, nil)
}

// directMemory returns the bytes for each of n keys with one direct decision: in the state, in one
// that is restored from its snapshot, and in the scratch state of VerifySnapshot.
func directMemory(tb testing.TB, kind budget.Kind, n int) (live, loaded, scratch int64) {
	before := heapBytes()
	load := newDirectLoad(kind, 2*n)
	load.run(tb, n)
	live = (heapBytes() - before) / int64(n)
	data := snapshotOf(tb, load.State)
	size := func(s *State) int64 {
		before := heapBytes()
		if _, _, err := restore(s, bytes.NewReader(data)); err != nil {
			tb.Fatal(err)
		}
		defer runtime.KeepAlive(s)
		defer runtime.KeepAlive(data)
		return (heapBytes() - before) / int64(n)
	}
	readOnly := New(nil)
	readOnly.ledger.SetReadOnly()
	return live, size(New(nil)), size(readOnly)
}

// TestMemoryPerDirectKey: a key takes no more memory than it may, with its usage history.
func TestMemoryPerDirectKey(t *testing.T) {
	tier.Long(t)
	const maxUsageBytes, maxScratchBytes = 65, 45
	for _, kind := range rateKinds {
		live, loaded, scratch := directMemory(t, kind, 20_000)
		if max(live, loaded) > maxAccountBytes+maxUsageBytes || scratch > maxScratchBytes+maxUsageBytes {
			t.Errorf("%s: a key takes %d bytes, %d after a restore, and %d in a scratch state",
				kind, live, loaded, scratch)
		}
	}
}

// BenchmarkDecideMemory reports the heap for each of a million keys with one direct decision.
func BenchmarkDecideMemory(b *testing.B) {
	for _, kind := range rateKinds {
		b.Run(string(kind), func(b *testing.B) {
			for b.Loop() {
				live, loaded, scratch := directMemory(b, kind, 1_000_000)
				b.ReportMetric(float64(live), "B/key")
				b.ReportMetric(float64(loaded), "restored-B/key")
				b.ReportMetric(float64(scratch), "scratch-B/key")
			}
		})
	}
}
