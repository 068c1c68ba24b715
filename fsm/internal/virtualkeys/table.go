// Package virtualkeys stores the API keys of the LLM gateway.
//
// A Table owns the keys, their indexes by name and token hash, and the recent revocations. Its
// invariants are:
//   - keys are valid, have unique names and hashes, and are ordered by serial number;
//   - every key that was created either exists or is revoked, never both;
//   - no element of a Log's slices is overwritten, so snapshots and readers share them.
//
// Package fsm applies the commands, and hands the Log to the API, from which gateways copy it.
package virtualkeys

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
)

const (
	// MaxKeys bounds the number of keys, because every gateway keeps a copy of them.
	MaxKeys = 200_000
	// MaxBytes bounds the sum of the keys' sizes.
	MaxBytes = 64 << 20
	// maxRevocations bounds the recent revocations. A gateway that misses more reloads all keys.
	maxRevocations = 10_000
)

// The texts of these errors enter results and the digest, so changing them needs a new cluster
// version.
var (
	// ErrConflict is returned when a key's name or token belongs to a different key.
	ErrConflict = errors.New("its name or token is in use")
	// ErrFull is returned when the keys would exceed MaxKeys or MaxBytes.
	ErrFull = fmt.Errorf("virtual keys: the maximum is %d keys or %d bytes: "+
		"revoke expired or unused keys", MaxKeys, MaxBytes)
)

// Table is a Log with its indexes. The zero value is an empty table.
type Table struct {
	log    Log
	byName map[string]*StoredKey
	byHash map[access.TokenHash]*StoredKey
	bytes  int // the sum of the keys' sizes
}

// Log returns the keys in constant time. Any goroutine may read the result while the table changes.
func (t *Table) Log() Log { return t.log }

// Revision returns the number of creations and revocations so far.
func (t *Table) Revision() uint64 { return t.log.Created + t.log.Revoked }

// ByName returns the key with a name, or nil.
func (t *Table) ByName(name string) *StoredKey { return t.byName[name] }

// ByHash returns the key with a token hash, or nil.
func (t *Table) ByHash(hash access.TokenHash) *StoredKey { return t.byHash[hash] }

// Create adds all of the keys, which must be valid and distinct, or none. It skips a key that
// exists with equal fields, and reports whether it added any. The error matches ErrConflict or
// ErrFull.
func (t *Table) Create(keys []access.VirtualKey) (changed bool, err error) {
	var added []*access.VirtualKey
	bytes := t.bytes
	for i := range keys {
		k := &keys[i]
		switch old := cmp.Or(t.byName[k.Name], t.byHash[k.Hash]); {
		case old == nil:
			added, bytes = append(added, k), bytes+k.Size()
		case !old.Key.Equal(k):
			return false, fmt.Errorf("virtual key %s: %w", budget.Quote(k.Name), ErrConflict)
		}
	}
	if len(t.log.Keys)+len(added) > MaxKeys || bytes > MaxBytes {
		return false, ErrFull
	}
	for _, k := range added {
		t.log.Created++
		t.add(&StoredKey{t.log.Created, *k})
	}
	return len(added) > 0, nil
}

func (t *Table) add(k *StoredKey) {
	if t.byName == nil {
		t.byName, t.byHash = map[string]*StoredKey{}, map[access.TokenHash]*StoredKey{}
	}
	t.log.Keys = append(t.log.Keys, k)
	t.byName[k.Key.Name], t.byHash[k.Key.Hash] = k, k
	t.bytes += k.Key.Size()
}

// Revoke deletes the keys with the given hashes, and reports whether any of them existed.
func (t *Table) Revoke(hashes []access.TokenHash) (changed bool) {
	log := &t.log
	var indexes []int // in log.Keys
	for _, hash := range hashes {
		k := t.byHash[hash]
		if k == nil {
			continue
		}
		delete(t.byHash, hash)
		delete(t.byName, k.Key.Name)
		t.bytes -= k.Key.Size()
		log.Revoked++
		log.Revocations = append(log.Revocations, k.Serial)
		i, _ := slices.BinarySearchFunc(log.Keys, k.Serial, compareSerial)
		indexes = append(indexes, i)
	}
	if len(indexes) == 0 {
		return false
	}
	slices.Sort(indexes)
	kept, from := make([]*StoredKey, 0, len(t.byName)), 0 // readers share the old slice
	for _, i := range indexes {
		kept, from = append(kept, log.Keys[from:i]...), i+1
	}
	log.Keys = append(kept, log.Keys[from:]...)
	log.Revocations = log.Revocations[max(0, len(log.Revocations)-maxRevocations):]
	return true
}
