package cow

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"strings"
)

// Keys is a list of distinct strings with a hash index. The position of a key is its row. The zero
// value is empty.
//
// The index uses linear probing, and has no pointer for a key. Its hash has no seed, so clients can
// choose keys that collide. A key that would exceed maxProbes, maxEqualHashes or maxShardSlots
// therefore goes into a Go map, whose hash they cannot predict.
type Keys struct {
	list Strings
	// shards has one element, or shardCount once that has had maxUnsharded slots. Each shard is
	// resized by itself, so that no call rehashes many keys.
	shards []shard
	// filter has the hashes in all slots, and has at least one word for each shard.
	filter   filter
	overflow map[string]int32
}

// shard is a hash table. The number of its slots is a power of two, and at least one is free.
type shard struct {
	slots []slot
	used  int
}

func newShard(slots int) shard { return shard{slots: make([]slot, slots)} }

// slot has the hash of a key and its row plus 1. The zero value is a free slot.
type slot struct {
	hash Hash
	row  int32
}

const (
	shardCount    = 256
	minShardSlots = 2
	maxUnsharded  = 4096
	// maxShardSlots allows for 200 million keys that are spread evenly, and bounds the time to resize
	// a shard that has keys which were chosen to collide.
	maxShardSlots = 1 << 20
	// maxProbes bounds the slots that a lookup reads, and maxEqualHashes the keys that it compares.
	// Keys that were not chosen to collide almost never reach them.
	maxProbes      = 256
	maxEqualHashes = 3
)

// goldenRatio is the multiplier of the hash functions.
const goldenRatio = 0x9e3779b97f4a7c15

// Hash is the hash of a key. A caller that looks a key up in several lists computes it once.
// The state machine depends on its values, which must never change: see AppendRows.
type Hash uint32

// HashOf returns the hash of a key.
func HashOf(key string) Hash {
	mix := func(h uint64) uint64 {
		hi, lo := bits.Mul64(h^goldenRatio>>1, goldenRatio)
		return hi ^ lo
	}
	h, tail := uint64(len(key)), uint64(0)
	if len(key) < 8 {
		for i := range len(key) {
			tail = tail<<8 | uint64(key[i])
		}
	} else {
		tail = binary.LittleEndian.Uint64([]byte(key[len(key)-8:]))
	}
	for h = mix(h); len(key) > 8; key = key[8:] {
		h = mix(h ^ binary.LittleEndian.Uint64([]byte(key[:8])))
	}
	return Hash(mix(mix(h ^ tail)))
}

// Len returns the number of keys.
func (k *Keys) Len() int { return k.list.Len() }

// Get returns the key in a row, as Strings.Get does.
func (k *Keys) Get(row int) string { return k.list.Get(row) }

// Snapshot returns the keys without their index. Frozen is as for List.Snapshot.
func (k *Keys) Snapshot(frozen bool) Strings { return k.list.Snapshot(frozen) }

// shardOf returns the shard of a hash. The index must have one.
func (k *Keys) shardOf(h Hash) *shard { return &k.shards[int(h>>24)&(len(k.shards)-1)] }

// MayHave returns false only if Find would find no key with the probe's hash. Unlike Find, it is
// inlined.
func (k *Keys) MayHave(p Probe) bool {
	return len(k.filter) > 0 && k.filter.mayHave(p) || len(k.overflow) > 0
}

// Find returns the row of a key with the hash h.
func (k *Keys) Find(key string, h Hash) (row int32, ok bool) {
	if len(k.shards) == 0 {
		return 0, false
	}
	if k.filter.mayHave(h.Probe()) {
		sh := k.shardOf(h)
		for i := h; i != h+maxProbes; i++ {
			s := sh.slots[int(i)&(len(sh.slots)-1)]
			if s.row == 0 {
				break
			}
			if s.hash == h && k.Get(int(s.row-1)) == key {
				return s.row - 1, true
			}
		}
	}
	if len(k.overflow) > 0 {
		row, ok = k.overflow[key]
	}
	return row, ok
}

