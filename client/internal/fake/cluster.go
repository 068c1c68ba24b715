// Package fake is an in-memory cluster with fault injection, for the client's own tests. The
// production state machine and gRPC server make every decision. Each node puts a proxy in front of
// its server, which records requests, simulates network faults, and runs the tests' interceptors.
//
// The nodes share one state machine. While there is a leader, every node decides requests, as if it
// had forwarded them.
package fake

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/machine"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
)

// Cluster is a fake cluster. Set its exported fields before the first request.
type Cluster struct {
	Born time.Time // when window 0 began
	// Grant chooses the size of grants from window limits, by rewriting each ask that can be met. If
	// it is nil, the state machine chooses, which caps a grant at half of the remaining credits.
	Grant func(need, left budget.Credits) budget.Credits
	// NoDeduplication gives each retry a new sequence number, so that it is charged again. This
	// violates R8.
	NoDeduplication bool

	t       testing.TB
	machine *machine.Machine
	nodes   map[string]*Node
	seq     atomic.Uint64 // the last sequence number that NoDeduplication assigned

	mu      sync.Mutex
	leader  string   // address; empty during an election
	watched []string // the budgets of the latest Watch; nil: Watch is disabled
	watches int      // the number of Watch streams opened
	calls   []Call
}

// Call is one request as a node received it.
type Call struct {
	Node    string
	Acquire *leasedv1.AcquireRequest // nil for other requests
	Return  *leasedv1.ReturnRequest  // nil for other requests
	Decide  *leasedv1.DecideRequest  // nil for other requests
}

// New starts n nodes with the addresses a:1, b:1, ..., of which the first is the leader. They stop
// when the test ends.
func New(t testing.TB, n int) *Cluster {
	t.Helper()
	return NewAtVersion(t, n, fsm.LatestVersion)
}

// NewAtVersion is New for a cluster version of at least 9.
func NewAtVersion(t testing.TB, n int, version fsm.Version) *Cluster {
	t.Helper()
	c := &Cluster{
		Born: time.Now(), t: t, machine: machine.NewAtVersion("a", "a:1", version),
		leader: "a:1", nodes: make(map[string]*Node),
	}
	for i := range n {
		addr := fmt.Sprintf("%c:1", 'a'+i)
		c.nodes[addr] = newNode(c, addr)
	}
	return c
}

// Node returns the node with an address.
func (c *Cluster) Node(addr string) *Node { return c.nodes[addr] }

// Addrs returns the addresses of all nodes, in order.
func (c *Cluster) Addrs() []string { return slices.Sorted(maps.Keys(c.nodes)) }

// Dial connects a client to a node by its address.
func (c *Cluster) Dial(ctx context.Context, addr string) (net.Conn, error) {
	n := c.nodes[addr]
	if n == nil {
		return nil, errors.New("no such host")
	}
	return n.dial(ctx)
}

// Intercept calls Node.Intercept on every node.
func (c *Cluster) Intercept(i Interceptor) {
	for _, n := range c.nodes {
		n.Intercept(i)
	}
}

// Blackhole calls Node.Blackhole on every node.
func (c *Cluster) Blackhole(on bool) {
	for _, n := range c.nodes {
		n.Blackhole(on)
	}
}

// Lead sets the leader's address. The empty address stands for an election.
func (c *Cluster) Lead(addr string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leader = addr
}

func (c *Cluster) currentLeader() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leader
}

// EnableWatch makes the nodes push budget changes. By default, Watch is unimplemented, so limiters
// learn of a change from their next response.
func (c *Cluster) EnableWatch() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.watched = []string{}
}

// Watched returns the budgets of the latest Watch stream, and the number of streams opened.
func (c *Cluster) Watched() (budgets []string, streams int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.watched, c.watches
}

// recordWatch records a Watch stream. It reports false if Watch is disabled.
func (c *Cluster) recordWatch(budgets []string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.watched == nil {
		return false
	}
	c.watched = budgets
	c.watches++
	return true
}

// Calls returns the requests received so far. Each request of a batch is listed separately.
func (c *Cluster) Calls() []Call {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.calls)
}

// Acquires returns the Acquire requests among Calls.
func (c *Cluster) Acquires() []Call {
	return slices.DeleteFunc(c.Calls(), func(call Call) bool { return call.Acquire == nil })
}

// Decides returns the batches of direct decisions among Calls.
func (c *Cluster) Decides() []Call {
	return slices.DeleteFunc(c.Calls(), func(call Call) bool { return call.Decide == nil })
}

func (c *Cluster) record(node string, req any) {
	call := Call{Node: node}
	call.Acquire, _ = req.(*leasedv1.AcquireRequest)
	call.Return, _ = req.(*leasedv1.ReturnRequest)
	call.Decide, _ = req.(*leasedv1.DecideRequest)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls = append(c.calls, call)
}
