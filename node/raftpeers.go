package node

import (
	"maps"

	"github.com/leased-io/leased/node/internal/raftio"
)

// Raft's configuration holds only Raft addresses, and gossip normally supplies the others. A node
// that reaches no member by gossip learns them from the greetings of the Raft connections that it
// accepts. It can then forward requests to the leader, and rejoin gossip.

// setGossipAddress sets the gossip address that this node's greetings carry.
func (i *identity) setGossipAddress(address string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.gossip = address
}

// recordPeer remembers the addresses in an accepted greeting, for at most maxKnown servers. The
// sender may be a new leader that this node's configuration does not list yet.
func (i *identity) recordPeer(c raftio.Caller) {
	if c.API == "" {
		return
	}
	peer := member{id: c.ID, gossip: c.Gossip, meta: meta{
		Raft: raftio.Address{Disk: c.Disk, HostPort: c.At}.String(), API: c.API,
		Starts: c.Starts, Life: c.Life, HasState: true,
	}}
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.peers[c.ID] == peer {
		return
	}
	if len(i.peers) >= maxKnown {
		maps.DeleteFunc(i.peers, func(_ string, p member) bool { return !i.isMemberLocked(p) })
	}
	i.peers[c.ID] = peer
	select {
	case i.peersChanged <- struct{}{}:
	default:
	}
}

// memberPeers returns the recorded peers that are in Raft's configuration, in any order.
func (i *identity) memberPeers() []member {
	i.mu.Lock()
	defer i.mu.Unlock()
	var out []member
	for _, p := range i.peers {
		if i.isMemberLocked(p) {
			out = append(out, p)
		}
	}
	return out
}

func (i *identity) isMemberLocked(p member) bool {
	disk, in := i.members[p.id]
	return in && (disk == "" || disk == raftio.ParseAddress(p.Raft).Disk)
}

// supersedes reports whether a member's greeting says more than what is known of that member: it is
// from another disk or a later start, or it adds the gossip address.
func supersedes(greeting, known member) bool {
	return raftio.ParseAddress(greeting.Raft).Disk != raftio.ParseAddress(known.Raft).Disk ||
		greeting.Starts > known.Starts || greeting.Starts == known.Starts && known.gossip == ""
}
