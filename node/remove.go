package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport"
)

// contactPoll is how often a leader checks whether a voter has answered meanwhile, and whether the
// configuration is committed.
const contactPoll = 20 * time.Millisecond

// remove takes a server out of the configuration, if this server leads, and reports whether it was
// in it. It returns once the change is committed. The errors are those of transport.Cluster.
//
// A leader that is to be removed hands leadership over and returns ErrNotLeader, so that the
// caller asks again and the next leader decides. Otherwise the leader would count its own vote on
// entries that it appends when it is no member any more.
func (m *membership) remove(ctx context.Context, id raft.ServerID, by fsm.Actor) (bool, error) {
	if m.leadership.current.Load() == nil {
		return false, transport.ErrNotLeader
	}
	if !isIn(m.configuration(), id) {
		// The entry that removed it may not be committed yet.
		return false, m.awaitCommitted(ctx)
	}
	select {
	case m.changing <- struct{}{}:
	case <-ctx.Done():
		return false, fmt.Errorf("%w: another membership change is in progress: %w",
			transport.ErrOverloaded, ctx.Err())
	}
	release := func() { <-m.changing }
	servers := m.configuration()
	if !isIn(servers, id) { // it was removed meanwhile
		release()
		return false, m.awaitCommitted(ctx)
	}
	if err := m.awaitQuorum(ctx, servers, id); err != nil {
		release()
		return false, err
	}
	if string(id) == m.id {
		release()
		return false, m.yield(ctx)
	}
	m.noteRemoved(string(id))
	change := thenCall{m.raft.RemoveServer(id, 0, enqueueTimeout), func(err error) {
		if err == nil { // even if the caller has left
			m.record(context.WithoutCancel(ctx), clusterChange{by: by, servers: servers})
		}
		release()
	}}
	if err := m.await(ctx, change); err != nil {
		return false, err
	}
	m.log.Info("server removed", "server", id)
	return true, nil
}

// thenCall is a future that calls a function as soon as it is decided.
type thenCall struct {
	raft.Future
	call func(error)
}

func (t thenCall) Error() error {
	err := t.Future.Error()
	t.call(err)
	return err
}

// await waits for a future as long as ctx allows. The goroutine that stays behind ends soon: raft
// answers the future, or loses its leadership and says so.
func (m *membership) await(ctx context.Context, future raft.Future) error {
	done := make(chan error, 1) // size 1: the caller may have left
	m.changes.Go(func() { done <- future.Error() })
	select {
	case err := <-done:
		if err != nil {
			return outcomeOf(err)
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// awaitCommitted waits until the configuration is committed and a majority has confirmed this
// leader. Raft's own barrier would append an entry, which no trace would show.
func (m *membership) awaitCommitted(ctx context.Context) error {
	poll := time.NewTicker(contactPoll)
	defer poll.Stop()
	last := m.raft.LastIndex()
	for m.raft.CommitIndex() < last {
		if m.leadership.current.Load() == nil {
			return transport.ErrNotLeader
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	_, err := m.confirm(ctx)
	return err
}

// noteRemoved remembers the life that a server is in, in which it must not join again. This is for
// a server that has no state yet; one with state is refused for that. It has no effect while the
// server is in the configuration, so it does no harm if the removal fails.
func (m *membership) noteRemoved(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.alive[id] {
		m.removedLife[id] = m.known[id].Life
	}
}

// awaitQuorum waits until the voters that remain without id and have answered lately are a
// majority of those that remain. It returns ErrQuorum if that does not happen within a heartbeat
// timeout.
func (m *membership) awaitQuorum(
	ctx context.Context, servers []raft.Server, id raft.ServerID,
) error {
	timeout := time.NewTimer(m.heartbeat)
	defer timeout.Stop()
	poll := time.NewTicker(contactPoll)
	defer poll.Stop()
	for {
		err := checkRemoval(servers, id, m.answers)
		if err == nil {
			return nil
		}
		select {
		case <-poll.C:
		case <-timeout.C:
			return err
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", transport.ErrOverloaded, ctx.Err())
		}
	}
}

// answers reports whether a server is this one, or has answered it within a heartbeat timeout.
func (m *membership) answers(id raft.ServerID) bool {
	_, ok := m.contacts.Within(id, m.heartbeat)
	return ok || string(id) == m.id
}

// checkRemoval returns ErrQuorum, with the reason, if the cluster could not decide anything without
// server id. answers reports which servers are alive.
func checkRemoval(
	servers []raft.Server, id raft.ServerID, answers func(raft.ServerID) bool,
) error {
	server, _ := serverOf(servers, id)
	if server.Suffrage != raft.Voter {
		return nil
	}
	var left, alive []string
	for _, s := range servers {
		if s.Suffrage != raft.Voter || s.ID == id {
			continue
		}
		left = append(left, string(s.ID))
		if answers(s.ID) {
			alive = append(alive, string(s.ID))
		}
	}
	switch {
	case len(left) == 0:
		return fmt.Errorf("%w: node %s is the last voter", transport.ErrQuorum, id)
	case len(alive) <= len(left)/2:
		slices.Sort(left)
		slices.Sort(alive)
		return fmt.Errorf("%w: without node %s the voters are %s (reachable: %s), which is not a "+
			"majority: start the others, or remove one of them first", transport.ErrQuorum, id,
			strings.Join(left, ", "), cmp.Or(strings.Join(alive, ", "), "none"))
	}
	return nil
}

// yield hands leadership over so that the next leader can remove this server. It always returns an
// error.
func (m *membership) yield(ctx context.Context) error {
	to, ok := m.successor(ctx)
	if !ok {
		return fmt.Errorf("%w: no reachable voter can take over as leader", transport.ErrNotLeader)
	}
	err := m.await(ctx, m.leadership.transfers.start(m.raft, to))
	if err != nil && !errors.Is(err, transport.ErrNotLeader) {
		// Whether or not leadership was handed over, nobody was removed.
		return fmt.Errorf("%w: leadership transfer to node %s failed: %w",
			transport.ErrNotLeader, to.ID, err)
	}
	return fmt.Errorf("%w: transferring leadership to node %s, which will remove this node: retry "+
		"the request",
		transport.ErrNotLeader, to.ID)
}
