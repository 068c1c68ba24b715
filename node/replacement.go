package node

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/node/internal/raftio"
)

// replaceAfter is how long a voter must be unreachable while a newcomer at another address waits,
// before the newcomer replaces it. A restarted process is back sooner, and the other newcomers of a
// scale-up have joined by then.
const replaceAfter = 15 * time.Second

// roster is the leader's view of the members, from which it decides replacements. The decisions
// depend on nothing else, so the next leader completes a replacement that was interrupted.
type roster struct {
	servers []raft.Server
	// silent has the servers that do not respond, and for how long each has not.
	silent map[raft.ServerID]time.Duration
	// expected is the largest BootstrapExpect of the running servers, or 0.
	expected int
}

// roster returns the leader's current view.
func (m *membership) roster() roster {
	r := roster{servers: m.configuration(), silent: map[raft.ServerID]time.Duration{}}
	for _, s := range r.servers {
		if !m.answers(s.ID) {
			last, _ := m.contacts.Within(s.ID, 0)
			r.silent[s.ID] = time.Since(last.At) // the maximum if it has never responded
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for id := range m.alive {
		if isIn(r.servers, raft.ServerID(id)) {
			r.expected = max(r.expected, m.known[id].Expect)
		}
	}
	return r
}

// filter returns the servers of one suffrage that respond, or those that do not.
func (r roster) filter(suffrage raft.ServerSuffrage, responding bool) []raft.Server {
	return slices.DeleteFunc(slices.Clone(r.servers), func(s raft.Server) bool {
		_, silent := r.silent[s.ID]
		return s.Suffrage != suffrage || silent == responding
	})
}

func (r roster) voters() int {
	return len(r.filter(raft.Voter, true)) + len(r.filter(raft.Voter, false))
}

// sameEndpoint returns a predicate for the servers at the host and port of s.
func sameEndpoint(s raft.Server) func(raft.Server) bool {
	endpoint := raftio.ParseAddress(string(s.Address)).HostPort
	return func(other raft.Server) bool {
		return raftio.ParseAddress(string(other.Address)).HostPort == endpoint
	}
}

// predecessor returns the unreachable voter that a newcomer would replace, or false if the newcomer
// enlarges the cluster. If it has the voter's address, the voter has lost its data directory.
// Otherwise the voter may still return.
func (r roster) predecessor(newcomer raft.Server) (raft.Server, bool) {
	down, waiting := r.filter(raft.Voter, false), r.filter(raft.Nonvoter, true)
	if i := slices.IndexFunc(down, sameEndpoint(newcomer)); i >= 0 {
		return down[i], true
	}
	without := func(servers, others []raft.Server) []raft.Server {
		return slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool {
			return slices.ContainsFunc(others, sameEndpoint(s))
		})
	}
	down, waiting = without(down, waiting), without(waiting, down) // these pairs are matched above
	switch voters := r.voters(); {
	case len(down) == 0, len(waiting) > len(down), voters < r.expected:
		return raft.Server{}, false
	case voters%2 == 0 && voters != r.expected: // a scale-up is half done
		return raft.Server{}, false
	}
	longest := down[0]
	for _, s := range down {
		if r.silent[s.ID] > r.silent[longest.ID] {
			longest = s
		}
	}
	return longest, true
}

// leftover returns an unreachable voter whose address another voter has taken. Leaders of earlier
// releases leave such voters behind. But a restart may also reassign the addresses of intact
// voters. So the number of voters that would remain must be the expected one, or a larger odd one.
func (r roster) leftover() (dead, successor raft.Server, ok bool) {
	up := r.filter(raft.Voter, true)
	displaced := slices.DeleteFunc(r.filter(raft.Voter, false), func(s raft.Server) bool {
		return !slices.ContainsFunc(up, sameEndpoint(s))
	})
	left := r.voters() - len(displaced)
	if len(displaced) == 0 || left < r.expected || left > r.expected && left%2 == 0 {
		return raft.Server{}, raft.Server{}, false
	}
	return displaced[0], up[slices.IndexFunc(up, sameEndpoint(displaced[0]))], true
}

// promoteOrReplace gives a newcomer that has caught up its vote. A predecessor is removed first: an
// additional voter would raise the quorum, which the dead one cannot help to reach. For the same
// reason the newcomer remains a non-voter while its predecessor may return.
func (m *membership) promoteOrReplace(ctx context.Context, s raft.Server) {
	r := m.roster()
	if dead, ok := r.predecessor(s); ok {
		n, grace := m.newcomers[string(s.ID)], replaceAfter
		if sameEndpoint(s)(dead) {
			grace = steadyRounds * m.round()
		}
		if min(r.silent[dead.ID], time.Since(n.since)) < grace {
			if n.awaits != dead.ID {
				n.awaits = dead.ID
				m.log.Info("node caught up, and will replace an unreachable voter unless that returns",
					"server", s.ID, "unreachable", dead.ID, "grace_period", grace)
			}
			return
		}
		if !m.removeReplaced(r.servers, dead, s) {
			return
		}
	}
	m.promote(s)
	m.record(ctx, clusterChange{servers: r.servers})
}

// removeLeftover removes the voter that roster.leftover returns. The caller holds m.changing.
func (m *membership) removeLeftover(ctx context.Context) {
	r := m.roster()
	dead, successor, ok := r.leftover()
	if !ok {
		m.leftoverSince = time.Time{}
		return
	}
	if m.leftoverSince.IsZero() { // a new leader has not heard from anyone yet
		m.leftoverSince = time.Now()
	}
	if time.Since(m.leftoverSince) >= replaceAfter && m.removeReplaced(r.servers, dead, successor) {
		m.leftoverSince = time.Time{}
		m.record(ctx, clusterChange{servers: r.servers})
	}
}

// removeReplaced removes a voter that has a successor, and reports whether it did.
func (m *membership) removeReplaced(servers []raft.Server, dead, successor raft.Server) bool {
	err := checkRemoval(servers, dead.ID, m.answers)
	if err == nil {
		err = m.raft.RemoveServer(dead.ID, 0, changeTimeout).Error()
	}
	if err != nil {
		m.log.Warn("failed to remove a replaced voter", "server", dead.ID, "error", err)
		return false
	}
	m.log.Info("removed a replaced voter", "server", dead.ID, "successor", successor.ID)
	return true
}
