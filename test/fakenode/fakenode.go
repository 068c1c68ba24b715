// Package fakenode serves the gRPC API of a given state machine in memory, without Raft. Unlike a
// real node, it never raises the cluster version, its cluster time does not advance, and it lets
// any client call any method.
package fakenode

import (
	"context"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/memnet"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport"
)

// Address is the endpoint to give to clients. It is a loopback address, so that they send tokens
// without TLS. No socket listens on it.
const Address = "127.0.0.1:7101"

// Serve serves state to the clients that have the dial option. The caller must not use state until
// it has called stop.
func Serve(state *fsm.State) (dial grpc.DialOption, stop func(), err error) {
	n := &node{state: state}
	server, err := transport.New(transport.Config{Coordinator: n, Cluster: n,
		DriftPPM: lease.DefaultMaxClockDriftPPM})
	if err != nil {
		return nil, nil, err
	}
	listener := memnet.Listen(1 << 14)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // it ends with Kill
	dial = grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		return listener.DialContext(ctx)
	})
	return dial, func() {
		server.Kill()
		serving.Wait()
	}, nil
}

// node is the leader of a one-node cluster. The methods of Cluster that it does not define panic.
type node struct {
	transport.Cluster

	mu    sync.Mutex
	state *fsm.State
}

func (n *node) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	return n.ProposeAll(ctx, []fsm.Command{c})[0].Result, nil
}

func (n *node) ProposeAll(_ context.Context, cmds []fsm.Command) (all []transport.Proposed) {
	n.View(func(s *fsm.State) {
		e := fsm.Entry{Epoch: s.Epoch(), Stamp: s.T(), Commands: cmds}
		for _, res := range s.Apply(s.Index()+1, s.Epoch(), e) {
			all = append(all, transport.Proposed{Result: res})
		}
	})
	return all
}

func (n *node) Read(_ context.Context, read func(*fsm.State, budget.Instant)) error {
	n.View(func(s *fsm.State) { read(s, s.T()) })
	return nil
}

func (n *node) View(read func(*fsm.State)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	read(n.state)
}

func (n *node) Status() (st transport.Status) {
	n.View(func(s *fsm.State) {
		st = transport.Status{Node: "n1", State: "leader", Leader: "n1", Rules: s.Version(),
			MaxRules: fsm.LatestVersion, DriftPPM: lease.DefaultMaxClockDriftPPM}
	})
	return st
}

func (*node) Leader() transport.Leader {
	return transport.Leader{ID: "n1", API: Address, Self: true}
}

func (*node) Rights() *access.Rights               { return nil }
func (*node) News() <-chan struct{}                { return nil }
func (*node) ClusterIDs() (cluster, before string) { return "", "" }
func (*node) Wall() time.Time                      { return time.Now() }
func (*node) Mono() time.Duration                  { return 1 }
