// Package keys stores the settings of individual keys: plan assignments, blocks and overrides.
// It also stores their records, which say which configuration has written the settings.
//
// Each budget has a Table of Settings by key. One Store owns what the tables share: the capacity,
// the expiry timers and the queue of budgets to sweep. Tables change only through the Store.
//
// The invariants, which the Check methods verify, are:
//   - a table's index, sorted list and counters describe the same keys;
//   - no key in a table has empty settings;
//   - the totals of the store are the sums over all tables;
//   - an override has a timer if and only if it expires;
//   - a table with an override of a removed limit is queued for the sweep.
//
// Settings and overrides are immutable, so snapshots share them. The package knows a limit only by
// its lineage, a number that the limit passes on to its successor when the budget is edited.
//
// Package fsm applies the commands that change settings. Package ledger reads them on every
// request, and starts and stops the timers of overrides for all keys.
package keys

import (
	"cmp"

	"github.com/leased-io/leased/fsm/internal/cow"
)

const (
	// MaxKeys bounds the keys with settings in all tables together.
	MaxKeys = 2_000_000
	// ExtraBlocked is the capacity beyond MaxKeys that only blocks may use.
	ExtraBlocked = 100_000
	// MaxOverrides bounds the overrides in all tables together. Blocks may exceed it.
	MaxOverrides = 2 * MaxKeys
)

// Store modifies tables, and keeps the state that they share. The zero value is an empty store.
type Store struct {
	totals
	// timers has the overrides and blocks that expire, including the overrides for all keys, which are
	// in no table.
	timers cow.Heap[*Override]
}

type totals struct {
	keys, overrides      int
	records, recordBytes int
	capacity             int      // replaces MaxKeys unless it is 0
	sweeping             []string // the sorted names of the budgets that are queued for the sweep
}

// Change replaces the settings of a key. Nil settings remove the key.
type Change struct {
	Key      string
	Settings *Settings
}

// Put replaces the settings of a key, and updates the timers and totals. Nil removes the key, which
// must then be in the table. Put does not check the capacity: see Exceeds.
func (s *Store) Put(t *Table, key string, next *Settings) {
	old := t.Get(key)
	for o := range old.all() {
		if o.until != 0 && !next.has(o) {
			s.StopTimer(o)
		}
	}
	for o := range next.all() {
		if o.until != 0 && !old.has(o) {
			s.StartTimer(o)
		}
	}
	s.overrides += len(next.Overrides()) - len(old.Overrides())
	s.keys -= t.Len()
	t.put(key, next)
	s.keys += t.Len()
}

// Clear removes all keys and records of a table. It visits no key unless some settings expire.
func (s *Store) Clear(t *Table) {
	if t.expiring > 0 {
		s.timers.DeleteFunc(func(o *Override) bool { return o.budget == t.budget && o.key != "" })
	}
	s.keys -= t.Len()
	for _, n := range t.overrides { // the order does not affect a sum
		s.overrides -= n
	}
	s.records, s.recordBytes = s.records-t.records.count, s.recordBytes-t.records.bytes
	t.records = records{}
	t.reset()
	s.setQueued(t, false)
}

// StartTimer starts the timer of an override. It does nothing if o is nil or never expires. Put
// calls it for the overrides of keys, and the caller does for an override for all keys.
func (s *Store) StartTimer(o *Override) {
	if o.Until() != 0 {
		s.timers.Push(o)
	}
}

// StopTimer reverses StartTimer.
func (s *Store) StopTimer(o *Override) {
	if o.Until() != 0 {
		s.timers.Remove(o.heapIndex)
	}
}

// NextExpiring returns the override or block that expires first, or nil if none expires.
func (s *Store) NextExpiring() *Override {
	if len(s.timers) == 0 {
		return nil
	}
	return s.timers[0]
}

// Capacity has one number for each bounded resource.
type Capacity struct {
	Keys        int // keys with settings
	BlockedKeys int // Keys plus the capacity that only blocks may use
	Overrides   int
}

// SetMaxKeys replaces MaxKeys, and scales the other bounds with it, so that a test can fill the
// store. Snapshots do not record it.
func (s *Store) SetMaxKeys(n int) { s.capacity = n }

func (s *Store) bounds() Capacity {
	n := cmp.Or(s.capacity, MaxKeys)
	return Capacity{n, n + n/(MaxKeys/ExtraBlocked), n * (MaxOverrides / MaxKeys)}
}

// MaxNetworkChanges returns the number of changes of networks that token buckets may remember.
func (s *Store) MaxNetworkChanges() int { return s.bounds().Overrides }

// Available returns the unused capacity.
func (s *Store) Available() Capacity {
	c := s.bounds()
	return Capacity{max(0, c.Keys-s.keys), max(0, c.BlockedKeys-s.keys),
		max(0, c.Overrides-s.overrides)}
}

// Exceeds returns the resource, "keys" or "overrides", whose bound the changes of distinct keys
// would exceed, or "" if they fit. A block may use the extra capacity, and needs none if its key
// already has settings.
func (s *Store) Exceeds(t *Table, changes []Change) (resource string, bound int) {
	keys, overrides := s.keys, s.overrides
	var addsKey, addsBlockedKey, addsAmount bool
	for _, c := range changes {
		old := t.Get(c.Key)
		switch {
		case c.Settings == nil:
			keys--
		case old == nil && c.Settings.onlyBlocks():
			keys, addsBlockedKey = keys+1, true
		case old == nil:
			keys, addsKey = keys+1, true
		}
		overrides += len(c.Settings.Overrides()) - len(old.Overrides())
		for o := range c.Settings.all() {
			addsAmount = addsAmount || o.amount > 0 && old.Override(o.lineage) == nil
		}
	}
	switch c := s.bounds(); {
	case addsKey && keys > c.Keys:
		return "keys", c.Keys
	case addsBlockedKey && keys > c.BlockedKeys:
		return "keys", c.BlockedKeys
	case addsAmount && overrides > c.Overrides:
		return "overrides", c.Overrides
	}
	return "", 0
}
