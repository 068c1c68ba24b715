package raftio

import "github.com/hashicorp/raft"

// LogCache is a raft.LogCache that caches copies. The entries that a leader stores are embedded in
// their futures, so the originals would keep every cached entry's results in memory.
type LogCache struct{ *raft.LogCache }

// NewLogCache returns a cache of the last entries of a store.
func NewLogCache(entries int, store raft.LogStore) (LogCache, error) {
	cache, err := raft.NewLogCache(entries, store)
	return LogCache{cache}, err
}

// StoreLog implements raft.LogStore.
func (c LogCache) StoreLog(entry *raft.Log) error { return c.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (c LogCache) StoreLogs(entries []*raft.Log) error {
	copies := make([]*raft.Log, len(entries))
	for i, entry := range entries {
		copies[i] = new(*entry)
	}
	return c.LogCache.StoreLogs(copies)
}
