package transport

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func acquireOne(ctx context.Context, c api, opts ...grpc.CallOption) error {
	req := &leasedv1.AcquireRequest{Session: 1, Seq: 1}
	_, err := c.leases.Acquire(ctx, req, opts...)
	return err
}

// TestCallIsBounded: a coordinator that never answers makes an unknown outcome, in time.
func TestCallIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newFakeNode()
		node.hang = true
		c, _ := serve(t, Config{Coordinator: node, Cluster: node, CallTimeout: 20 * time.Millisecond})
		for name, call := range map[string]func() error{
			"acquire": func() error { return acquireOne(t.Context(), c) },
			"list": func() error {
				_, err := c.budgets.ListBudgets(t.Context(), &leasedv1.ListBudgetsRequest{})
				return err
			},
		} {
			err := call()
			if status.Code(err) != codes.Unavailable || reasonOf(err) != wire.ReasonOutcomeUnknown {
				t.Errorf("%s: got %v, want OUTCOME_UNKNOWN", name, err)
			}
		}
	})
}

func TestErrorsOfTheCoordinator(t *testing.T) {
	node, c := serveFake(t)
	for _, tc := range []struct {
		err    error
		code   codes.Code
		reason string
	}{
		{ErrNotLeader, codes.Unavailable, wire.ReasonNotLeader},
		{ErrOverloaded, codes.Unavailable, wire.ReasonOverloaded},
		{ErrOutcomeUnknown, codes.Unavailable, wire.ReasonOutcomeUnknown},
		{errors.New("bug"), codes.Internal, wire.ReasonInternal},
	} {
		node.err = tc.err
		err := acquireOne(t.Context(), c)
		if status.Code(err) != tc.code || reasonOf(err) != tc.reason {
			t.Errorf("%v: got %v, want %s, %s", tc.err, err, tc.code, tc.reason)
		}
	}
}

// TestFollowerForwardsOnce: a follower's answer is the leader's; a request that was passed on
// is not passed on again; the trailer names the leader.
func TestFollowerForwardsOnce(t *testing.T) {
	leader := newFakeNode()
	direct, dial := serve(t, Config{Coordinator: leader, Cluster: leader})
	follower := newFakeNode()
	follower.leader = Leader{ID: "a", API: "a:1"}
	c, dialFollower := serve(t, Config{Coordinator: follower, Cluster: follower, Dial: dial})

	var trailer metadata.MD
	if err := acquireOne(t.Context(), c, grpc.Trailer(&trailer)); err != nil {
		t.Fatal(err)
	}
	if got := trailer.Get(wire.LeaderTrailer); len(got) != 1 || got[0] != "a:1" {
		t.Errorf("trailer: got %q", got)
	}
	if leader.proposed != 1 || follower.proposed != 0 {
		t.Errorf("proposed: %d at the leader, %d at the follower", leader.proposed, follower.proposed)
	}
	// The leader's refusals pass through as they are.
	_, err := c.leases.OpenSession(t.Context(), &leasedv1.OpenSessionRequest{Budget: "other"})
	if status.Code(err) != codes.NotFound || reasonOf(err) != wire.ReasonUnknownBudget {
		t.Errorf("refusal: got %v", err)
	}
	// Two followers that each take the other for the leader.
	lost := newFakeNode()
	lost.leader = Leader{ID: "b", API: "b:1"}
	confused, _ := serve(t, Config{Coordinator: lost, Cluster: lost, Dial: dialFollower})
	before := leader.proposed
	err = acquireOne(t.Context(), confused)
	if status.Code(err) != codes.Unavailable || reasonOf(err) != wire.ReasonNotLeader {
		t.Errorf("forwarded twice: got %v", err)
	}
	if leader.proposed != before {
		t.Error("a forwarded request was forwarded again")
	}
	if err := acquireOne(t.Context(), direct); err != nil {
		t.Error(err)
	}
}

