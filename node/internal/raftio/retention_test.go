package raftio

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// startLeader starts a cluster of one server with a small threshold.
func startLeader(t *testing.T, fsm raft.FSM) (*Raft, *raft.InmemStore) {
	store := raft.NewInmemStore()
	return startLeaderOn(t, fsm, store, raft.NewInmemSnapshotStore()), store
}

func startLeaderOn(
	t *testing.T, fsm raft.FSM, store *raft.InmemStore, snapshots raft.SnapshotStore,
) *Raft {
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = "a", hclog.NewNullLogger()
	config.SnapshotThreshold, config.TrailingLogs = 1000, MinTrailingLogs
	address, network := raft.NewInmemTransport("")
	r, err := NewRaft(config, fsm, store, store, snapshots, network)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Shutdown().Error() })
	r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: address}}})
	<-r.LeaderCh()
	return r
}

// sizedFSM has snapshots of a given size.
type sizedFSM struct {
	size int
}

func (*sizedFSM) Apply(*raft.Log) any                   { return nil }
func (f *sizedFSM) Snapshot() (raft.FSMSnapshot, error) { return f, nil }
func (*sizedFSM) Restore(io.ReadCloser) error           { return nil }
func (*sizedFSM) Release()                              {}

func (f *sizedFSM) Persist(sink raft.SnapshotSink) error {
	_, err := sink.Write(make([]byte, f.size))
	return err
}

// appendEntries appends enough entries of entryOverhead bytes to complete a sample of only them.
func appendEntries(t *testing.T, r *Raft) {
	for range 2 * sampledEntries {
		if err := r.Apply(make([]byte, entryOverhead), 0).Error(); err != nil {
			t.Fatal(err)
		}
	}
}

func appendAndSnapshot(t *testing.T, r *Raft) raft.SnapshotFuture {
	appendEntries(t, r)
	snapshot := r.Snapshot()
	if err := snapshot.Error(); err != nil {
		t.Fatal(err)
	}
	return snapshot
}

// A state of any size was written and verified after the same number of entries.
func TestSnapshotThresholdFollowsSnapshotSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsm := &sizedFSM{}
		r, _ := startLeader(t, fsm)
		for r.LastIndex() < 16384 { // so that the leader's empty first entry does not count
			appendEntries(t, r)
		}
		for _, test := range []struct{ size, threshold, trailing uint64 }{
			{largeSnapshot, 4096, 4096},
			{4 * largeSnapshot, 16384, 16384},
			{largeSnapshot - 1, 1000, MinTrailingLogs},
		} {
			fsm.size = int(test.size)
			appendAndSnapshot(t, r)
			appendEntries(t, r)
			got := r.ReloadableConfig()
			if got.SnapshotThreshold != test.threshold || got.TrailingLogs != test.trailing {
				t.Errorf("got %+v, want %+v", got, test)
			}
		}
	})
}

// A leader deleted the entries after a snapshot while a follower was restoring that snapshot.
func TestCompactionKeepsEntriesAfterATransfer(t *testing.T) {
	for _, test := range []struct{ closedAfter, wantDeferred int }{
		{0, 1}, {2, 3}, {100, maxDeferredCompactions},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, store := startLeader(t, &sizedFSM{size: 1})
			sent, transfer, err := appendAndSnapshot(t, r).Open()
			if err != nil {
				t.Fatal(err)
			}
			for n := range maxDeferredCompactions + 1 {
				if n == test.closedAfter {
					_ = transfer.Close()
				}
				appendAndSnapshot(t, r)
				want := r.LastIndex() - MinTrailingLogs + 1
				if n < test.wantDeferred {
					want = sent.Index
				}
				if first, _ := store.FirstIndex(); first != want {
					t.Errorf("%+v, compaction %d: the log begins at %d, want %d", test, n, first, want)
				}
			}
		})
	}
}

// endlessFSM has a snapshot that ends only with an error.
type endlessFSM struct{ sizedFSM }

func (f *endlessFSM) Snapshot() (raft.FSMSnapshot, error) { return f, nil }

func (*endlessFSM) Persist(sink raft.SnapshotSink) (err error) {
	for ; err == nil; pass(time.Second) {
		_, err = sink.Write([]byte{0})
	}
	return err
}

// A node did not stop until it had written the snapshot in progress.
func TestShutdownCancelsASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := startLeader(t, &endlessFSM{})
		appendEntries(t, r)
		snapshot := r.Snapshot()
		synctest.Wait()
		if err := r.Shutdown().Error(); err != nil || snapshot.Error() == nil {
			t.Errorf("got %v from the shutdown and %v from the snapshot", err, snapshot.Error())
		}
	})
}

