package raftio

import (
	"errors"
	"math/rand/v2"
	"runtime"
	"testing"
	"weak"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/test/testseed"
)

func TestLogCacheDoesNotRetainTheCallersEntry(t *testing.T) {
	cache := NewLogCache(discardLog{})
	entry := &raft.Log{Index: 1, Term: 2, Data: []byte("command")}
	original := weak.Make(entry)
	if err := cache.StoreLog(entry); err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	if original.Value() != nil {
		t.Error("the cache retains the entry, and so the future around it")
	}
	var got raft.Log
	if err := cache.GetLog(1, &got); err != nil || got.Term != 2 || string(got.Data) != "command" {
		t.Errorf("GetLog(1) = %+v, %v", got, err)
	}
}

// discardLog stores nothing, so that only a cache can return an entry.
type discardLog struct{ raft.LogStore }

func (discardLog) StoreLogs([]*raft.Log) error { return nil }

// TestLogCacheAgreesWithItsStore appends, overwrites, compacts and skips entries of mixed sizes.
// The cache returns what the store has, and stays within its bounds.
func TestLogCacheAgreesWithItsStore(t *testing.T) {
	seed := testseed.Get(t)
	rng, store := rand.New(rand.NewPCG(seed, 0)), raft.NewInmemStore()
	cache, data := NewLogCache(store), make([]byte, 2*cachedBytes)
	first, last, sizeBits := uint64(1), uint64(0), 0
	for step := range uint64(6000) {
		var err error
		switch op := rng.IntN(1000); {
		case op == 0 && first < last:
			kept := first + rng.Uint64N(last-first)
			err, last = cache.DeleteRange(kept+1, last), kept
		case op == 1 && first < last:
			through := first + rng.Uint64N(last-first)
			err, first = cache.DeleteRange(first, through), through+1
		case op == 2:
			last += 1 + rng.Uint64N(2*cachedEntries)
		case op < 8:
			sizeBits = rng.IntN(23)
		default:
			last++
			err = cache.StoreLog(&raft.Log{Index: last, Term: step, Data: data[:rng.IntN(1<<sizeBits)]})
		}
		held := 0
		for i := range cache.ring {
			held += len(cache.ring[i].Data)
		}
		if err != nil || held != cache.bytes || held > cachedBytes && cache.next-cache.first > 1 {
			t.Fatalf("seed %d, step %d: holds %d bytes, counts %d: %v", seed, step, held, cache.bytes, err)
		}
		for _, index := range []uint64{first - 1, first, last, last + 1,
			last - min(last, rng.Uint64N(2*cachedEntries))} {
			var got, want raft.Log
			if err := cache.GetLog(index, &got); !errors.Is(err, store.GetLog(index, &want)) ||
				got.Index != want.Index || got.Term != want.Term {
				t.Fatalf("seed %d, step %d: entry %d has term %d, %v, want term %d",
					seed, step, index, got.Term, err, want.Term)
			}
		}
	}
}
