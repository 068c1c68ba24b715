package fsm

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm/internal/virtualkeys"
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

// MaxVirtualKeys bounds the virtual keys, of which every gateway keeps a copy.
const MaxVirtualKeys = virtualkeys.MaxKeys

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

type (
	// StoredVirtualKey is a Key and its Serial number, which starts at 1. It never changes.
	StoredVirtualKey = virtualkeys.StoredKey
	// VirtualKeyLog has the Keys that exist, the latest Revocations, and the numbers of keys ever
	// Created and Revoked. A copy stays valid while the state changes.
	VirtualKeyLog = virtualkeys.Log
)

// createVirtualKeys and revokeVirtualKeys report the table's revision, which puts the number of
// changes into the digest.
func (s *State) createVirtualKeys(c *CreateVirtualKeys) Result {
	changed, err := s.virtualKeys.Create(c.Keys)
	switch {
	case errors.Is(err, virtualkeys.ErrConflict):
		return Result{Code: CodeConflict, Detail: err.Error()}
	case err != nil:
		return Result{Code: CodeFull, Detail: err.Error()}
	}
	return Result{Code: CodeDone, Revision: s.virtualKeys.Revision(), Changed: changed}
}

func (s *State) revokeVirtualKeys(c *RevokeVirtualKeys) Result {
	changed := s.virtualKeys.Revoke(c.Hashes)
	return Result{Code: CodeDone, Revision: s.virtualKeys.Revision(), Changed: changed}
}

// checkVirtualKeys checks the virtual keys, and that there are none before their version.
func checkVirtualKeys(s *State) error {
	if s.virtualKeys.Log().Created > 0 && !s.version.has(featureVirtualKeys) {
		return fmt.Errorf("there are virtual keys at version %d", s.version)
	}
	return cmp.Or(s.virtualKeys.Check(), checkObjectSecrets(s))
}

// VirtualKeys returns the virtual keys in constant time. Any goroutine may read the result while
// later entries are applied.
func (s *State) VirtualKeys() VirtualKeyLog { return s.virtualKeys.Log() }

// VirtualKeyByName returns a key, which is read-only, or nil.
func (s *State) VirtualKeyByName(name string) *StoredVirtualKey {
	return s.virtualKeys.ByName(name)
}

// VirtualKeyByHash returns a key, which is read-only, or nil.
func (s *State) VirtualKeyByHash(hash access.TokenHash) *StoredVirtualKey {
	return s.virtualKeys.ByHash(hash)
}