// Add appends a copy of a key with the hash h, and returns its row. The key must be new.
func (k *Keys) Add(key string, h Hash) (row int32) {
	if len(k.shards) == 0 {
		k.shards, k.filter = []shard{newShard(minShardSlots)}, make(filter, 1)
	} else if k.Len() >= maxKeysPerWord*len(k.filter) {
		k.filter = k.filter.doubled()
	}
	switch sh := k.shardOf(h); {
	case !sh.full() || len(sh.slots) == maxShardSlots:
	case len(k.shards) == 1 && len(sh.slots) == maxUnsharded:
		k.split()
	default:
		k.resize(h, 2*len(sh.slots))
	}
	k.list.Push(key)
	k.insert(slot{h, int32(k.Len())})
	return int32(k.Len() - 1)
}

// full reports whether three quarters of the slots are used, or all but one.
func (sh *shard) full() bool { return sh.used >= len(sh.slots)*3/4 }

// insert adds a key that has a row to its shard, or to the overflow map.
func (k *Keys) insert(s slot) {
	if sh := k.shardOf(s.hash); !sh.full() {
		for i, equal := s.hash, 0; i != s.hash+maxProbes && equal < maxEqualHashes; i++ {
			at := &sh.slots[int(i)&(len(sh.slots)-1)]
			if at.row == 0 {
				*at = s
				k.filter.add(s.hash)
				sh.used++
				return
			}
			if at.hash == s.hash {
				equal++
			}
		}
	}
	if k.overflow == nil {
		k.overflow = map[string]int32{}
	}
	k.overflow[strings.Clone(k.Get(int(s.row-1)))] = s.row - 1
}

// split replaces the only shard with shardCount shards.
func (k *Keys) split() {
	old := k.shards[0].slots
	k.shards, k.filter = make([]shard, shardCount), make(filter, max(shardCount, len(k.filter)))
	for i := range k.shards {
		k.shards[i] = newShard(4 * maxUnsharded / shardCount)
	}
	k.insertAll(old)
}

// resize rebuilds the shard of a hash, and its range of the filter.
func (k *Keys) resize(h Hash, slots int) {
	k.filter.clearShard(h, len(k.shards))
	sh := k.shardOf(h)
	old := sh.slots
	*sh = newShard(slots)
	k.insertAll(old)
}

func (k *Keys) insertAll(slots []slot) {
	for _, s := range slots {
		if s.row != 0 {
			k.insert(s)
		}
	}
}

// Remove removes the key in a row by moving the last key there.
func (k *Keys) Remove(row int32) {
	h := HashOf(k.Get(int(row)))
	sh, i := k.slotOf(row, h)
	if i < 0 {
		delete(k.overflow, k.Get(int(row)))
	} else {
		sh.free(i)
	}
	if last := int32(k.Len() - 1); row != last {
		if moved, i := k.slotOf(last, HashOf(k.Get(int(last)))); i < 0 {
			k.overflow[strings.Clone(k.Get(int(last)))] = row
		} else {
			moved.slots[i].row = row + 1
		}
	}
	k.list.remove(int(row))
	if k.Len() == 0 {
		*k = Keys{}
		return
	}
	if len(k.filter) > max(k.Len(), len(k.shards)) {
		k.filter = k.filter.halved()
	}
	if sh.used < len(sh.slots)/4 {
		k.resize(h, len(sh.slots)/2)
	}
}

// slotOf returns the shard of a row's key, and its slot there, or -1 if it has overflowed.
func (k *Keys) slotOf(row int32, h Hash) (*shard, int) {
	sh := k.shardOf(h)
	for i := h; i != h+maxProbes; i++ {
		if at := int(i) & (len(sh.slots) - 1); sh.slots[at].row == row+1 {
			return sh, at
		}
	}
	return sh, -1
}

// free empties a slot, and moves later keys back so that no lookup ends at the gap.
func (sh *shard) free(gap int) {
	mask := len(sh.slots) - 1
	for i := (gap + 1) & mask; sh.slots[i].row != 0 && (i-gap)&mask < maxProbes; i = (i + 1) & mask {
		if (i-int(sh.slots[i].hash))&mask >= (i-gap)&mask {
			sh.slots[gap], gap = sh.slots[i], i
		}
	}
	sh.slots[gap] = slot{}
	sh.used--
}

// Fork returns a copy of a list from which no key is ever removed, and does not modify the list.
// Afterwards keys may be added to only one of the two. Any goroutine may call Len and Get of the
// other one, which stays as it is.
func (k *Keys) Fork() Keys {
	fork := *k
	fork.list.spans, fork.list.chunks = k.list.spans.fork(), slices.Clone(k.list.chunks)
	return fork
}
