package admin

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
)

// NodeStatus is one node's view of itself and its cluster. It may be stale.
type NodeStatus struct {
	Node    string
	Version string
	// State is "leader", "follower", "candidate", "shutdown", or "removed" if the node has learned
	// that it is no longer a member.
	State        string
	Leader       string // the leader's ID; empty if unknown
	Term         uint64
	Epoch        uint64
	AppliedIndex uint64
	ClusterTime  time.Duration // since the cluster's first epoch began
	Sessions     uint64
	Budgets      uint64
	Accounts     uint64
	Digest       string // running digest of the log up to AppliedIndex
	Members      []Member
	DriftPPM     int64 // the cluster's max_clock_drift
	// Calendar is nil until the cluster has a calendar-aligned limit.
	Calendar *CalendarStatus
	// RulesVersion is the cluster version at AppliedIndex. MaxRulesVersion is the highest cluster
	// version that this node permits, which is lower if it runs an older release or holds the upgrade.
	RulesVersion, MaxRulesVersion int
	ClusterID                     string
	ClusterBefore                 string // the ID of the cluster that this one was restored from
	// Warnings describe conditions on the node that need an operator's attention.
	Warnings []string
	// Partial reports that this client lacks permission to read all budgets. Members then have no
	// addresses, and the cluster's contents, digest and ID, and Warnings, are omitted.
	Partial bool
}

// Member is a node of the cluster, or another node discovered by gossip, as seen by the queried
// node.
type Member struct {
	ID          string
	RaftAddress string
	APIAddress  string // empty until learned through gossip
	Voter       bool   // false for a joining non-voter or a removed node
	Leader      bool
	Alive       bool // according to gossip
	// Refused is why a node discovered by gossip was rejected: it belongs to another cluster, or
	// duplicates a member's ID. It is empty if the node was not rejected.
	Refused string
}

// CalendarStatus is a node's view of calendar time, which calendar-aligned limits follow, at the
// node's cluster time.
type CalendarStatus struct {
	Time time.Time // UTC
	// Offset is how far calendar time is ahead of cluster time, which starts at bootstrap.
	Offset time.Duration
	// LeapIn is the time until calendar time jumps by LeapBy, which is negative for a jump back; 0 if
	// no jump is scheduled.
	LeapIn, LeapBy time.Duration
	// Slow is the remaining correction to be applied by slowing calendar time down.
	Slow time.Duration
}

// Status queries the node at endpoint (host:port) once, within the call timeout. The endpoint does
// not have to be one of the client's. Errors match ErrUnavailable, ErrInvalid or ErrClosed.
func (c *Client) Status(ctx context.Context, endpoint string) (NodeStatus, error) {
	if c.cluster == nil {
		return NodeStatus{}, ErrClosed
	}
	var resp *leasedv1.StatusResponse
	err := c.cluster.CallNode(ctx, endpoint, func(ctx context.Context, node *rpc.Node) (err error) {
		resp, err = node.Cluster().Status(ctx, &leasedv1.StatusRequest{})
		return err
	})
	if err == nil && resp.GetPartial() && resp.GetState() == "" {
		err = notShown("view the cluster status")
	}
	if err != nil {
		return NodeStatus{}, rpc.Errorf("status: %w", err)
	}
	return NodeStatus{
		Node:            resp.GetNode(),
		Version:         resp.GetVersion(),
		State:           resp.GetState(),
		Leader:          resp.GetLeader(),
		Term:            resp.GetTerm(),
		Epoch:           resp.GetEpoch(),
		AppliedIndex:    resp.GetAppliedIndex(),
		ClusterTime:     time.Duration(resp.GetClusterTimeNanos()),
		Sessions:        resp.GetSessions(),
		Budgets:         resp.GetBudgets(),
		Accounts:        resp.GetAccounts(),
		Digest:          resp.GetDigest(),
		DriftPPM:        resp.GetDriftPpm(),
		Members:         toMembers(resp.GetMembers()),
		Calendar:        toCalendar(resp),
		RulesVersion:    int(resp.GetRulesVersion()),
		MaxRulesVersion: int(resp.GetMaxRulesVersion()),
		ClusterID:       resp.GetClusterId(),
		ClusterBefore:   resp.GetClusterBefore(),
		Warnings:        resp.GetWarnings(),
		Partial:         resp.GetPartial(),
	}, nil
}

