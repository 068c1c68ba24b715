package testcluster

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/internal/memnet"
	"github.com/leased-io/leased/node"
)

const (
	// fromClient takes the place of a node's ID as the origin of a client's connection.
	fromClient = "client"
	// raftTimeout bounds a request on the in-memory Raft transport.
	raftTimeout = time.Second
	// connBuffer is the buffer size of an in-memory connection, in bytes.
	connBuffer = 1 << 16
)

// memoryNetwork carries the Raft, gossip and API traffic of an InMemory cluster.
type memoryNetwork struct {
	directory *node.Directory

	mu         sync.Mutex
	transports map[string]*raft.InmemTransport // of the running nodes, by ID
	listeners  map[string]*memnet.Listener     // likewise
	isolated   map[string]bool                 // IDs, and fromClient during an outage
	conns      map[*memoryConn]bool            // the open ones
}

// Isolate cuts an InMemory node off from all other nodes until Heal. Clients still reach it.
func (c *Cluster) Isolate(id string) {
	c.memory.directory.Cut(c.member(id).id)
	c.memory.change(func() { c.memory.isolated[id] = true })
}

// DisconnectClients cuts all clients off from an InMemory cluster until Heal. The nodes keep
// running, so cluster time advances.
func (c *Cluster) DisconnectClients() {
	c.memory.change(func() { c.memory.isolated[fromClient] = true })
}

// Heal undoes all calls of Isolate and DisconnectClients.
func (c *Cluster) Heal() {
	c.memory.change(func() { clear(c.memory.isolated) })
	for _, m := range c.members {
		c.memory.directory.Heal(m.id)
	}
}

func (c *Cluster) prepareMemory() {
	c.t.Helper()
	if c.cfg.TLS {
		c.t.Fatal("testcluster: InMemory does not support TLS")
	}
	c.memory = &memoryNetwork{
		directory: node.NewDirectory(), transports: map[string]*raft.InmemTransport{},
		listeners: map[string]*memnet.Listener{}, isolated: map[string]bool{},
		conns: map[*memoryConn]bool{},
	}
	for _, m := range c.members {
		m.stores = newStores()
		m.api, m.raft = m.id+":1", m.id // as in the data directories of test/compat/data
	}
}

// Wipe replaces the data of an InMemory node that is down with empty stores.
func (c *Cluster) Wipe(id string) { c.member(id).stores = newStores() }

func newStores() *node.Stores {
	logs := raft.NewInmemStore()
	return &node.Stores{Logs: logs, Stable: logs, Snapshots: raft.NewInmemSnapshotStore()}
}

// attach connects a node to the network, and returns its configuration.
func (n *memoryNetwork) attach(m *member) node.Config {
	_, transport := raft.NewInmemTransportWithTimeout(raft.ServerAddress(m.raft), raftTimeout)
	listener := memnet.Listen(connBuffer)
	n.change(func() { n.transports[m.id], n.listeners[m.id] = transport, listener })
	cfg := node.DefaultConfig()
	cfg.ID, cfg.BootstrapExpect, cfg.Logger = m.id, m.bootstrapExpect, slog.New(slog.DiscardHandler)
	cfg.Clock = func() time.Duration { return time.Since(m.booted) }
	cfg.ClockID = fmt.Sprint(m.id, " ", m.boots)
	cfg.Seams = node.Seams{
		Stores: m.stores, RaftTransport: transport, Directory: n.directory,
		APIListener: memoryListener{listener, m.api},
		DialAPI: func(ctx context.Context, endpoint string) (net.Conn, error) {
			return n.dial(ctx, m.id, endpoint)
		},
	}
	return cfg
}

// detach removes a node that has ended.
func (n *memoryNetwork) detach(m *member) {
	n.change(func() {
		delete(n.transports, m.id)
		delete(n.listeners, m.id)
		for _, other := range n.transports {
			other.Disconnect(raft.ServerAddress(m.raft))
		}
	})
}

// change applies a change of the topology to the Raft transports and the open connections.
func (n *memoryNetwork) change(apply func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	apply()
	for from, local := range n.transports {
		for to, remote := range n.transports {
			if n.reachableLocked(from, to) {
				local.Connect(remote.LocalAddr(), remote)
			} else {
				local.Disconnect(remote.LocalAddr())
			}
		}
	}
	for conn := range n.conns {
		if !n.reachableLocked(conn.from, conn.to) {
			_ = conn.Conn.Close() // never fails
		}
	}
}

func (n *memoryNetwork) reachableLocked(from, to string) bool {
	return n.listeners[to] != nil && !n.isolated[from] && (from == fromClient || !n.isolated[to])
}

func (n *memoryNetwork) isIsolated(id string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.isolated[id]
}

func (n *memoryNetwork) dial(ctx context.Context, from, endpoint string) (net.Conn, error) {
	to, _, _ := strings.Cut(endpoint, ":")
	refused := fmt.Errorf("dial %s: connection refused", endpoint)
	n.mu.Lock()
	listener, reachable := n.listeners[to], n.reachableLocked(from, to)
	n.mu.Unlock()
	if !reachable {
		return nil, refused
	}
	raw, err := listener.DialContext(ctx)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.reachableLocked(from, to) { // the topology changed during the dial
		_ = raw.Close() // never fails
		return nil, refused
	}
	conn := &memoryConn{raw, n, from, to}
	n.conns[conn] = true
	return conn, nil
}

// memoryConn is the dialing end of an API connection.
type memoryConn struct {
	net.Conn
	network  *memoryNetwork
	from, to string
}

func (c *memoryConn) Close() error {
	c.network.mu.Lock()
	delete(c.network.conns, c)
	c.network.mu.Unlock()
	return c.Conn.Close()
}

// memoryListener gives an in-memory listener the address that its node advertises.
type memoryListener struct {
	net.Listener
	address string
}

func (l memoryListener) Addr() net.Addr  { return l }
func (l memoryListener) Network() string { return "memory" }
func (l memoryListener) String() string  { return l.address }
