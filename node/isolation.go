package node

import (
	"context"

	"github.com/hashicorp/raft"
)

// Isolation configures a single-node cluster that no other node can join. The node has no Raft
// listener, and elects itself without waiting for a heartbeat timeout.
type Isolation struct{}

func (c Config) validateIsolation() []error {
	if c.AdminToken != nil && c.Isolation == nil {
		return []error{bad("AdminToken", "set", "needs Isolation")}
	}
	if c.Isolation == nil || c.BootstrapExpect == 1 && c.ListenGossip == "" && len(c.Peers) == 0 &&
		c.Directory == nil && c.RaftTransport == nil {
		return nil
	}
	return []error{bad("Isolation", "set",
		"needs BootstrapExpect 1, and no ListenGossip, Peers, Directory or RaftTransport")}
}

// isolate gives an isolated node a Raft transport without peers.
func (n *Node) isolate(context.Context) error {
	if n.cfg.Isolation != nil {
		_, n.cfg.RaftTransport = raft.NewInmemTransport("isolated")
	}
	return nil
}

// electIsolated starts an isolated node's election. Raft has no call for that, but a follower
// checks for a leader at once when its heartbeat timeout is shortened.
func (n *Node) electIsolated(context.Context) error {
	if n.cfg.Isolation == nil {
		return nil
	}
	normal := n.raft.ReloadableConfig()
	longer := normal
	longer.HeartbeatTimeout *= 2
	longer.ElectionTimeout *= 2
	if err := n.raft.ReloadConfig(longer); err != nil {
		return err
	}
	return n.raft.ReloadConfig(normal)
}
