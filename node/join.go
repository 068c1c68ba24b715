package node

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/node/internal/raftio"
)

const (
	// steadyRounds is for how many rounds in a row a newcomer must keep up before it votes.
	steadyRounds = 3
	// slowRounds is after how many rounds it is logged that a newcomer does not keep up.
	slowRounds = 50
)

// newcomer is a server that has joined and does not vote yet. It becomes a voter when, for
// steadyRounds in a row, it answered and its log held all that the leader's log held one round
// before: see Ongaro's thesis, section 4.2.1. Until then no commit waits for it, so a newcomer
// that is slow or gone costs the cluster nothing.
type newcomer struct {
	goal   uint64    // the leader's last index when the round began
	ends   time.Time // of the round
	rounds int
	steady int // rounds in a row in which it kept up

	since  time.Time     // when its first round began
	awaits raft.ServerID // the voter for which it was last logged to wait: see promoteOrReplace
}

// round is how long a round lasts: an election timeout, as in the thesis. What a newcomer lacks
// when it becomes a voter takes it about as long to receive.
func (m *membership) round() time.Duration { return m.heartbeat }

// lead has a leader add the servers that are seen, as non-voters, promote those that have caught
// up, remove the voters that they replace, and correct the addresses of those that moved. A change
// that fails, or meets another one under way, is tried again at the next look.
func (m *membership) lead(ctx context.Context) {
	if m.leadership.current.Load() == nil {
		clear(m.newcomers)
		m.leftoverSince = time.Time{}
		return
	}
	select {
	case m.changing <- struct{}{}:
		m.record(ctx, clusterChange{}) // what an earlier leader may have left unrecorded
		m.removeLeftover(ctx)
		<-m.changing
	default:
	}
	seen := map[string]bool{}
	for _, a := range m.seen() {
		if ctx.Err() != nil {
			return
		}
		seen[a.id] = true
		m.consider(ctx, a)
	}
	for id := range m.newcomers {
		if !seen[id] {
			delete(m.newcomers, id)
		}
	}
}

// consider makes the change that the configuration needs for a server that is seen, if there is
// one.
func (m *membership) consider(ctx context.Context, a member) {
	select {
	case m.changing <- struct{}{}:
		defer func() { <-m.changing }()
	default:
		return
	}
	server, in := serverOf(m.configuration(), raft.ServerID(a.id))
	is, was := raftio.ParseAddress(a.Raft), raftio.ParseAddress(string(server.Address))
	switch {
	case !in && (a.HasState || a.Dismissed || m.wasRemoved(a)):
		m.refuse(a)
	case !in && max(1, a.Rules) < m.rules():
		m.refuseRelease(a)
	case !in || was != is:
		m.admit(ctx, a)
	case server.Suffrage == raft.Nonvoter && m.keptUp(a.id):
		m.promoteOrReplace(ctx, server)
	}
}

// admit adds a server as a non-voter, or corrects the address of one that is there, whether it
// votes or not.
func (m *membership) admit(ctx context.Context, a member) {
	before := m.configuration()
	id, address := raft.ServerID(a.id), raft.ServerAddress(a.Raft)
	if err := m.raft.AddNonvoter(id, address, 0, changeTimeout).Error(); err != nil {
		m.log.Warn("server not added", "server", a.id, "address", a.Raft, "error", err)
		return
	}
	m.log.Info("server added", "server", a.id, "address", a.Raft)
	m.record(ctx, clusterChange{servers: before})
}

// promote makes a non-voter a voter.
func (m *membership) promote(s raft.Server) {
	if err := m.raft.AddVoter(s.ID, s.Address, 0, changeTimeout).Error(); err != nil {
		m.log.Warn("failed to promote node to voter", "server", s.ID, "error", err)
		return
	}
	delete(m.newcomers, string(s.ID))
	m.log.Info("node caught up and was promoted to voter", "server", s.ID)
}

// keptUp ends a newcomer's round, if its time is over, and reports whether the newcomer may vote
// now.
func (m *membership) keptUp(id string) bool {
	n, now := m.newcomers[id], time.Now()
	switch {
	case n == nil:
		m.newcomers[id] = &newcomer{goal: m.raft.LastIndex(), ends: now.Add(m.round()), since: now}
		return false
	case now.Before(n.ends):
		return false
	}
	heard, ok := m.contacts.Within(raft.ServerID(id), m.round())
	kept := ok && heard.LastIndex >= n.goal
	if n.rounds++; n.rounds == slowRounds {
		m.log.Warn("node is not catching up: it joined, but remains a non-voter", "server", id,
			"reached", ok, "has_index", heard.LastIndex, "of", n.goal)
	}
	if n.steady++; !kept {
		n.steady = 0
	}
	n.goal, n.ends = m.raft.LastIndex(), now.Add(m.round())
	return n.steady >= steadyRounds
}

// wasRemoved reports whether this server removed a during a's present life.
func (m *membership) wasRemoved(a member) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	life, ok := m.removedLife[a.id]
	return ok && life == a.Life
}

// refuseRelease tells a server, each time, that its release is too old to read this cluster's log,
// and logs that once.
func (m *membership) refuseRelease(a member) {
	why := fmt.Sprintf("it supports cluster version %d, and the cluster has version %d: start it "+
		"with the release that the members run", max(1, a.Rules), m.rules())
	if err := m.finder.explain(a, why); err != nil {
		m.log.Debug("failed to tell a node why it was not added", "server", a.id, "error", err)
	}
	if !m.loggedRefused[a.id] {
		m.loggedRefused[a.id] = true
		m.log.Warn("server not added", "server", a.id, "reason", why)
	}
}

// refuse tells a server, each time, that it is no member, and logs the reason once. The server was
// removed, or its log is that of another cluster without an id: with a vote it could be elected and
// overwrite this log.
func (m *membership) refuse(a member) {
	if err := m.finder.dismiss(a); err != nil {
		m.log.Debug("failed to tell a node that it is not a member", "server", a.id, "error", err)
	}
	if !m.loggedRefused[a.id] {
		m.loggedRefused[a.id] = true
		m.log.Warn("server not added: it was removed, or has another cluster's state; to let it join, "+
			"stop it and empty its data directory", "server", a.id)
	}
}
