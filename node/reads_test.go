package node

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport"
)

// read reads at a node, and returns the error.
func read(t *testing.T, n *Node) error {
	return service{n}.Read(t.Context(), func(*fsm.State, budget.Instant) {})
}

// heldNet delivers the answers of other servers only once hold is closed.
type heldNet struct {
	*raft.InmemTransport
	hold atomic.Pointer[chan struct{}] // nil: at once
}

func (h *heldNet) AppendEntries(id raft.ServerID, to raft.ServerAddress,
	args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	hold := h.hold.Load()
	err := h.InmemTransport.AppendEntries(id, to, args, resp)
	if hold != nil {
		<-*hold
	}
	return err
}

func (*heldNet) AppendEntriesPipeline(
	raft.ServerID, raft.ServerAddress,
) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// TestOldAnswersConfirmNoRead: a leader that is cut off, and gets answers to what it sent before a
// read, cannot know whether another one leads by now. Such answers once confirmed the read.
func TestOldAnswersConfirmNoRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nets := map[string]*heldNet{}
		c := startVirtual(t, 3, func(cfg *Config) {
			nets[cfg.ID] = &heldNet{InmemTransport: cfg.RaftTransport.(*raft.InmemTransport)}
			cfg.RaftTransport = nets[cfg.ID]
		})
		leader := c.leader("")
		if err := read(t, leader); err != nil {
			t.Fatal(err)
		}
		hold := make(chan struct{})
		nets[leader.ID()].hold.Store(&hold)
		pass(leader.cfg.HeartbeatTimeout / 4) // a heartbeat is under way to each follower
		c.cut(leader.ID())
		got := make(chan error, 1)
		go func() { got <- read(t, leader) }()
		synctest.Wait()
		close(hold)
		if err := <-got; !errors.Is(err, transport.ErrNotLeader) {
			t.Errorf("got %v, want ErrNotLeader", err)
		}
		c.heal(leader.ID())
		eventually(t, 10*time.Second, "a leader that answers", func() bool {
			return read(t, c.leader("")) == nil
		})
	})
}

// TestOnlyVotersConfirmReads: a leader whose only answers come from a server that does not vote may
// have been replaced. Such answers once confirmed a read.
func TestOnlyVotersConfirmReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, 3, nil)
		leader := c.leader("")
		others := c.followersOf(leader)
		if err := leader.raft.DemoteVoter(raft.ServerID(others[0]), 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
		if err := read(t, leader); err != nil {
			t.Fatal(err)
		}
		c.cut(others[1])
		if err := read(t, leader); !errors.Is(err, transport.ErrNotLeader) {
			t.Errorf("got %v, want ErrNotLeader", err)
		}
	})
}

// TestReadsEndWithTheDisk: a read that came while a failed disk stopped raft was never answered,
// and kept the node from ending.
func TestReadsEndWithTheDisk(t *testing.T) {
	for range 20 {
		synctest.Test(t, func(t *testing.T) {
			c, disks := startOnBadDisks(t)
			leader := c.leader("")
			h := openHolder(t, leader, 100)
			disks[leader.ID()].fails.Store(1)
			go service{leader}.Propose(t.Context(), h.ask(1)) //nolint:errcheck // its disk fails
			for range 100 {
				go read(t, leader) //nolint:errcheck // whatever comes of it, it ends
			}
			delete(c.nodes, leader.ID())
			select {
			case <-leader.Done():
			case <-time.After(10 * time.Second):
				t.Fatal("the node goes on")
			}
		})
	}
}
