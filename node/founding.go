package node

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
)

const (
	// pledgeBytes is how much of the hash is told: enough that no two sets of founders share one.
	pledgeBytes = 16
	// maxFounders bounds the servers among which founders are chosen, if more run than are expected.
	maxFounders = 12
)

// pledge is a hash of the ids and raft addresses of the servers that a node agrees to found a
// cluster with. Empty: it has not agreed yet.
//
// A node pledges itself at most once in its process's life, and founds a cluster only when every
// founder has pledged the same set. So two different sets can never both found one, even if gossip
// shows different servers to different nodes: a server in both sets would have pledged both.
type pledge string

// founding is the next step of a node without state.
type founding struct {
	pledge  pledge             // to tell the others; empty while there is nothing to tell
	found   bool               // bootstrap now, with servers
	servers raft.Configuration // the same, in the same order, at every founder
	// waits says why the cluster is not founded yet, for the operator.
	waits string
}

// decideFounding decides what node id does that has no state, expects expect >= 1 founders, and has
// pledged mine so far. alive are the servers that are seen, this one among them.
func decideFounding(id string, expect int, mine pledge, alive []member) founding {
	wait := func(format string, args ...any) founding {
		return founding{pledge: mine, waits: fmt.Sprintf(format, args...)}
	}
	var founders []member
	for _, m := range alive {
		switch {
		case m.HasState:
			return wait("node %s already belongs to a cluster: waiting to be added to it", m.id)
		case m.Expect == 0: // it joins, and waits to be added
		case m.Expect != expect:
			return wait("node %s expects %d bootstrap nodes, this one %d: restart one of them with the "+
				"other's value",
				m.id, m.Expect, expect)
		default:
			founders = append(founders, m)
		}
	}
	if len(founders) < expect {
		return wait("%d of %d bootstrap nodes discovered", len(founders), expect)
	}
	slices.SortFunc(founders, func(a, b member) int { return strings.Compare(a.id, b.id) })
	set := chooseFounders(expect, founders[:min(len(founders), maxFounders)])
	hash := pledgeOf(set)
	switch {
	case set == nil:
		return wait("nodes %s have agreed on bootstrap nodes that are not all present: start the "+
			"missing ones, or restart them all", namesOf(founders))
	case !slices.ContainsFunc(set, func(m member) bool { return m.id == id }):
		return wait("nodes %s are bootstrapping the cluster: waiting to be added to it", namesOf(set))
	}
	f := founding{pledge: hash}
	for _, m := range set {
		if m.Pledge != hash {
			f.waits = fmt.Sprintf("node %s has not agreed on the bootstrap nodes yet", m.id)
		}
		f.servers.Servers = append(f.servers.Servers, raft.Server{
			ID: raft.ServerID(m.id), Address: raft.ServerAddress(m.Raft),
		})
	}
	f.found = f.waits == ""
	return f
}

// chooseFounders returns those n servers of founders, which are sorted by id, that found the
// cluster. If there are more than n, it is the set that most have pledged, and among equals the
// first. It returns nil if every set has a server that has pledged another one.
func chooseFounders(n int, founders []member) (best []member) {
	most := -1
	set := make([]member, 0, n)
	var choose func(rest []member)
	choose = func(rest []member) {
		if len(set) == n {
			if pledged := pledgedTo(set); pledged > most {
				best, most = slices.Clone(set), pledged
			}
			return
		}
		for i := range rest {
			set = append(set, rest[i])
			choose(rest[i+1:])
			set = set[:len(set)-1]
		}
	}
	choose(founders)
	return best
}

// pledgedTo returns how many servers of a set have pledged it; -1 if one has pledged another.
func pledgedTo(set []member) int {
	hash, count := pledgeOf(set), 0
	for _, m := range set {
		switch m.Pledge {
		case "":
		case hash:
			count++
		default:
			return -1
		}
	}
	return count
}

func pledgeOf(sorted []member) pledge {
	h := sha256.New()
	for _, m := range sorted {
		fmt.Fprintf(h, "%s %s\n", m.id, m.Raft) // neither can contain either separator
	}
	return pledge(hex.EncodeToString(h.Sum(nil)[:pledgeBytes]))
}

func namesOf(members []member) string {
	var ids []string
	for _, m := range members {
		ids = append(ids, m.id)
	}
	return strings.Join(ids, ", ")
}

// found tells the others whether this node has state and what it has pledged, and founds the
// cluster once all founders agree.
func (m *membership) found() {
	if m.raft.LastIndex() > 0 {
		m.tell(func(own *meta) { own.HasState = true })
		return
	}
	if m.expect == 0 {
		if len(m.join) == 0 {
			m.logWait("this node has no data, and waits for a cluster to add it: restart it with " +
				"--bootstrap-expect 1 to create a cluster, or with --join to join one")
		}
		return
	}
	alive := m.seen()
	f := decideFounding(m.id, m.expect, m.finder.self().Pledge, alive)
	m.tell(func(own *meta) { own.Pledge = f.pledge })
	if !f.found {
		m.logWait(f.waits)
		return
	}
	m.founders.Store(&alive)
	if err := m.bootstrap(f.servers.Servers); err != nil {
		m.log.Error("failed to bootstrap the cluster", "error", err)
		return
	}
	if m.raft.LastIndex() == 0 { // Raft does not bootstrap a node that has a term
		m.logWait("this node has a term but no log, and waits for a leader to send it one: if no " +
			"other node has the log, move the data directory aside and start the node again")
		return
	}
	m.log.Info("bootstrapped the cluster", "servers", f.servers.Servers)
}

// announcedVersion returns the latest version that a server has announced it allows a new cluster,
// or 0 if that is unknown. A founder's announcement at the bootstrap is used while gossip does not
// list that founder.
func (m *membership) announcedVersion(s raft.Server) fsm.Version {
	known := m.finder.members()
	if founders := m.founders.Load(); founders != nil {
		known = slices.Concat(known, *founders)
	}
	for _, a := range known {
		if a.id == string(s.ID) && a.Raft == string(s.Address) {
			return a.Allows
		}
	}
	return 0
}

// logWait logs why the cluster is not bootstrapped yet, unless that reason was logged last.
func (m *membership) logWait(reason string) {
	if reason != m.loggedWait {
		m.loggedWait = reason
		m.log.Info("waiting to bootstrap the cluster", "reason", reason)
	}
}

// bootstrap founds a cluster of servers. It has no effect on a node that has state.
func (m *membership) bootstrap(servers []raft.Server) error {
	err := m.raft.BootstrapCluster(raft.Configuration{Servers: servers}).Error()
	if errors.Is(err, raft.ErrCantBootstrap) { // the node has state
		return nil
	}
	return err
}
