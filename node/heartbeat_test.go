package node

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// fastPaths is what the transports of a cluster share.
type fastPaths struct {
	mu       sync.Mutex
	handlers map[raft.ServerID]func(raft.RPC)
	isolated raft.ServerID // exchanges only heartbeats
}

// fastPathTransport offers the heartbeat fast path, which raft.InmemTransport lacks.
type fastPathTransport struct {
	*raft.InmemTransport
	*fastPaths
	id raft.ServerID
}

func (p *fastPaths) isolate(id raft.ServerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isolated = id
}

func (p fastPathTransport) route(to raft.ServerID) (handler func(raft.RPC), cut bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.handlers[to], p.isolated == to || p.isolated == p.id
}

func (p fastPathTransport) SetHeartbeatHandler(handler func(raft.RPC)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.handlers[p.id] = handler
}

func (p fastPathTransport) AppendEntriesPipeline(
	raft.ServerID, raft.ServerAddress,
) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (p fastPathTransport) RequestVote(id raft.ServerID, to raft.ServerAddress,
	args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	if _, cut := p.route(id); cut {
		return errLost
	}
	return p.InmemTransport.RequestVote(id, to, args, resp)
}

func (p fastPathTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress,
	args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	handler, cut := p.route(id)
	heartbeat := args.PrevLogEntry == 0 && len(args.Entries) == 0 && args.LeaderCommitIndex == 0
	if cut && !heartbeat {
		return errLost
	}
	if !heartbeat || handler == nil {
		return p.InmemTransport.AppendEntries(id, to, args, resp)
	}
	responses := make(chan raft.RPCResponse, 1)
	handler(raft.RPC{Command: args, RespChan: responses})
	select {
	case r := <-responses:
		*resp = *r.Response.(*raft.AppendEntriesResponse)
		return nil
	default: // the receiver has shut down
		return errLost
	}
}

// TestDeposedLeaderDoesNotDiverge: a heartbeat on the fast path gave a leader its successor's term
// while its main loop still led. It appended an entry under that term, which the successor took for
// its own: equal indexes, different digests.
func TestDeposedLeaderDoesNotDiverge(t *testing.T) {
	for range 3 {
		synctest.Test(t, func(t *testing.T) {
			paths := &fastPaths{handlers: map[raft.ServerID]func(raft.RPC){}}
			c := startVirtual(t, 3, func(cfg *Config) {
				cfg.RaftTransport = fastPathTransport{
					cfg.RaftTransport.(*raft.InmemTransport), paths, raft.ServerID(cfg.ID)}
			})
			old := c.leader("")
			h := openHolder(t, old, 100)
			<-time.After(2 * time.Second)
			next := old.otherVoters()[0]
			term := old.raft.CurrentTerm()

			paths.isolate(old.reader.id)
			header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
			if err := old.network.TimeoutNow(next.ID, next.Address,
				&raft.TimeoutNowRequest{RPCHeader: header}, &raft.TimeoutNowResponse{}); err != nil {
				t.Fatal(err)
			}
			eventually(t, time.Second, "the successor's term", func() bool {
				return old.raft.CurrentTerm() > term
			})
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
			defer cancel()
			if _, err := (service{old}).Propose(ctx, h.ask(30)); err == nil {
				t.Error("a deposed leader decided a request")
			}
			paths.isolate("")

			<-time.After(5 * time.Second)
			propose(t, c.leader(""), h.ask(1))
			c.converged()
		})
	}
}