// TestLogIsBoundedInBytes: the log keeps fewer entries while they are large, and the configured
// number again afterwards.
func TestLogIsBoundedInBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := raft.DefaultConfig()
		config.LocalID, config.Logger = "a", hclog.NewNullLogger()
		config.SnapshotThreshold, config.TrailingLogs = 8192, 4096
		address, network := raft.NewInmemTransport("")
		store := raft.NewInmemStore()
		r, err := NewRaft(config, &recordingFSM{}, store, store, raft.NewInmemSnapshotStore(), network)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = r.Shutdown().Error() }()
		r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: address}}})
		<-r.LeaderCh()
		for _, test := range []struct{ size, threshold, trailing uint64 }{
			{nominalEntrySize, 8192, 4096},
			{16 * nominalEntrySize, 512, 256},
			{1024 * nominalEntrySize, MinTrailingLogs, MinTrailingLogs},
			{100, 8192, 4096},
		} {
			data := make([]byte, test.size)
			for range 2 * sampledEntries {
				if err := r.Apply(data, 0).Error(); err != nil {
					t.Fatal(err)
				}
			}
			got := r.ReloadableConfig()
			if got.SnapshotThreshold != test.threshold || got.TrailingLogs != test.trailing {
				t.Errorf("got %+v, want %+v", got, test)
			}
		}
	})
	if got := scaleToSize(8, 16*nominalEntrySize); got != 8 {
		t.Errorf("a threshold of 8 entries became %d", got)
	}
}

// TestBurstCountsAfterSmallEntries: the size of the latest entries once stood for the whole log, so
// small entries after a burst of large ones postponed the snapshot.
func TestBurstCountsAfterSmallEntries(t *testing.T) {
	const snapshot = 400 << 20
	small := sample{sampledEntries, sampledEntries * 300}
	l := &sizedLog{snapshots: &observedSnapshots{}}
	l.snapshots.newestSize.Store(snapshot)
	for range 10_000 {
		l.entriesInHalfASnapshot(small)
	}
	if got, want := l.entriesInHalfASnapshot(small), uint64(snapshot/2/300); got-want > 1 {
		t.Errorf("with small entries: got %d, want %d", got, want)
	}
	l.entriesInHalfASnapshot(sample{sampledEntries, snapshot / 2})
	if got := l.entriesInHalfASnapshot(small); got > 2*sampledEntries {
		t.Errorf("after a burst: got %d, want at most %d", got, 2*sampledEntries)
	}
}

// A burst counts in full if it arrives while a larger snapshot than the previous one is written.
func TestBurstCountsAfterSnapshotGrows(t *testing.T) {
	const snapshot, burstSamples, smallSamples = 400 << 20, 25, 100
	for _, previous := range []int64{0, largeSnapshot, snapshot / 2, snapshot} {
		l := &sizedLog{snapshots: &observedSnapshots{}}
		l.snapshots.newestSize.Store(previous)
		for range burstSamples {
			l.entriesInHalfASnapshot(sample{sampledEntries, 10 << 20})
		}
		l.snapshots.newestSize.Store(snapshot)
		var got uint64
		for range smallSamples {
			got = l.entriesInHalfASnapshot(sample{sampledEntries, 10 << 20 / smallSamples})
		}
		// The small entries take 10 MiB, and the last 19 samples of the burst 190 MiB.
		if want := uint64((smallSamples + 19) * sampledEntries); got < want || got > want+1 {
			t.Errorf("after a snapshot of %d bytes: got %d entries, want %d", previous, got, want)
		}
	}
}

func TestSamplesAreBounded(t *testing.T) {
	l := &sizedLog{snapshots: &observedSnapshots{}}
	small := sample{sampledEntries, sampledEntries * entryOverhead}
	for range 2 * maxSamples {
		l.entriesInHalfASnapshot(small)
	}
	for _, size := range []int64{largeSnapshot, 2 << 30, 8 << 30} {
		l.snapshots.newestSize.Store(size)
		if got, want := l.entriesInHalfASnapshot(small), uint64(size/2/entryOverhead); got != want {
			t.Errorf("with a snapshot of %d bytes: got %d entries, want %d", size, got, want)
		}
	}
	if len(l.samples) != maxSamples {
		t.Errorf("got %d samples, want %d", len(l.samples), maxSamples)
	}
}

// A burst counts in full if it was appended before a restart.
func TestBurstCountsAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsm := &sizedFSM{size: largeSnapshot}
		store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		r := startLeaderOn(t, fsm, store, snapshots)
		appendAndSnapshot(t, r)
		snapshotIndex := r.LastIndex()
		if err := r.Apply(make([]byte, largeSnapshot/2), 0).Error(); err != nil {
			t.Fatal(err)
		}
		appendEntries(t, r)
		if err := r.Shutdown().Error(); err != nil {
			t.Fatal(err)
		}
		r = startLeaderOn(t, fsm, store, snapshots)
		for range 2 { // before and after new entries
			got, appended := r.ReloadableConfig(), r.LastIndex()-snapshotIndex
			// Half a snapshot is all entries, except for a part of the burst's sample.
			if got.TrailingLogs > appended || got.TrailingLogs < appended-sampledEntries ||
				got.SnapshotThreshold != max(1000, got.TrailingLogs) {
				t.Errorf("got %+v with %d entries after the snapshot", got, appended)
			}
			appendEntries(t, r)
		}
	})
}
