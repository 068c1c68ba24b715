package rpc

import (
	"context"
	"slices"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// A successor is a cluster that was restored or recovered from the client's. It may be a rehearsal,
// and a client cannot return once it has followed one: its sessions and revisions are the
// successor's then. So the client follows a successor only if its own cluster is gone.

const (
	// electionGrace is how long the members of the client's cluster may run without a leader before
	// the client follows a successor. An election takes much less.
	electionGrace = 10 * time.Second
	// probeInterval is the least time between two probes of the client's cluster.
	probeInterval = time.Second
)

// clusterState is what a probe has found of the client's cluster, from worst to best.
type clusterState int

const (
	unreachable clusterState = iota
	leaderless
	serving
)

// successorCheck has the results of the latest probes.
type successorCheck struct {
	// lock is held, by sending to it, during a probe. It guards the other fields.
	lock chan struct{}
	// probed is when the last probe ended. leaderlessSince is when the probes began to find members
	// but no leader; zero if the last one found a leader.
	probed, leaderlessSince time.Time
}

// probeKey marks the context of a call whose response does not change the client's cluster.
type probeKey struct{}

// successorOf returns the id of the client's cluster if header names a successor of it, or "".
func (i *identity) successorOf(header metadata.MD) string {
	named, before := header.Get(wire.ClusterHeader), header.Get(wire.ClusterBeforeHeader)
	i.mu.Lock()
	defer i.mu.Unlock()
	if len(named) == 0 || len(before) == 0 || named[0] == i.cluster || before[0] != i.cluster {
		return ""
	}
	return i.cluster
}

// followSuccessor moves the client to the cluster that header names, if that is a successor and the
// client's cluster is gone. If it is not gone, the error makes the call go to another endpoint.
func (c *Cluster) followSuccessor(endpoint string, header metadata.MD) error {
	if c.identity.successorOf(header) == "" {
		return nil
	}
	c.successor.lock <- struct{}{}
	defer func() { <-c.successor.lock }()
	own := c.identity.successorOf(header)
	if own == "" { // another call has followed it
		return nil
	}
	if c.isGone(own) {
		c.identity.mu.Lock()
		defer c.identity.mu.Unlock()
		c.identity.cluster, c.identity.before = header.Get(wire.ClusterHeader)[0], own
		c.identity.by = endpoint
		return nil
	}
	refusal := status.Newf(codes.FailedPrecondition, "this node belongs to a cluster that was "+
		"restored or recovered from cluster %s, which is still running", own)
	info := &errdetails.ErrorInfo{Reason: wire.ReasonOtherCluster, Domain: wire.ErrorDomain}
	if detailed, err := refusal.WithDetails(info); err == nil {
		refusal = detailed
	}
	return refusal.Err()
}

// isGone reports whether no endpoint responds for a cluster, or none has had a leader for
// electionGrace. The caller holds c.successor.lock.
func (c *Cluster) isGone(cluster string) bool {
	s := &c.successor
	if time.Since(s.probed) < probeInterval {
		return false
	}
	state := c.probeCluster(cluster)
	// A probe from long ago says nothing about the time since. An endpoint is avoided for avoidMax.
	if state != leaderless || time.Since(s.probed) > 2*avoidMax {
		s.leaderlessSince = time.Time{}
	}
	s.probed = time.Now()
	if state == leaderless && s.leaderlessSince.IsZero() {
		s.leaderlessSince = s.probed
	}
	if state == serving || state == leaderless && time.Since(s.leaderlessSince) < electionGrace {
		return false
	}
	s.probed, s.leaderlessSince = time.Time{}, time.Time{}
	return true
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
			return serving // a closed client follows nobody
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
	resp, _ := leasedv1.NewClusterClient(cc).Status(
		ctx, &leasedv1.StatusRequest{}, grpc.Header(&header))
	switch {
	case !slices.Contains(header.Get(wire.ClusterHeader), cluster):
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
