package raftio

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
)

// The log stores.
const (
	// Bolt is one file of pages.
	Bolt = "boltdb"
	// WAL is a directory of files that are only appended to.
	WAL = "wal"
)

// storeKey is the key in the stable store that names the log store. It is written once that store
// exists, so that a deleted walDir is not taken for an empty log in boltFile. Releases up to
// 88e7013e neither write nor read it.
const storeKey = "LogStore"

// ErrOtherStore is returned when a data directory has another log store than the requested one.
var ErrOtherStore = errors.New("log store mismatch")

// defaultStore returns the log store of a new data directory. raft-wal syncs directories, which
// Windows denies.
func defaultStore() string {
	if runtime.GOOS == "windows" {
		return Bolt
	}
	return WAL
}

// chooseStore returns the log store with which to open a verified directory. It refuses the store
// that does not have the log: a server without its log votes as if it had acknowledged nothing.
func (v *verifier) chooseStore() (string, error) {
	var has string
	switch {
	case v.boltEntries && v.has(walDir):
		return "", fmt.Errorf("%w: its log is in %s, but it also has %s. Move that away",
			ErrOtherStore, boltFile, v.path(walDir))
	case v.boltEntries:
		has = Bolt
	case v.has(walDir) || v.recordedStore == WAL:
		has = WAL
	case v.found.Snapshot.Index > 0:
		has = Bolt
	case v.wasUsed(): // a first start creates walDir before the files that show a use
		return cmp.Or(v.kind, Bolt), nil
	default:
		return cmp.Or(v.kind, defaultStore()), nil
	}
	if v.kind != "" && v.kind != has {
		return "", fmt.Errorf("%w: its log is in %s, not in %s. Start the node without --log-store "+
			"or with --log-store=%s; docs/operations/deployment.md describes how to switch stores",
			ErrOtherStore, has, v.kind, has)
	}
	return has, nil
}
