package cluster

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/leased-io/leased/transport/leasedv1"
)

// TestNoStaleRead reads a budget from single nodes that are cut off from the majority. None of them
// can know that its state is current, so none may respond with it.
func TestNoStaleRead(t *testing.T) {
	inCluster(t, func(ctx context.Context, c *nodes, a *admin) {
		wantNoResponse := func(role, id string) {
			if revision, err := readRevision(ctx, c, id); err == nil {
				t.Errorf("%s served revision %d; the latest is %d", role, revision,
					a.state[0].revision)
			}
		}
		edit := func() {
			b := requests("b", a.state[0].acked.Limits[0].Amount+1, 2*time.Second)
			if err := a.put(ctx, 0, b); err != nil {
				t.Error(err)
			}
		}
		leader, follower := c.leader(), "n1"
		if follower == leader {
			follower = "n2"
		}
		c.cut(follower)
		c.wires.cut(c.wires.line(follower, apiAddress(leader)), true) // it cannot forward the read
		edit()
		wantNoResponse("a follower that missed an edit", follower)

		if err := c.mend(ctx, nil); err != nil {
			t.Error(err)
		}
		if _, err := c.converge(ctx); err != nil {
			t.Error(err)
		}
		leader = c.leader()
		if got, err := readRevision(ctx, c, leader); err != nil || got != a.state[0].revision {
			t.Errorf("the leader served revision %d, %v; want %d", got, err, a.state[0].revision)
		}
		c.cut(leader)
		c.wires.cut(c.wires.end(leader), true)
		// A paused leader would be in this state after its successor has committed an edit.
		wantNoResponse("a leader that has not noticed its isolation", leader)
		edit()
		wantNoResponse("a deposed leader", leader)
		if err := c.mend(ctx, nil); err != nil {
			t.Error(err)
		}
	})
}

// readRevision reads the budget b from one node. Unlike a client, it follows no redirect.
func readRevision(ctx context.Context, c *nodes, id string) (uint64, error) {
	conn, err := grpc.NewClient("passthrough:///"+apiAddress(id),
		grpc.WithContextDialer(c.wires.dialer("reader")),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	request := &leasedv1.GetBudgetRequest{Name: "b"}
	resp, err := leasedv1.NewBudgetsClient(conn).GetBudget(ctx, request)
	return resp.GetRevision(), err
}
