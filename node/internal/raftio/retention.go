package raftio

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// MinTrailingLogs is the fewest entries that a log keeps behind a snapshot. The constant of the
// same name in package node gives the reason.
const MinTrailingLogs = 128

const (
	// nominalEntrySize is the mean size of entries up to which the configured snapshot threshold and
	// number of trailing entries apply unchanged.
	nominalEntrySize = 4 << 10
	// sampledEntries is over how many entries their mean size is taken.
	sampledEntries = 256
	// maxSamples is how many samples are kept. With entryOverhead, they cover at least 1 GiB.
	maxSamples = 16 << 10
	// largeSnapshot is the size from which the log may grow in proportion to the newest snapshot.
	largeSnapshot = 4 << 20
	// entryOverhead is added to each entry's size for that comparison. It stands for the entry's
	// framing and for the fixed cost of replaying it.
	entryOverhead = 256
)

// reloader changes the configuration of a running Raft. Raft replaces all reloadable settings at
// once, so changes of different settings must not overlap.
type reloader struct {
	raft atomic.Pointer[raft.Raft] // nil while Raft is being started
	mu   sync.Mutex
}

// reload applies a change, which must leave the configuration valid.
func (r *reloader) reload(change func(*raft.ReloadableConfig)) {
	running := r.raft.Load()
	if running == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	config := running.ReloadableConfig()
	change(&config)
	_ = running.ReloadConfig(config) // fails only for an invalid configuration
}

// sizedLog bounds a log in bytes, where Raft counts only entries. While entries are larger than
// nominalEntrySize, it lowers the snapshot threshold and the number of trailing entries in
// proportion. That bounds the log's files, and how much a restart has to replay.
//
// With a large state it raises both until the entries take half as many bytes as the newest
// snapshot. Snapshots then cost time in proportion to the log's growth, and a restart takes time in
// proportion to the state.
type sizedLog struct {
	raft.LogStore
	config              *reloader
	threshold, trailing uint64 // as configured
	snapshots           *observedSnapshots

	// The current sample. Only Raft's main loop appends.
	entries, bytes uint64
	// samples has the latest finished ones, oldest first. Their number does not depend on the newest
	// snapshot's size, because a larger snapshot may be in progress.
	samples []sample
}

// sample is a run of entries. Its bytes include entryOverhead.
type sample struct{ entries, bytes uint64 }

var _ raft.MonotonicLogStore = (*sizedLog)(nil)

// StoreLog appends an entry.
func (l *sizedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends entries.
func (l *sizedLog) StoreLogs(entries []*raft.Log) error {
	if threshold, trailing, ok := l.measure(entries...); ok {
		l.config.reload(func(c *raft.ReloadableConfig) {
			c.SnapshotThreshold, c.TrailingLogs = threshold, trailing
		})
	}
	return l.LogStore.StoreLogs(entries)
}

// measureStored measures the entries from an index to the end of the log, and sets the limits in
// the configuration that Raft will start with.
func (l *sizedLog) measureStored(from uint64, c *raft.Config) error {
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	for index := from; index <= last; index++ {
		var entry raft.Log
		if err := l.GetLog(index, &entry); err != nil {
			return damaged("the log", err)
		}
		if threshold, trailing, ok := l.measure(&entry); ok {
			c.SnapshotThreshold, c.TrailingLogs = threshold, trailing
		}
	}
	return nil
}

// measure adds entries to the current sample. If they complete it, measure returns new limits.
func (l *sizedLog) measure(entries ...*raft.Log) (threshold, trailing uint64, ok bool) {
	for _, entry := range entries {
		l.entries++
		l.bytes += uint64(len(entry.Data))
	}
	if l.entries < sampledEntries {
		return 0, 0, false
	}
	mean := l.bytes / l.entries
	proportional := l.entriesInHalfASnapshot(sample{l.entries, l.bytes + l.entries*entryOverhead})
	l.entries, l.bytes = 0, 0
	return max(proportional, scaleToSize(l.threshold, mean)),
		max(proportional, scaleToSize(l.trailing, mean)), true
}

// entriesInHalfASnapshot adds a sample, and returns how many of the latest entries take half as
// many bytes as the newest snapshot, or 0 if that is small. It assumes that unsampled entries are
// of the mean size of the sampled ones.
func (l *sizedLog) entriesInHalfASnapshot(latest sample) uint64 {
	l.samples = append(l.samples[max(0, len(l.samples)+1-maxSamples):], latest)
	size := uint64(l.snapshots.newestSize.Load())
	if size < largeSnapshot {
		return 0
	}
	var sum sample
	for _, s := range slices.Backward(l.samples) {
		sum = sample{sum.entries + s.entries, sum.bytes + s.bytes}
		if sum.bytes >= size/2 { // only a part of s counts
			return sum.entries - (sum.bytes-size/2)/(s.bytes/s.entries)
		}
	}
	return size / 2 / (sum.bytes / sum.entries)
}

// DeleteRange deletes entries. When a leader compacts its log, it keeps those that a follower needs
// after the snapshot that it is being sent. Otherwise that follower would need another snapshot.
func (l *sizedLog) DeleteRange(from, to uint64) error {
	if r := l.config.raft.Load(); r != nil && r.State() == raft.Leader {
		keep := l.snapshots.retainFrom()
		if keep <= from {
			return nil
		}
		to = min(to, keep-1)
	}
	return l.LogStore.DeleteRange(from, to)
}

// scaleToSize returns how many entries of a size take the space of n nominal ones. It returns at
// most n, and lowers nothing below MinTrailingLogs.
func scaleToSize(n, size uint64) uint64 {
	if size <= nominalEntrySize {
		return n
	}
	scaled := uint64(float64(n) * nominalEntrySize / float64(size))
	return min(n, max(scaled, MinTrailingLogs))
}

// IsMonotonic reports whether the log must have no gaps.
func (l *sizedLog) IsMonotonic() bool { return isMonotonic(l.LogStore) }
