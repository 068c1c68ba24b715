package fsm

import (
	"encoding/binary"
	"math/bits"
)

// keyIndex maps the keys of a table to its rows; MaxAccounts fits an int32. The rows have the keys,
// so the index stores only their hashes, which takes a third of the memory of a map by key.
type keyIndex struct {
	byHash map[uint32]int32
	// collided has the keys whose hash was in byHash when they were added.
	collided map[string]int32
}

// hashKey hashes a key eight bytes at a time. It needs no seed: keys that are chosen to collide
// only take the memory of an ordinary map.
func hashKey(key string) uint32 {
	mix := func(h uint64) uint64 {
		const goldenRatio = 0x9e3779b97f4a7c15
		hi, lo := bits.Mul64(h^goldenRatio>>1, goldenRatio)
		return hi ^ lo
	}
	h := uint64(len(key))
	for ; len(key) >= 8; key = key[8:] {
		h = mix(h ^ binary.LittleEndian.Uint64([]byte(key[:8])))
	}
	tail := uint64(0)
	for i := range len(key) {
		tail = tail<<8 | uint64(key[i])
	}
	return uint32(mix(mix(h) ^ tail))
}

// find returns the row of a key.
func (x *keyIndex) find(key string, rows *cowList[row]) (i int32, ok bool) {
	if i, ok = x.byHash[hashKey(key)]; ok && rows.get(int(i)).key == key {
		return i, true
	}
	i, ok = x.collided[key]
	return i, ok
}

// add adds a key that is not in the index.
func (x *keyIndex) add(key string, i int32) {
	hash := hashKey(key)
	if _, taken := x.byHash[hash]; taken {
		if x.collided == nil {
			x.collided = map[string]int32{}
		}
		x.collided[key] = i
		return
	}
	if x.byHash == nil {
		x.byHash = map[uint32]int32{}
	}
	x.byHash[hash] = i
}

// move gives another row to a key that is in the index.
func (x *keyIndex) move(key string, i int32) {
	if _, ok := x.collided[key]; ok {
		x.collided[key] = i
	} else {
		x.byHash[hashKey(key)] = i
	}
}

// remove removes a key that is in the index.
func (x *keyIndex) remove(key string) {
	if _, ok := x.collided[key]; ok {
		delete(x.collided, key)
	} else {
		delete(x.byHash, hashKey(key))
	}
}
