package node

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/node/internal/raftio"
)

// transferGrace is how long Raft may keep rejecting entries after a leadership transfer has
// returned. It covers a TimeoutNow request that is still in flight.
const transferGrace = 15 * time.Second

var errTransferStuck = errors.New("node: Raft rejects all entries since a leadership transfer " +
	"failed; start the node again")

// transfers runs leadership transfers, and detects one that Raft never finishes. After repeated
// transfers to a slow follower, hashicorp/raft can leave its "transfer in progress" flag set for
// good (its issue 696). The server then wins elections but rejects every entry. Only a restart
// clears the flag, so the node exits, and another server takes over.
type transfers struct {
	// stuck gets errTransferStuck. Size 1: further ones are dropped.
	stuck chan error

	mu       sync.Mutex
	running  int
	finished time.Time // when the last transfer that Raft accepted returned
}

// start begins a transfer. The caller must wait for the future.
func (t *transfers) start(r *raftio.Raft, to raft.Server) raft.Future {
	t.mu.Lock()
	t.running++
	t.mu.Unlock()
	future := r.LeadershipTransferToServer(to.ID, to.Address)
	return thenCall{future, func(error) {
		accepted := !errors.Is(future.Error(), raft.ErrLeadershipTransferInProgress)
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.running--; accepted {
			t.finished = time.Now()
		}
	}}
}

// observe takes the error with which Raft failed an entry that was proposed at the given time.
func (t *transfers) observe(err error, proposed time.Time) {
	if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		return
	}
	t.mu.Lock()
	stuck := t.running == 0 && proposed.Sub(t.finished) > transferGrace
	t.mu.Unlock()
	if stuck {
		select {
		case t.stuck <- errTransferStuck:
		default:
		}
	}
}
