package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

const (
	// maxPeers bounds the connections to other nodes. There are more addresses than members only
	// after some have changed, and then the old connections are of no use.
	maxPeers = 8
	// maxReconnect bounds the pause between two attempts to connect to a node.
	maxReconnect = time.Second
)

// peers keeps a connection to each node that requests were forwarded to, or that was asked
// something.
type peers struct {
	dial func(context.Context, string) (net.Conn, error) // nil: TCP
	name credentials.PerRPCCredentials
	opts []grpc.DialOption // further ones

	mu     sync.Mutex
	closed bool
	conns  map[string]*grpc.ClientConn // at most maxPeers
}

func newPeers(
	dial func(context.Context, string) (net.Conn, error), name credentials.PerRPCCredentials,
	opts ...grpc.DialOption,
) *peers {
	return &peers{dial: dial, name: name, opts: opts, conns: map[string]*grpc.ClientConn{}}
}

// conn returns a connection to address, which connects when it is first used.
func (p *peers) conn(address string) (*grpc.ClientConn, error) {
	var evicted map[string]*grpc.ClientConn
	defer func() { closeConns(evicted) }() // after the unlock
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, errors.New("transport: server is stopped")
	}
	if c, ok := p.conns[address]; ok {
		return c, nil
	}
	if len(p.conns) >= maxPeers {
		evicted, p.conns = p.conns, map[string]*grpc.ClientConn{}
	}
	pace := grpc.ConnectParams{
		Backoff: backoff.Config{
			BaseDelay: 100 * time.Millisecond, Multiplier: 2, Jitter: 0.2, MaxDelay: maxReconnect,
		},
		MinConnectTimeout: maxReconnect,
	}
	opts := append(wire.DialOptions(),
		grpc.WithPerRPCCredentials(p.name), grpc.WithConnectParams(pace))
	opts = append(opts, p.opts...)
	if p.dial != nil {
		opts = append(opts, grpc.WithContextDialer(p.dial))
	}
	c, err := grpc.NewClient("passthrough:///"+address, opts...)
	if err != nil {
		return nil, fmt.Errorf("transport: leader's API address %q: %w", address, err)
	}
	p.conns[address] = c
	return c, nil
}

// close closes every connection; calls in progress on them fail.
func (p *peers) close() {
	p.mu.Lock()
	conns := p.conns
	p.closed, p.conns = true, nil
	p.mu.Unlock()
	closeConns(conns)
}

// closeConns must not be called under the lock: it waits for seconds if a peer has stalled.
func closeConns(conns map[string]*grpc.ClientConn) {
	for _, c := range conns {
		_ = c.Close() // it fails only if the connection was closed before
	}
}

// The leader asks the other servers of the cluster a few questions over their API.

// LogAge is what a node's monotonic clock proves about the time since the last entry was stamped.
type LogAge struct {
	Age time.Duration // a lower bound; 0 if the node lacks the entry
	// Partial is set if Age is only the time since the node started, as after a reboot.
	Partial bool
}

// ReadClock tells this node's clocks. Only the leader asks: the wall clock for calendar time, and
// the other one for its rate.
func (s *clusterServer) ReadClock(
	_ context.Context, req *leasedv1.ReadClockRequest,
) (*leasedv1.ReadClockResponse, error) {
	clocks := &leasedv1.ReadClockResponse{MonoNanos: int64(s.cluster.Mono())}
	if !req.GetOnlyMono() {
		clocks.WallNanos = s.cluster.Wall().UnixNano()
	}
	if cluster, _ := s.cluster.ClusterIDs(); req.GetEpoch() != 0 && req.GetCluster() == cluster &&
		s.logAge != nil {
		log := s.logAge(req.GetEpoch())
		clocks.LogAgeNanos, clocks.LogAgePartial = int64(log.Age), log.Partial
	}
	return clocks, nil
}

// ReadClock asks the server at an API address for its wall clock.
func (s *Server) ReadClock(ctx context.Context, address string) (time.Time, error) {
	wall, _, err := s.ReadClockAndLogAge(ctx, address, 0)
	return wall, err
}

// ReadClockAndLogAge is ReadClock, and also asks for Config.LogAge of an epoch. The age is 0 if the
// server's release does not tell.
func (s *Server) ReadClockAndLogAge(
	ctx context.Context, address string, epoch uint64,
) (wall time.Time, log LogAge, err error) {
	cluster, _ := s.cluster.ClusterIDs()
	resp, err := s.readClocks(ctx, address, &leasedv1.ReadClockRequest{Epoch: epoch, Cluster: cluster})
	log = LogAge{Age: time.Duration(resp.GetLogAgeNanos()), Partial: resp.GetLogAgePartial()}
	return time.Unix(0, resp.GetWallNanos()), log, err
}

// ReadMono asks the server at an API address for the clock that it measures elapsed time with. It
// fails if the server's release does not tell.
func (s *Server) ReadMono(ctx context.Context, address string) (time.Duration, error) {
	resp, err := s.readClocks(ctx, address, &leasedv1.ReadClockRequest{OnlyMono: true})
	if err == nil && resp.GetMonoNanos() == 0 {
		err = errors.New("transport: the node does not report its clock")
	}
	return time.Duration(resp.GetMonoNanos()), err
}

func (s *Server) readClocks(
	ctx context.Context, address string, req *leasedv1.ReadClockRequest,
) (*leasedv1.ReadClockResponse, error) {
	conn, err := s.peers.conn(address)
	if err != nil {
		return nil, err
	}
	return leasedv1.NewClusterClient(conn).ReadClock(ctx, req)
}

// ReadMaxRules asks server id, at an API address, for the latest version of the state machine's
// rules that it lets the cluster have. It fails if another server answers there.
func (s *Server) ReadMaxRules(ctx context.Context, id, address string) (fsm.Version, error) {
	conn, err := s.peers.conn(address)
	if err != nil {
		return 0, err
	}
	resp, err := leasedv1.NewClusterClient(conn).Status(ctx, &leasedv1.StatusRequest{})
	if err != nil {
		return 0, err
	}
	if resp.GetNode() != id {
		return 0, fmt.Errorf("node %q responds at %s", resp.GetNode(), address)
	}
	return max(1, fsm.Version(resp.GetMaxRulesVersion())), nil // the first release does not tell
}