// stateLeader is NodeStatus.State of the leader.
const stateLeader = "leader"

// Members returns the nodes that the leader sees, sorted by ID: voters, joining non-voters, and
// removed nodes that are still running. It blocks until a leader responds or ctx is done. Errors
// match ErrClosed, or ErrUnavailable together with ctx's error.
func (c *Client) Members(ctx context.Context) ([]Member, error) {
	var pace rpc.Backoff
	for {
		var resp *leasedv1.StatusResponse
		err := c.call(ctx, func(ctx context.Context, node *rpc.Node) (err error) {
			// The answer names the leader, which the next call goes to.
			resp, err = node.Cluster().Status(ctx, &leasedv1.StatusRequest{})
			return err
		})
		switch {
		case err != nil:
			return nil, rpc.Errorf("members: %w", err)
		case resp.GetPartial():
			return nil, rpc.Errorf("members: %w", notShown("list the members"))
		case resp.GetState() == stateLeader:
			return toMembers(resp.GetMembers()), nil
		}
		knowsLeader := resp.GetLeader() != ""
		if !knowsLeader {
			c.cluster.Skip()
		}
		switch ended := c.cluster.Pause(ctx, pace.After(&rpc.Undecided{Redirected: knowsLeader})); {
		case ctx.Err() != nil:
			return nil, rpc.Errorf("members: %w: %w: node %s is not the leader, and reports leader %q",
				ctx.Err(), ErrUnavailable, resp.GetNode(), resp.GetLeader())
		case ended != nil:
			return nil, rpc.Errorf("members: %w", ended)
		}
	}
}

// RemoveMember permanently removes the node with that id from the cluster, whether it is running or
// not. It blocks until the removal is committed or rejected, or ctx is done. It returns false if
// the node was not a member; an earlier attempt of this call with an unknown outcome may have
// removed it. A removed node does not exit by itself, and can rejoin only with an empty data
// directory. Errors match ErrQuorum, ErrInvalid, ErrClosed, or ErrUnavailable together with ctx's
// error, in which case the node may have been removed.
func (c *Client) RemoveMember(ctx context.Context, id string) (removed bool, err error) {
	err = c.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		resp, err := node.Cluster().RemoveMember(ctx, &leasedv1.RemoveMemberRequest{Id: id})
		removed = resp.GetRemoved()
		return err
	})
	if r, refused := errors.AsType[*rpc.Refusal](err); refused && errors.Is(r, ErrQuorum) {
		// The node's message begins with the words of the error.
		_, words, _ := strings.Cut(ErrQuorum.Error(), ": ")
		if _, reason, found := strings.Cut(r.Message, words+": "); found {
			r.Message = reason
		}
	}
	return removed, rpc.Named("remove member", id, err)
}

// notShown is the refusal of what a node leaves out of an answer.
func notShown(what string) error {
	return &rpc.Refusal{Err: ErrNotAllowed, Message: "this client does not have permission to " + what}
}

func toMembers(wire []*leasedv1.Member) []Member {
	members := make([]Member, 0, len(wire))
	for _, m := range wire {
		members = append(members, Member{
			ID:          m.GetId(),
			RaftAddress: m.GetRaftAddress(),
			APIAddress:  m.GetApiAddress(),
			Voter:       m.GetVoter(),
			Leader:      m.GetLeader(),
			Alive:       m.GetAlive(),
			Refused:     m.GetRefused(),
		})
	}
	return members
}

// toCalendar returns nil if no limit ever followed the calendar.
func toCalendar(resp *leasedv1.StatusResponse) *CalendarStatus {
	if resp.GetCalendarNanos() == 0 {
		return nil
	}
	return &CalendarStatus{
		Time:   time.Unix(0, resp.GetCalendarNanos()).UTC(),
		Offset: time.Duration(resp.GetCalendarOffsetNanos()),
		LeapIn: time.Duration(resp.GetLeapInNanos()),
		LeapBy: time.Duration(resp.GetLeapByNanos()),
		Slow:   time.Duration(resp.GetSlowNanos()),
	}
}
