package raftio

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

var errResigned = errors.New("node: this node has resigned as the leader")

// guardedTransport is the only transport that hashicorp/raft sees: NewRaft wraps every other one in
// it. It withholds the heartbeat fast path, and silences a leader that has resigned.
type guardedTransport struct {
	Transport
	inbox    *inbox
	election *electionTimeout
	// started is closed once inbox.state is set and the configuration can be reloaded.
	started chan struct{}
	// resigned is the latest term in which this server has resigned; 0: none.
	resigned atomic.Uint64
	probes   sync.WaitGroup // outgoing disk probes
	// suspended, unless it is nil, reports whether this server must not ask for votes.
	suspended atomic.Pointer[func() bool]
}

var (
	_ Transport      = (*guardedTransport)(nil)
	_ raft.WithClose = (*guardedTransport)(nil)
)

// SetHeartbeatHandler discards the handler. It would change term and role concurrently with the
// main loop: a deposed leader could append under its successor's term, and replicas would diverge
// (hashicorp/raft issue 695).
func (t *guardedTransport) SetHeartbeatHandler(func(raft.RPC)) {}

// Consumer returns the requests for the main loop.
func (t *guardedTransport) Consumer() <-chan raft.RPC { return t.inbox.out }

// hasResigned reports whether this server has given up its leadership of a term.
func (t *guardedTransport) hasResigned(term uint64) bool {
	resigned := t.resigned.Load()
	return resigned > 0 && term <= resigned
}

// AppendEntries sends entries or a heartbeat.
func (t *guardedTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress,
	args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if t.hasResigned(args.Term) {
		return errResigned
	}
	return t.Transport.AppendEntries(id, to, args, resp)
}

// InstallSnapshot sends a snapshot.
func (t *guardedTransport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress,
	args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	if t.hasResigned(args.Term) {
		return errResigned
	}
	return t.Transport.InstallSnapshot(id, to, args, resp, data)
}

// AppendEntriesPipeline opens a pipeline.
func (t *guardedTransport) AppendEntriesPipeline(
	id raft.ServerID, to raft.ServerAddress,
) (raft.AppendPipeline, error) {
	pipeline, err := t.Transport.AppendEntriesPipeline(id, to)
	if err != nil {
		return nil, err
	}
	return &guardedPipeline{pipeline, t}, nil
}

type guardedPipeline struct {
	raft.AppendPipeline
	transport *guardedTransport
}

// AppendEntries sends entries.
func (p *guardedPipeline) AppendEntries(
	args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	if p.transport.hasResigned(args.Term) {
		return nil, errResigned
	}
	return p.AppendPipeline.AppendEntries(args, resp)
}

// SuspendElectionsWhile makes this server lose its own elections while suspended reports true. It
// still votes and follows a leader. suspended is called concurrently.
func (r *Raft) SuspendElectionsWhile(suspended func() bool) {
	r.transport.suspended.Store(&suspended)
}

func (t *guardedTransport) isSuspended() bool {
	suspended := t.suspended.Load()
	return suspended != nil && (*suspended)()
}

// RequestPreVote asks whether a server would vote for this one.
func (t *guardedTransport) RequestPreVote(id raft.ServerID, to raft.ServerAddress,
	args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if t.isSuspended() {
		return nil // resp is a rejection
	}
	return t.Transport.RequestPreVote(id, to, args, resp)
}

// RequestVote requests a vote. A voter with a slow disk may need longer than the transport's
// timeout to store it, so a request that timed out is repeated while the election lasts. A voter
// grants a repeated request again.
func (t *guardedTransport) RequestVote(id raft.ServerID, to raft.ServerAddress,
	args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	if <-t.started; t.isSuspended() {
		return nil // resp is a rejection
	}
	for began := time.Now(); ; {
		attempt := time.Now()
		err := t.Transport.RequestVote(id, to, args, resp)
		if err == nil && resp.Granted {
			t.election.observeVote(time.Since(began))
		}
		timedOut := err != nil && time.Since(attempt) >= t.inbox.timeout
		if state := t.inbox.state; !timedOut ||
			state.State() != raft.Candidate || state.CurrentTerm() != args.Term {
			return err
		}
	}
}

// Close closes the wrapped transport, if it can be closed. Raft calls it after it has shut down.
func (t *guardedTransport) Close() (err error) {
	if closer, ok := t.Transport.(raft.WithClose); ok {
		err = closer.Close()
	}
	t.inbox.tasks.Wait()
	t.probes.Wait()
	return err
}
