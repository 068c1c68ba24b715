package fsm

import (
	"bytes"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// BenchmarkApply measures one entry of n acquires. Each of them returns its last lease and asks for
// another one.
func BenchmarkApply(b *testing.B) {
	for _, n := range []int{1, 64} {
		b.Run(fmt.Sprintf("acquires=%d", n), func(b *testing.B) { benchmarkApply(b, n, nil) })
		b.Run(fmt.Sprintf("acquires=%d/traced", n), func(b *testing.B) {
			benchmarkApply(b, n, func(trace.Event) {})
		})
	}
}

func benchmarkApply(b *testing.B, n int, sink trace.Sink) {
	s := New(sink)
	s.Apply(1, 1, Entry{Open: true})
	s.Apply(2, 1, Entry{Epoch: 1, Commands: []Command{
		put("b", budget.Limit{Metric: "m", Amount: budget.MaxAmount, Per: time.Second})}})
	e := Entry{Epoch: 1, Commands: make([]Command, n)}
	for i := range e.Commands {
		r := s.applyAt(0, sessionOn("b", ""))[0]
		e.Commands[i].Acquire = &lease.Request{Session: r.Session, Revision: 1,
			Asks:    []lease.Ask{{Need: 1, Want: 100}},
			Returns: make([]lease.Return, 1)}
	}
	b.ReportAllocs()
	for b.Loop() {
		e.Stamp += budget.Instant(time.Millisecond)
		for i := range e.Commands {
			e.Commands[i].Acquire.Seq++
		}
		for i, r := range s.Apply(s.index+1, 1, e) {
			if r.Code != CodeDone {
				b.Fatalf("got %+v", r)
			}
			g := r.Grants[0]
			e.Commands[i].Acquire.Returns[0] =
				lease.Return{Lease: g.Lease, Window: g.Window, Amount: g.Amount}
		}
	}
}

// BenchmarkApplyTimed measures one entry of 64 acquires with timed leases. Each reports its last
// lease as spent, so that the account has as many charges as it can.
func BenchmarkApplyTimed(b *testing.B) {
	for _, kind := range []budget.Kind{budget.KindSliding, budget.KindBucket} {
		b.Run(string(kind), func(b *testing.B) {
			s := newState(upgradeTo(LatestVersion), put("b", limitOfKind(kind, 1e12, time.Second)))
			e := Entry{Epoch: 1, Commands: make([]Command, 64)}
			for i := range e.Commands {
				e.Commands[i].Acquire = &lease.Request{Session: s.applyAt(0, sessionOn("b", ""))[0].Session,
					Revision: 1, Asks: []lease.Ask{{Need: 1, Want: 100, TTL: time.Duration(i+1) * 1e7}},
					Spent: make([]lease.Spent, 1)}
			}
			b.ReportAllocs()
			for b.Loop() {
				e.Stamp += budget.Instant(time.Millisecond)
				for i := range e.Commands {
					e.Commands[i].Acquire.Seq++
				}
				for i, r := range s.Apply(s.index+1, 1, e) {
					if r.Code != CodeDone {
						b.Fatalf("got %+v", r)
					}
					g := r.Grants[0]
					e.Commands[i].Acquire.Spent[0] =
						lease.Spent{Lease: g.Lease, Window: g.Window, Amount: g.Amount, Early: g.TTL / 2}
				}
			}
		})
	}
}

// crowd returns a state with n accounts, each with a session that holds a lease.
func crowd(b *testing.B, n int) *State {
	b.Helper()
	s := newState(keyed(put("b", hourly(100))))
	for i := range n {
		got := s.applyAt(0, sessionOn("b", fmt.Sprint("tenant-", i)),
			askFor(lease.SessionID(i+1), 1, 1, 1, 10))
		if got[1].Code != CodeDone {
			b.Fatalf("got %+v", got[1])
		}
	}
	return s
}

// acquires is an entry of 64 acquires.
func acquires() Entry {
	e := Entry{Epoch: 1, Stamp: 1 << 40}
	for i := range 64 {
		e.Commands = append(e.Commands, Command{Acquire: &lease.Request{
			Session: lease.SessionID(1000 + i), Seq: 77, Revision: 3,
			Asks: []lease.Ask{{Need: 1, Want: 100}}}})
	}
	return e
}

// BenchmarkDecodeEntry reads an entry of 64 acquires.
func BenchmarkDecodeEntry(b *testing.B) {
	data := encoded(b, acquires())
	b.ReportAllocs()
	for b.Loop() {
		if _, err := DecodeEntry(data); err != nil {
			b.Fatal(err)
		}
	}
}

// The benchmarks in this file are for bench/baseline.tsv, which counts the instructions of the
// whole process. They are small enough to be counted in seconds.

const countAccounts = 2_000

// BenchmarkCountSnapshot writes 2,000 accounts, sessions and leases.
func BenchmarkCountSnapshot(b *testing.B) {
	s := crowd(b, countAccounts)
	snapshotOf(b, s) // the first snapshot fills the encoder's type cache
	b.ReportAllocs()
	for b.Loop() {
		if err := s.Snapshot(io.Discard); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkCountRestore reads 2,000 accounts, sessions and leases.
func BenchmarkCountRestore(b *testing.B) {
	data := snapshotOf(b, crowd(b, countAccounts))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Restore(bytes.NewReader(data), nil); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkEncodeEntry writes an entry of 64 acquires.
func BenchmarkEncodeEntry(b *testing.B) {
	e := acquires()
	b.ReportAllocs()
	for b.Loop() {
		if _, err := EncodeEntry(e); err != nil {
			b.Fatal(err)
		}
	}
}

// batchOfKeys is the number of requests in a full call: transport.MaxBatch.
const batchOfKeys = 512

// BenchmarkApplyBatch applies entries of 512 requests, each of a different key out of 100,000. Some
// only keep their session, and others ask for a credit.
func BenchmarkApplyBatch(b *testing.B) {
	for name, asks := range map[string][]lease.Ask{
		"keep-alives": nil,
		"acquires":    {{Need: 0, Want: 1}},
	} {
		b.Run(name, func(b *testing.B) {
			const keys = 100_000
			s := crowd(b, keys)
			seqs := make([]uint64, keys+1)
			e := Entry{Epoch: 1, Commands: make([]Command, batchOfKeys)}
			next := 0
			b.ReportAllocs()
			for b.Loop() {
				e.Stamp = s.T() + budget.Instant(time.Microsecond)
				for i := range e.Commands {
					next = next%keys + 1
					seqs[next]++
					e.Commands[i].Acquire = &lease.Request{
						Session: lease.SessionID(next), Seq: seqs[next] + 1, Revision: 1, Asks: asks,
					}
				}
				for _, r := range s.Apply(s.index+1, 1, e) {
					if r.Code != CodeDone && r.Code != CodeDenied {
						b.Fatalf("got %+v", r)
					}
				}
			}
		})
	}
}

// BenchmarkHolders looks at 4,096 of 100,000 sessions.
func BenchmarkHolders(b *testing.B) {
	s := crowd(b, 100_000)
	b.ReportAllocs()
	for b.Loop() {
		for _, id := range s.RecentSessions(4096) {
			if h, ok := s.Holder(id, s.T()); !ok || len(h.Holdings) != 1 {
				b.Fatalf("got %+v", h)
			}
		}
	}
}
