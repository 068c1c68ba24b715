package node

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// heldNetwork holds the entries that are sent to one server until they are released.
type heldNetwork struct {
	*raft.InmemTransport
	hold *heldEntries
}

type heldEntries struct {
	mu      sync.Mutex
	to      raft.ServerID
	release chan struct{}
}

func (h heldNetwork) AppendEntriesPipeline(
	raft.ServerID, raft.ServerAddress,
) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (h heldNetwork) AppendEntries(id raft.ServerID, to raft.ServerAddress,
	args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	h.hold.mu.Lock()
	held := id == h.hold.to && len(args.Entries) > 0
	h.hold.mu.Unlock()
	if held {
		<-h.hold.release
	}
	return h.InmemTransport.AppendEntries(id, to, args, resp)
}

// withLeakedGoroutines is synctest.Test for a test that leaves goroutines blocked: the stuck
// transfer never ends, not even with Raft. Any other panic fails the test as usual.
func withLeakedGoroutines(t *testing.T, test func(*testing.T)) {
	t.Helper()
	defer func() {
		if p := recover(); p != nil && !strings.Contains(fmt.Sprint(p), "blocked goroutines remain") {
			panic(p)
		}
	}()
	synctest.Test(t, test)
}

// TestStuckTransfer: after two transfers to a follower whose replication was blocked,
// hashicorp/raft rejected every entry, in that term and whenever the server led again.
func TestStuckTransfer(t *testing.T) {
	for _, reelected := range []bool{false, true} {
		withLeakedGoroutines(t, func(t *testing.T) {
			held := &heldEntries{release: make(chan struct{})}
			release := sync.OnceFunc(func() { close(held.release) })
			c := startVirtual(t, 3, func(cfg *Config) {
				cfg.RaftTransport = heldNetwork{cfg.RaftTransport.(*raft.InmemTransport), held}
			})
			t.Cleanup(release)
			leader := c.leader("")
			h := openHolder(t, leader, 100)
			servers, to := leader.members.configuration(), leader.otherVoters()[0]
			held.mu.Lock()
			held.to = to.ID
			held.mu.Unlock()
			propose(t, leader, h.ask(1))
			synctest.Wait() // replication must be blocked before the first transfer triggers it
			transfer := func() {
				t.Helper()
				if leader.leadership.transfers.start(leader.raft, to).Error() == nil {
					t.Fatal("a follower that lacks entries took over")
				}
			}
			transfer()
			<-time.After(2 * transferGrace)
			propose(t, leader, h.ask(1)) // one failed transfer does no harm
			transfer()

			if reelected {
				c.cut(leader.ID())
				held.mu.Lock()
				held.to = ""
				held.mu.Unlock()
				other := c.leader(leader.ID())
				c.heal(leader.ID())
				<-time.After(2 * transferGrace)
				c.converged()
				back, _ := serverOf(servers, leader.reader.id)
				if err := other.leadership.transfers.start(other.raft, back).Error(); err != nil {
					t.Fatal(err)
				}
			}
			eventually(t, transferGrace+time.Second, "the node to fail", func() bool {
				if !reelected {
					_, _ = service{leader}.Propose(t.Context(), h.ask(1))
				}
				return leader.committer.closing.Load()
			})
			release()
			<-leader.Done()
			if err := leader.Err(); !errors.Is(err, errTransferStuck) {
				t.Errorf("the node ended with %v", err)
			}
			synctest.Wait() // the node that handed over must have noticed that it no longer leads
			propose(t, c.leader(leader.ID()), h.ask(1))
		})
	}
}
