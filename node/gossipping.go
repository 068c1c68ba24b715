package node

import (
	"time"

	"github.com/hashicorp/memberlist"
)

// memberlist keeps a member alive while any process with its name acknowledges pings at its
// address. That process may be one that the cluster refuses, such as a voter that restarted on an
// empty disk. Each acknowledgement therefore carries the life of the process that sends it.

var _ memberlist.PingDelegate = (*gossip)(nil)

// AckPayload returns this process's life.
func (g *gossip) AckPayload() []byte { return []byte(g.identity.life) }

// NotifyPingComplete records whether the process that acknowledged a ping is the one that the
// member's metadata describes.
func (g *gossip) NotifyPingComplete(n *memberlist.Node, _ time.Duration, life []byte) {
	g.mu.Lock()
	m, listed := g.alive[n.Name]
	replaced := string(life) != m.Life
	changed := listed && g.replaced[m.id] != replaced
	if changed {
		g.replaced[m.id] = replaced
	}
	g.mu.Unlock()
	if changed {
		g.wake()
	}
}
