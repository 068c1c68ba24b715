package rpc

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// A successor is a later restore or recovery in the client's lineage. It may be a rehearsal,
// and a client cannot return once it has followed one: its sessions and revisions are the
// successor's then. So the client follows a successor only if its own cluster is gone.

const (
	// electionGrace is how long the members of the client's cluster may run without a leader before
	// the client follows a successor. An election takes much less.
	electionGrace = 10 * time.Second
	// unreachableGrace is the same for a cluster of which no member responds. It outlasts a brief
	// network fault.
	unreachableGrace = 5 * time.Second
	// probeInterval is the least time between two probes of the client's cluster.
	probeInterval = time.Second
)

// clusterState is what a probe has found of the client's cluster, from worst to best.
type clusterState int

const (
	replaced clusterState = iota // the endpoints respond, but not for the cluster
	unreachable
	leaderless
	serving
)

// successorCheck has the results of the latest probes.
type successorCheck struct {
	// lock is held, by sending to it, during a probe. It guards probed.
	lock   chan struct{}
	probed time.Time // when the last probe ended
	// downSince is when the first probe failed since the cluster last served; nil if none has.
	downSince atomic.Pointer[time.Time]
}

// probeKey marks the context of a call whose response does not change the client's cluster.
type probeKey struct{}

// successorOf returns the id of the client's cluster if named is a successor of it, or "".
func (i *identity) successorOf(named lineage) string {
	i.mu.Lock()
	defer i.mu.Unlock()
	if !named.succeeds(i.lineage) {
		return ""
	}
	return i.cluster
}

// isOwn reports whether header names the client's cluster.
func (i *identity) isOwn(header metadata.MD) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return slices.Contains(header.Get(wire.ClusterHeader), i.cluster)
}

// followSuccessor moves the client to the named cluster, if that is a successor and the
// client's cluster is gone. It reports false for a successor that the client does not follow.
func (c *Cluster) followSuccessor(endpoint string, named lineage) bool {
	if c.identity.successorOf(named) == "" {
		return true
	}
	c.successor.lock <- struct{}{}
	defer func() { <-c.successor.lock }()
	own := c.identity.successorOf(named)
	if own == "" { // another call has followed it
		return true
	}
	if !c.isGone(own) {
		return false
	}
	c.successor.probed = time.Time{}
	c.successor.downSince.Store(nil)
	c.identity.mu.Lock()
	defer c.identity.mu.Unlock()
	c.identity.lineage, c.identity.by = named, endpoint
	return true
}

func isOtherCluster(err error) bool {
	return err != nil && wire.InfoOf(err).GetReason() == wire.ReasonOtherCluster
}

// discardResponse returns the error for a call to a successor that the client does not follow.
// The outcome is unknown unless the node has rejected the call.
func discardResponse(err error) error {
	if isOtherCluster(err) {
		return err
	}
	return errSuccessor
}

// errSuccessor replaces a response from a successor that the client does not follow.
var errSuccessor = status.Error(codes.Unavailable, "the node belongs to a cluster that was "+
	"restored or recovered from the client's, which may still be running")

// OtherCluster reports whether the endpoint responded, but belongs to another cluster than the
// client. The commands status and doctor find this method with errors.As.
func (u *Undecided) OtherCluster() bool {
	return isOtherCluster(u.Cause) || errors.Is(u.Cause, errSuccessor)
}

// isGone reports whether a cluster was replaced at all endpoints, or has been down for its grace
// period. The caller holds c.successor.lock.
func (c *Cluster) isGone(cluster string) bool {
	s := &c.successor
	if time.Since(s.probed) < probeInterval {
		return false
	}
	state := c.probeCluster(cluster)
	s.probed = time.Now()
	if state == serving {
		s.downSince.Store(nil)
		return false
	}
	since := s.downSince.Load()
	if since == nil {
		since = new(s.probed)
		s.downSince.Store(since)
	}
	down := s.probed.Sub(*since)
	return state == replaced || state == unreachable && down >= unreachableGrace ||
		down >= electionGrace
}

// probeCluster asks all endpoints and the last leader for their status, on new connections.
func (c *Cluster) probeCluster(cluster string) (best clusterState) {
	c.mu.Lock()
	addrs := slices.Clone(c.endpoints.configured)
	if c.learned != "" {
		addrs = append(addrs, c.learned)
	}
	c.mu.Unlock()
	ctx, cancel := c.probeContext(c.callTimeout / 2)
	defer cancel()
	results := make(chan clusterState, len(addrs)) // no probe waits for the receiver
	for _, addr := range addrs {
		if !c.goUntilClosed(func() { results <- c.probeEndpoint(ctx, addr, cluster) }) {
			return serving // a closed client does not switch clusters
		}
	}
	for i := 0; i < len(addrs) && best != serving; i++ {
		best = max(best, <-results)
	}
	return best
}

func (c *Cluster) probeEndpoint(ctx context.Context, addr, cluster string) clusterState {
	cc, err := c.dial(addr)
	if err != nil {
		return unreachable
	}
	defer c.hangUp(cc)
	var header metadata.MD
	// After an error, the header still shows a member.
	resp, err := leasedv1.NewClusterClient(cc).Status(
		ctx, &leasedv1.StatusRequest{}, grpc.Header(&header))
	member := slices.Contains(header.Get(wire.ClusterHeader), cluster)
	switch {
	case !member && (err == nil || isOtherCluster(err)):
		return replaced
	case !member:
		return unreachable
	case resp.GetLeader() == "":
		return leaderless
	}
	return serving
}

// probeContext returns a context with probeKey that ends after a timeout, or with the client.
func (c *Cluster) probeContext(timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(context.WithValue(context.Background(), probeKey{}, 1), timeout)
	go func() { // it ends with ctx
		select {
		case <-c.closed:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}
