package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leased-io/leased/core/access"
	"github.com/leased-io/leased/core/budget"
)

// CreateVirtualKeys creates all of the keys or none. It skips a key that exists with equal fields,
// so a retry changes nothing.
type CreateVirtualKeys struct {
	Keys []access.VirtualKey `cbor:"1,keyasint"`
}

// RevokeVirtualKeys deletes the keys with these hashes, and ignores unknown ones.
type RevokeVirtualKeys struct {
	Hashes []access.TokenHash `cbor:"1,keyasint"`
}

// Bounds of the virtual keys, of which every gateway keeps a copy.
const (
	MaxVirtualKeys = 200_000
	// MaxVirtualKeyBytes bounds the sum of their sizes.
	MaxVirtualKeyBytes = 64 << 20
	// maxRevocations bounds the recent revocations. A gateway that misses more reloads all keys.
	maxRevocations = 10_000
)

// Validate returns the first problem of the command, or nil.
func (c *CreateVirtualKeys) Validate() error {
	return cmp.Or(checkBatchSize("keys", len(c.Keys)), access.ValidateVirtualKeys(c.Keys))
}

// Validate returns the first problem of the command, or nil.
func (c *RevokeVirtualKeys) Validate() error { return checkBatchSize("hashes", len(c.Hashes)) }

func checkBatchSize(field string, n int) error {
	if n < 1 || n > access.MaxVirtualKeyBatch {
		return fmt.Errorf("%s: has %d entries, must have 1..%d", field, n, access.MaxVirtualKeyBatch)
	}
	return nil
}

// StoredVirtualKey is a key and its serial number. It never changes.
type StoredVirtualKey struct {
	Serial uint64            `cbor:"1,keyasint"` // numbers a cluster's keys from 1
	Key    access.VirtualKey `cbor:"2,keyasint"`
}

// VirtualKeyLog has the virtual keys and the recent revocations. A copy stays valid while the
// original changes, because no element of its slices is ever overwritten.
type VirtualKeyLog struct {
	// Created and Revoked count all creations and revocations so far.
	Created, Revoked uint64
	// Keys has the keys that were not revoked, by serial number.
	Keys []*StoredVirtualKey
	// Revocations has the serial numbers of the latest revoked keys, the oldest first.
	Revocations []uint64
}

// KeysAfter returns the keys with a serial number above the given one.
func (l VirtualKeyLog) KeysAfter(serial uint64) []*StoredVirtualKey {
	i, found := slices.BinarySearchFunc(l.Keys, serial, compareSerial)
	if found {
		i++
	}
	return l.Keys[i:]
}

func compareSerial(k *StoredVirtualKey, serial uint64) int { return cmp.Compare(k.Serial, serial) }

// RevocationsAfter returns the revocations after the first n, or false if some are forgotten.
func (l VirtualKeyLog) RevocationsAfter(n uint64) ([]uint64, bool) {
	if n > l.Revoked || l.Revoked-n > uint64(len(l.Revocations)) {
		return nil, false
	}
	return l.Revocations[len(l.Revocations)-int(l.Revoked-n):], true
}

// virtualKeyTable is the log with its indexes.
type virtualKeyTable struct {
	VirtualKeyLog
	byName map[string]*StoredVirtualKey
	byHash map[access.TokenHash]*StoredVirtualKey
	bytes  int // the sum of the keys' sizes
}

func (t *virtualKeyTable) add(k *StoredVirtualKey) {
	if t.byName == nil {
		t.byName, t.byHash = map[string]*StoredVirtualKey{}, map[access.TokenHash]*StoredVirtualKey{}
	}
	t.Keys = append(t.Keys, k)
	t.byName[k.Key.Name], t.byHash[k.Key.Hash] = k, k
	t.bytes += k.Key.Size()
}

// result reports a change. Its revision puts the number of changes into the digest.
func (t *virtualKeyTable) result(changed bool) Result {
	return Result{Code: CodeDone, Revision: t.Created + t.Revoked, Changed: changed}
}

func (s *State) createVirtualKeys(c *CreateVirtualKeys) Result {
	t := &s.virtualKeys
	var added []*access.VirtualKey
	bytes := t.bytes
	for i := range c.Keys {
		k := &c.Keys[i]
		switch old := cmp.Or(t.byName[k.Name], t.byHash[k.Hash]); {
		case old == nil:
			added, bytes = append(added, k), bytes+k.Size()
		case !old.Key.Equal(k):
			return Result{Code: CodeConflict,
				Detail: "virtual key " + budget.Quote(k.Name) + ": its name or token is in use"}
		}
	}
	if len(t.Keys)+len(added) > MaxVirtualKeys || bytes > MaxVirtualKeyBytes {
		return Result{Code: CodeFull, Detail: fmt.Sprintf("virtual keys: the maximum is %d keys or %d "+
			"bytes: revoke expired or unused keys", MaxVirtualKeys, MaxVirtualKeyBytes)}
	}
	for _, k := range added {
		t.Created++
		t.add(&StoredVirtualKey{t.Created, *k})
	}
	return t.result(len(added) > 0)
}

func (s *State) revokeVirtualKeys(c *RevokeVirtualKeys) Result {
	t := &s.virtualKeys
	var places []int // in t.Keys
	for _, hash := range c.Hashes {
		k := t.byHash[hash]
		if k == nil {
			continue
		}
		delete(t.byHash, hash)
		delete(t.byName, k.Key.Name)
		t.bytes -= k.Key.Size()
		t.Revoked++
		t.Revocations = append(t.Revocations, k.Serial)
		i, _ := slices.BinarySearchFunc(t.Keys, k.Serial, compareSerial)
		places = append(places, i)
	}
	if len(places) == 0 {
		return t.result(false)
	}
	slices.Sort(places)
	kept, from := make([]*StoredVirtualKey, 0, len(t.byName)), 0 // readers share the old slice
	for _, i := range places {
		kept, from = append(kept, t.Keys[from:i]...), i+1
	}
	t.Keys = append(kept, t.Keys[from:]...)
	t.Revocations = t.Revocations[max(0, len(t.Revocations)-maxRevocations):]
	return t.result(true)
}

// VirtualKeys returns the virtual keys in constant time. Any goroutine may read the result while
// later entries are applied.
func (s *State) VirtualKeys() VirtualKeyLog { return s.virtualKeys.VirtualKeyLog }

// VirtualKeyByName returns a key, which is read-only, or nil.
func (s *State) VirtualKeyByName(name string) *StoredVirtualKey {
	return s.virtualKeys.byName[name]
}

// VirtualKeyByHash returns a key, which is read-only, or nil.
func (s *State) VirtualKeyByHash(hash access.TokenHash) *StoredVirtualKey {
	return s.virtualKeys.byHash[hash]
}
