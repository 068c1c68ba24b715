package node

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/node/internal/raftio"
)

// startSnapshotting starts a node that keeps its snapshots in files, and takes one only on request.
// It has enough entries for a snapshot to truncate its log.
func startSnapshotting(t *testing.T) (*virtualCluster, *Node) {
	t.Helper()
	snapshots, err := raftio.OpenSnapshots(t.TempDir(), hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	c := startVirtual(t, 1, func(cfg *Config) {
		cfg.Stores.Snapshots, cfg.TrailingLogs = snapshots, MinTrailingLogs
	})
	n := c.leader("")
	h := openHolder(t, n, 1000)
	for range 2 * MinTrailingLogs {
		propose(t, n, h.ask(1))
	}
	return c, n
}

// TestViolationRaisesAnAlert: a cluster with a broken invariant looked healthy, until no node could
// start from its snapshot.
func TestViolationRaisesAnAlert(t *testing.T) {
	var broken atomic.Bool
	var checked atomic.Pointer[fsm.State]
	original := fsm.Invariants
	t.Cleanup(func() { fsm.Invariants = original })
	fsm.Invariants = append(slices.Clone(original), fsm.Invariant{Name: "Planted",
		Check: func(s *fsm.State) error {
			if checked.Store(s); broken.Load() {
				return errors.New("planted")
			}
			return nil
		}})
	synctest.Test(t, func(t *testing.T) {
		c, n := startSnapshotting(t)
		broken.Store(true)
		if err := n.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		wantHealth(t, n, true, overview.InvariantViolated)

		c.kill(n.ID())
		c.start(n.ID())
		n = c.leader("")
		passTime(2 * n.cfg.SnapshotInterval)
		wantHealth(t, n, true, overview.InvariantViolated)

		broken.Store(false)
		openHolder(t, n, 2000)
		passTime(n.cfg.SnapshotInterval + time.Second)
		wantHealth(t, n, true)
		n.fsm.View(func(s *fsm.State) {
			if checked.Load() == s {
				t.Error("the live state was checked, which blocks all grants meanwhile")
			}
		})
	})
}

// TestUnloadableSnapshotReplacesNothing: a snapshot that could not be loaded replaced the previous
// one and the log.
func TestUnloadableSnapshotReplacesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := startSnapshotting(t)
		if err := n.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		store := n.data.Snapshots
		before, _ := store.List()
		_, file, err := store.Open(before[0].ID)
		if err != nil {
			t.Fatal(err)
		}
		good, err := io.ReadAll(file)
		if err := errors.Join(err, file.Close()); err != nil {
			t.Fatal(err)
		}
		write := func(data []byte) raft.SnapshotSink {
			sink, err := store.Create(1, before[0].Index+1000, before[0].Term,
				before[0].Configuration, 1, n.network)
			if err == nil {
				_, err = sink.Write(data)
			}
			if err != nil {
				t.Fatal(err)
			}
			return sink
		}
		if err := write(good[:len(good)/2]).Cancel(); err != nil { // an interrupted transfer
			t.Fatal(err)
		}
		wantHealth(t, n, true)
		for _, bad := range [][]byte{nil, good[:len(good)-1], bytes.Repeat([]byte{0xff}, 1<<20)} {
			sink := write(bad)
			if first, again := sink.Close(), sink.Close(); !errors.Is(first, fsm.ErrSnapshot) ||
				again == nil {
				t.Errorf("%d bytes: Close: got %v and %v, want ErrSnapshot", len(bad), first, again)
			}
			if after, _ := store.List(); len(after) != 1 || after[0].ID != before[0].ID {
				t.Fatalf("got snapshots %v, want only %s", after, before[0].ID)
			}
		}
		wantHealth(t, n, true, overview.SnapshotRejected)

		openHolder(t, n, 2000)
		if err := n.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		wantHealth(t, n, true)
		c.kill(n.ID())
		c.start(n.ID())
		wantHealth(t, c.leader(""), true)
	})
}
