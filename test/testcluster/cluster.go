// Package testcluster starts clusters of real nodes for tests:
//
//	c := testcluster.New(t, testcluster.Config{Mode: testcluster.Loopback, Nodes: 3})
//	limiter, err := c.Client().Limiter(ctx, "api")
//	c.Kill(c.Leader())
//
// The nodes are named n1, n2 and so on. A node keeps its addresses and its data across restarts.
// Methods report errors with t.Fatal, so call them from the test's goroutine. The exceptions are
// Dial and the methods that return endpoints and options.
package testcluster

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/node"
)

// Mode selects how nodes run.
type Mode int

const (
	// InMemory uses no sockets and no files, so it works in a synctest bubble.
	InMemory Mode = iota
	// Loopback runs the nodes in this process, with loopback sockets and data directories.
	Loopback
	// Subprocess runs each node as a "leased serve" process.
	Subprocess
)

// Config describes a cluster. The zero Config is one node in memory.
type Config struct {
	Mode Mode
	// Nodes is the number of nodes that bootstrap the cluster; 0 means 1.
	Nodes int
	// Spares is the number of further nodes, which New does not start. They join after Start.
	Spares int
	// Failover gives Loopback nodes the production Raft timeouts, which the other modes always have.
	// By default the timeouts are long enough that a busy machine causes no election.
	Failover bool
	// TLS enables mutual TLS for nodes and clients. InMemory does not support it.
	TLS bool
	// Configure may change the configuration of an InMemory or Loopback node, before each start.
	Configure func(*node.Config)
	// Command returns the program and first arguments of a Subprocess node, before each start. The
	// default is {Binary(t), "serve"}.
	Command func(id string) []string
}

// Cluster is a set of nodes. It is closed when the test ends.
type Cluster struct {
	t       testing.TB
	cfg     Config
	members []*member
	memory  *memoryNetwork // nil unless InMemory
	dir     string         // of data, logs and certificates; empty if InMemory
	monitor *admin.Client  // queries Subprocess nodes
}

// member is what a node keeps across restarts.
type member struct {
	id                string
	bootstrapExpect   int // 0 for a spare
	api, raft, gossip string
	stores            *node.Stores // InMemory only
	boots             int          // InMemory only: how often its host has rebooted
	booted            time.Time    // InMemory only
	log               *os.File     // Loopback only, while the node runs
	running           instance     // nil while the node is down
}

// instance is a node from one start until it stops.
type instance interface {
	status() (status, error)
	Stop() error
	Kill()
}

// New starts a cluster. It returns when the cluster is ready (see WaitReady) and has the highest
// cluster version that all its nodes allow.
func New(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	cfg.Nodes = cmp.Or(cfg.Nodes, 1)
	c := &Cluster{t: t, cfg: cfg}
	for i := range cfg.Nodes + cfg.Spares {
		m := &member{id: fmt.Sprint("n", i+1), booted: time.Now()}
		if i < cfg.Nodes {
			m.bootstrapExpect = cfg.Nodes
		}
		c.members = append(c.members, m)
	}
	if cfg.Mode == InMemory {
		c.prepareMemory()
	} else {
		c.prepareSockets()
	}
	t.Cleanup(c.Close)
	for _, m := range c.members[:cfg.Nodes] {
		c.Start(m.id)
	}
	c.WaitReady()
	c.waitVersion()
	return c
}

// Start starts a node that is down. It does not wait for a leader.
func (c *Cluster) Start(id string) {
	c.t.Helper()
	m := c.member(id)
	if m.running != nil {
		c.t.Fatalf("testcluster: node %s is already running", id)
	}
	switch c.cfg.Mode {
	case InMemory:
		m.running = c.startInProcess(c.memory.attach(m))
	case Loopback:
		m.running = c.startInProcess(c.loopbackConfig(m))
	case Subprocess:
		m.running = c.startSubprocess(m)
	}
}

// Stop shuts a node down gracefully, unless it is down.
func (c *Cluster) Stop(id string) {
	c.t.Helper()
	if m := c.member(id); m.running != nil {
		err := m.running.Stop()
		c.stopped(m)
		c.check(err)
	}
}

// Kill ends a node as a crash would, unless it is down.
func (c *Cluster) Kill(id string) {
	c.t.Helper()
	if m := c.member(id); m.running != nil {
		m.running.Kill()
		c.stopped(m)
	}
}

// Restart is Stop, Start and WaitReady.
func (c *Cluster) Restart(id string) {
	c.t.Helper()
	c.Stop(id)
	c.Start(id)
	c.WaitReady()
}

// Reboot restarts the monotonic clock of an InMemory node that is down.
func (c *Cluster) Reboot(id string) {
	c.t.Helper()
	m := c.member(id)
	if m.running != nil || c.cfg.Mode != InMemory {
		c.t.Fatalf("testcluster: node %s must be in memory and down to reboot", id)
	}
	m.boots, m.booted = m.boots+1, time.Now()
}

// Close kills all nodes.
func (c *Cluster) Close() {
	for _, m := range c.members {
		c.Kill(m.id)
	}
}

// Running returns the IDs of the nodes that were started, and not stopped or killed since.
func (c *Cluster) Running() (ids []string) {
	for _, m := range c.members {
		if m.running != nil {
			ids = append(ids, m.id)
		}
	}
	return ids
}

func (c *Cluster) stopped(m *member) {
	m.running = nil
	if c.memory != nil {
		c.memory.detach(m)
	}
	if m.log != nil {
		_ = m.log.Close() // nothing is buffered
	}
}

func (c *Cluster) member(id string) *member {
	i := slices.IndexFunc(c.members, func(m *member) bool { return m.id == id })
	if i < 0 {
		panic(fmt.Sprintf("testcluster: no node has the ID %q", id))
	}
	return c.members[i]
}

func (c *Cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("testcluster: %v", err)
	}
}
