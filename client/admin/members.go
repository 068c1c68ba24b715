package admin

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
)

// NodeStatus is what one node knows of itself and its cluster. It may be stale.
type NodeStatus struct {
	Node    string
	Version string
	// State is "leader", "follower", "candidate", "shutdown", or "removed": then the node is no
	// member any more, as far as it knows.
	State        string
	Leader       string // id, empty if none is known
	Term         uint64
	Epoch        uint64
	AppliedIndex uint64
	ClusterTime  time.Duration // since the cluster's first epoch began
	Sessions     uint64
	Budgets      uint64
	Accounts     uint64
	Digest       string // running, of what the log did up to AppliedIndex
	Members      []Member
	DriftPPM     int64 // the cluster's max_clock_drift
	// Calendar is nil until a limit follows the calendar.
	Calendar *CalendarStatus
	// RulesVersion is the version of the cluster's rules in force at AppliedIndex, and
	// MaxRulesVersion the latest that this node lets the cluster have: its release may be older, or
	// it holds the upgrade.
	RulesVersion, MaxRulesVersion int
	ClusterID                     string // empty before version 2 of the rules
	ClusterBefore                 string // the id of the cluster that this one was restored from
	// Warnings are what an operator should do about the node, in words.
	Warnings []string
	// Partial says that this client may not read all budgets: then Members have no addresses, and what
	// the cluster holds, its digest, its id and Warnings are left out.
	Partial bool
}

// Member is one server of the cluster, or one that gossip has seen besides, as the node that was
// asked knows it.
type Member struct {
	ID          string
	RaftAddress string
	APIAddress  string // empty until gossip has brought it
	Voter       bool   // false: it has joined and does not vote yet, or was removed
	Leader      bool
	Alive       bool // by gossip
	// Refused is why a server takes no part that gossip has seen: it is of another cluster, or has a
	// member's id. Empty if it takes part.
	Refused string
}

// CalendarStatus is calendar time, which aligned limits follow, as a node knew it at its cluster
// time.
type CalendarStatus struct {
	Time time.Time // UTC
	// Offset is how far calendar time is ahead of cluster time, which begins with the cluster.
	Offset time.Duration
	// LeapIn is the time until calendar time leaps ahead by LeapBy; 0: no leap is announced.
	LeapIn, LeapBy time.Duration
	// Slow is how much calendar time is still to be slowed down by.
	Slow time.Duration
}

// Status asks the node at endpoint, host:port, once, within the call timeout. The endpoint need
// not be one of the client's. Errors match ErrUnavailable, ErrInvalid or ErrClosed.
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
		Node:         resp.GetNode(),
		Version:      resp.GetVersion(),
		State:        resp.GetState(),
		Leader:       resp.GetLeader(),
		Term:         resp.GetTerm(),
		Epoch:        resp.GetEpoch(),
		AppliedIndex: resp.GetAppliedIndex(),
		ClusterTime:  time.Duration(resp.GetClusterTimeNanos()),
		Sessions:     resp.GetSessions(),
		Budgets:      resp.GetBudgets(),
		Accounts:     resp.GetAccounts(),
		Digest:       resp.GetDigest(),
		DriftPPM:     resp.GetDriftPpm(),
		Members:      toMembers(resp.GetMembers()),
		Calendar:     toCalendar(resp),
		// The first release does not tell them, and has version 1.
		RulesVersion:    max(1, int(resp.GetRulesVersion())),
		MaxRulesVersion: max(1, int(resp.GetMaxRulesVersion())),
		ClusterID:       resp.GetClusterId(),
		ClusterBefore:   resp.GetClusterBefore(),
		Warnings:        resp.GetWarnings(),
		Partial:         resp.GetPartial(),
	}, nil
}

// stateLeader is NodeStatus.State of the leader.
const stateLeader = "leader"

// Members returns the servers that the leader sees, by id: those that vote, those that have joined
// and do not vote yet, and those that were removed and still run. It blocks until a leader answers
// or ctx ends. Errors match ErrClosed, or ErrUnavailable with ctx's error.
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

// RemoveMember takes the server of that id out of the cluster for good, alive or dead, and blocks
// until that is decided or ctx ends. It reports false if the server was no member, or no longer:
// an earlier attempt of this call, whose outcome was unknown, may have removed it. A server that
// is removed does not stop by itself, and comes back only with an empty data directory.
// Errors match ErrQuorum, ErrInvalid, ErrClosed, or ErrUnavailable with ctx's error: then it may
// have been removed.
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