// TestConcurrentForwardsKeepTheirResponses: a follower gives each caller the leader's response to
// that caller's own request.
func TestConcurrentForwardsKeepTheirResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := gatedNode{newFakeNode(), make(chan struct{})}
		_, dial := serve(t, Config{Coordinator: leader, Cluster: leader})
		follower := newFakeNode()
		follower.leader = Leader{ID: "a", API: "a:1"}
		c, _ := serve(t, Config{Coordinator: follower, Cluster: follower, Dial: dial})

		amounts := map[string]int64{"a": 1, "b": 2, "c": 3, "d": 4}
		var callers sync.WaitGroup
		for name, want := range amounts {
			putBudget(t, c, name, want)
			callers.Go(func() {
				req := &leasedv1.OpenSessionRequest{Budget: name}
				resp, err := c.leases.OpenSession(t.Context(), req)
				if err != nil || resp.GetLimits()[0].GetAmount() != want {
					t.Errorf("budget %s: got %v, %v, want a limit of %d", name, resp, err, want)
				}
			})
		}
		synctest.Wait()
		for range amounts { // one at a time, while the others are still in flight
			leader.gate <- struct{}{}
			synctest.Wait()
		}
		callers.Wait()
	})
}

// gatedNode holds each new session until it receives from gate.
type gatedNode struct {
	*fakeNode
	gate chan struct{}
}

func (g gatedNode) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	if cmd.OpenSession != nil {
		<-g.gate
	}
	return g.fakeNode.Propose(ctx, cmd)
}

func TestForwardFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		follower := newFakeNode()
		refused := func(context.Context, string) (net.Conn, error) { return nil, errors.New("refused") }
		c, _ := serve(t, Config{Coordinator: follower, Cluster: follower, Dial: refused,
			CallTimeout: time.Second})
		for _, tc := range []struct {
			leader Leader
			reason string
		}{
			{Leader{}, wire.ReasonNotLeader},
			{Leader{ID: "a"}, wire.ReasonNotLeader},
			{Leader{ID: "a", API: "a:1"}, wire.ReasonOutcomeUnknown},
		} {
			follower.mu.Lock()
			follower.leader = tc.leader
			follower.mu.Unlock()
			err := acquireOne(t.Context(), c)
			if status.Code(err) != codes.Unavailable || reasonOf(err) != tc.reason {
				t.Errorf("leader %+v: got %v, want %s", tc.leader, err, tc.reason)
			}
		}
	})
}

func TestStatusAndHealth(t *testing.T) {
	node := newFakeNode()
	s, err := New(Config{Coordinator: node, Cluster: node})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Kill()
	names := []string{"", "leased.v1.Leases", "leased.v1.Budgets", "leased.v1.Cluster",
		"leased.v1.Reservations"}
	check := func(want healthv1.HealthCheckResponse_ServingStatus) {
		t.Helper()
		for _, name := range names {
			got, err := s.health.Check(t.Context(), &healthv1.HealthCheckRequest{Service: name})
			if err != nil || got.GetStatus() != want {
				t.Errorf("health of %q: got %v, %v, want %v", name, got, err, want)
			}
		}
	}
	check(healthv1.HealthCheckResponse_NOT_SERVING)
	s.SetServing(true)
	check(healthv1.HealthCheckResponse_SERVING)
	s.NotServing()
	s.SetServing(true) // too late
	check(healthv1.HealthCheckResponse_NOT_SERVING)

	c, _ := serve(t, Config{Coordinator: node, Cluster: node})
	live, err := healthv1.NewHealthClient(c.ClientConn).Check(
		t.Context(), &healthv1.HealthCheckRequest{Service: LiveService})
	if live.GetStatus() != healthv1.HealthCheckResponse_SERVING {
		t.Errorf("without a leader it is not even live: %v, %v", live, err)
	}
	got, err := c.cluster.Status(t.Context(), &leasedv1.StatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if got.GetNode() != "a" || got.GetDigest() != node.state.Digest() ||
		got.GetAppliedIndex() != node.state.Index() || len(got.GetMembers()) != 1 ||
		!got.GetMembers()[0].GetVoter() {
		t.Errorf("status: got %v", got)
	}
}

// TestStopIsBounded: Stop waits for a call in progress, but not beyond its context.
func TestStopIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newFakeNode()
		node.hang = true
		s, err := New(Config{Coordinator: node, Cluster: node})
		if err != nil {
			t.Fatal(err)
		}
		c, _ := serveOn(t, s)
		failed := make(chan error, 1)
		go func() { failed <- acquireOne(t.Context(), c) }()
		<-node.called
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		s.Stop(ctx)
		if err := <-failed; status.Code(err) != codes.Unavailable {
			t.Errorf("a call that was cut: got %v", err)
		}
	})
}
