package node

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// successorTimeouts is for how many heartbeat timeouts a leader waits for a successor to catch
// up. It still serves requests meanwhile.
const successorTimeouts = 2

// otherVoters returns the voters of the configuration, without this node.
func (n *Node) otherVoters() []raft.Server {
	return slices.DeleteFunc(slices.Clone(n.members.configuration()), func(s raft.Server) bool {
		return s.Suffrage != raft.Voter || string(s.ID) == n.id
	})
}

// awaitSuccessor returns the first of voters that proves to be healthy and caught up. It reports
// false if this node does not lead, or no voter does so in time.
func (n *Node) awaitSuccessor(ctx context.Context, voters []raft.Server) (raft.Server, bool) {
	if n.raft.State() != raft.Leader || len(voters) == 0 {
		return raft.Server{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, successorTimeouts*n.cfg.HeartbeatTimeout)
	defer cancel()
	ready := make(chan raft.Server, len(voters)) // no check waits for the receiver
	var checks sync.WaitGroup
	for _, s := range voters {
		checks.Go(func() {
			if n.awaitCaughtUp(ctx, s) {
				ready <- s
				cancel()
			}
		})
	}
	checks.Wait()
	if len(ready) == 0 {
		n.log.Warn("no voter has caught up, so this leader cannot transfer leadership")
		return raft.Server{}, false
	}
	return <-ready, true
}

// awaitCaughtUp reports whether a voter completes a disk write, and has stored and applied what
// this leader had one attempt earlier. It repeats the attempt until ctx or the leadership ends.
func (n *Node) awaitCaughtUp(ctx context.Context, s raft.Server) bool {
	poll := time.NewTicker(contactPoll)
	defer poll.Stop()
	stored, applied := n.raft.LastIndex(), n.fsm.RecentIndex(math.MaxUint64)
	for n.raft.State() == raft.Leader {
		nextStored, nextApplied := n.raft.LastIndex(), n.fsm.RecentIndex(math.MaxUint64)
		last, ok := n.raft.ProbeDisk(ctx, n.raft.CurrentTerm(), s)
		if ok && last >= stored && n.hasApplied(ctx, s.ID, applied) {
			return true
		}
		stored, applied = nextStored, nextApplied
		select {
		case <-poll.C:
		case <-ctx.Done():
			return false
		}
	}
	return false
}

// hasApplied reports whether a member serves its API, and has applied the entry at index with the
// same result as this node. If this node has diverged, any result counts.
func (n *Node) hasApplied(ctx context.Context, id raft.ServerID, index uint64) bool {
	own, api := n.fingerprint(index), n.members.apiOf(string(id))
	if own == "" || api == "" {
		return true // the member cannot be asked, so its log decides
	}
	theirs, err := n.server.ReadFingerprint(ctx, string(id), api, index)
	return err == nil && (theirs == own || theirs != "" && n.replicas.diverged())
}

// handOver transfers leadership, so that the cluster does not have to notice that its leader is
// gone. Calls wait here meanwhile, and are passed on to the next leader. If the successor fails
// now, handOver gives up sooner than the followers would detect a crashed host.
func (n *Node) handOver(to raft.Server) {
	if n.raft.State() != raft.Leader {
		return
	}
	transfer := n.leadership.transfers.start(n.raft, to)
	done := make(chan error, 1) // size 1: the receiver may have given up
	n.following.Go(func() { done <- transfer.Error() })
	var err error
	select {
	case err = <-done:
	case <-time.After(n.cfg.HeartbeatTimeout / 2):
		err = context.DeadlineExceeded
	}
	if err != nil {
		n.log.Warn("leadership transfer failed", "to", to.ID, "error", err)
		return
	}
	late := time.After(n.cfg.HeartbeatTimeout)
	for {
		news := n.leaderNews.next()
		if id, _ := n.Leader(); id != "" && id != n.id {
			return
		}
		select {
		case <-news:
		case <-late:
			return
		}
	}
}
