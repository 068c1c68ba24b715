package node

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
)

// badDisk is a store whose writes fail while it is told to. Then it forgets what it was told,
// and works again, as a disk may.
type badDisk struct {
	*raft.InmemStore
	fails atomic.Int32 // so many writes are to fail
}

var errDisk = errors.New("input/output error")

func (b *badDisk) fail() error {
	if b.fails.Add(-1) >= 0 {
		return errDisk
	}
	return nil
}

func (b *badDisk) StoreLog(l *raft.Log) error { return b.StoreLogs([]*raft.Log{l}) }

func (b *badDisk) StoreLogs(logs []*raft.Log) error {
	if err := b.fail(); err != nil {
		return err
	}
	return b.InmemStore.StoreLogs(logs)
}

func (b *badDisk) SetUint64(key []byte, value uint64) error {
	if err := b.fail(); err != nil {
		return err
	}
	return b.InmemStore.SetUint64(key, value)
}

// startOnBadDisks starts three nodes, each on a disk that can be made to fail, by the node's id.
func startOnBadDisks(t *testing.T) (*virtualCluster, map[string]*badDisk) {
	t.Helper()
	disks := map[string]*badDisk{}
	c := startVirtual(t, 3, func(cfg *Config) {
		d := &badDisk{InmemStore: cfg.Stores.Logs.(*raft.InmemStore)}
		disks[cfg.ID] = d
		cfg.Stores = &Stores{Logs: d, Stable: d, Snapshots: cfg.Stores.Snapshots}
	})
	return c, disks
}

// TestAFailedDiskEndsTheNode: leader or follower, it ends by itself and says why; the others go
// on, and it comes back on a sound disk.
func TestAFailedDiskEndsTheNode(t *testing.T) {
	for _, leads := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c, disks := startOnBadDisks(t)
			leader := c.leader("")
			h := openHolder(t, leader, 100)
			victim := leader
			if !leads {
				victim = c.nodes[c.followersOf(leader)[0]]
			}
			disks[victim.ID()].fails.Store(1)
			if leads {
				if _, err := (service{leader}).Propose(t.Context(), h.ask(1)); err == nil {
					t.Error("a leader whose disk failed has decided")
				}
			} else if r := propose(t, leader, h.ask(1)); r.Code != fsm.CodeDone {
				t.Errorf("the others: %+v", r)
			}
			select {
			case <-victim.Done():
			case <-time.After(10 * time.Second):
				t.Fatal("the node goes on")
			}
			if err := victim.Err(); !errors.Is(err, ErrStorage) || !errors.Is(err, errDisk) {
				t.Errorf("it ended with %v", err)
			}
			delete(c.nodes, victim.ID())
			if r := propose(t, c.leader(victim.ID()), h.ask(1)); r.Code != fsm.CodeDone {
				t.Errorf("without it: %+v", r)
			}
			c.start(victim.ID())
			c.converged()
		})
	}
}

// TestATermThatCannotBeSavedEndsTheNode: raft panics if it cannot save a term, which once took down
// the whole process, with whatever else was in it. It saves one when it starts, too.
func TestATermThatCannotBeSavedEndsTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disks := map[string]*badDisk{}
		c := startVirtual(t, 3, func(cfg *Config) {
			d := disks[cfg.ID]
			if d == nil {
				d = &badDisk{InmemStore: cfg.Stores.Logs.(*raft.InmemStore)}
				disks[cfg.ID] = d
			}
			cfg.Stores = &Stores{Logs: d, Stable: d, Snapshots: cfg.Stores.Snapshots}
		})
		ends := func(n *Node) {
			t.Helper()
			delete(c.nodes, n.ID())
			select {
			case <-n.Done():
			case <-time.After(10 * time.Second):
				t.Fatal("the node goes on")
			}
			if err := n.Err(); !errors.Is(err, ErrStorage) || !errors.Is(err, errDisk) {
				t.Errorf("it ended with %v", err)
			}
		}
		leader := c.leader("")
		c.converged()
		victim := c.nodes["n1"]
		if victim == leader {
			victim = c.nodes["n2"]
		}
		disks[victim.ID()].fails.Store(1)
		c.kill(leader.ID()) // so that the next term is the first thing that the victim saves
		ends(victim)
		disks[victim.ID()].fails.Store(1)
		ends(c.start(victim.ID()))
		c.start(victim.ID())
		c.leader("")
	})
}
