package virtualkeys

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/budget/access"
)

// StoredKey is a key and its serial number. It never changes.
type StoredKey struct {
	Serial uint64            `cbor:"1,keyasint"` // numbers a cluster's keys from 1
	Key    access.VirtualKey `cbor:"2,keyasint"`
}

// Log has the virtual keys and the recent revocations. A copy stays valid while the
// original changes, because no element of its slices is ever overwritten.
type Log struct {
	// Created and Revoked count all creations and revocations so far.
	Created, Revoked uint64
	// Keys has the keys that were not revoked, by serial number.
	Keys []*StoredKey
	// Revocations has the serial numbers of the latest revoked keys, the oldest first.
	Revocations []uint64
}

// KeysAfter returns the keys with a serial number above the given one.
func (l Log) KeysAfter(serial uint64) []*StoredKey {
	i, found := slices.BinarySearchFunc(l.Keys, serial, compareSerial)
	if found {
		i++
	}
	return l.Keys[i:]
}

func compareSerial(k *StoredKey, serial uint64) int { return cmp.Compare(k.Serial, serial) }

// RevocationsAfter returns the revocations after the first n, or false if the log lacks some.
func (l Log) RevocationsAfter(n uint64) ([]uint64, bool) {
	if n > l.Revoked || l.Revoked-n > uint64(len(l.Revocations)) {
		return nil, false
	}
	return l.Revocations[len(l.Revocations)-int(l.Revoked-n):], true
}
