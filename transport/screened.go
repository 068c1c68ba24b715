package transport

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
)

// screened is a Coordinator that passes commands through the leader's queues, and proposes only
// those that need the log. It is wrapped by permitted, so it sees no unauthorized command.
type screened struct {
	Coordinator
	waitlist *fsm.Waitlist
	answered func([]fsm.Command, []fsm.Result) // may be nil
}

// Propose implements Coordinator.
func (s screened) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	cmds := []fsm.Command{cmd}
	if results := s.screen(cmds); results != nil && results[0].Code != 0 {
		return results[0], nil
	}
	res, err := s.Coordinator.Propose(ctx, cmds[0])
	if err == nil {
		s.waitlist.Recall(cmds[0], &res)
	}
	return res, err
}

// ProposeAll implements Coordinator. It may replace elements of cmds.
func (s screened) ProposeAll(ctx context.Context, cmds []fsm.Command) []Proposed {
	results := s.screen(cmds)
	if results == nil {
		return s.proposeAll(ctx, cmds)
	}
	all := make([]Proposed, len(cmds))
	var logged []fsm.Command
	var places []int
	for i := range cmds {
		if all[i].Result = results[i]; results[i].Code == 0 {
			logged, places = append(logged, cmds[i]), append(places, i)
		}
	}
	if len(logged) > 0 {
		for i, one := range s.proposeAll(ctx, logged) {
			all[places[i]] = one
		}
	}
	return all
}

// proposeAll proposes commands, and recalls the unspent leases that have caused denials.
func (s screened) proposeAll(ctx context.Context, cmds []fsm.Command) []Proposed {
	all := s.Coordinator.ProposeAll(ctx, cmds)
	for i := range all {
		if all[i].Err == nil {
			s.waitlist.Recall(cmds[i], &all[i].Result)
		}
	}
	return all
}

// screen calls fsm.Waitlist.Screen, and reports the commands that it has answered.
func (s screened) screen(cmds []fsm.Command) []fsm.Result {
	results := s.waitlist.Screen(cmds)
	for i := range results {
		if s.waitlist.Recall(cmds[i], &results[i]) {
			results[i] = fsm.Result{}
		}
		if s.answered != nil && results[i].Code != 0 {
			s.answered(cmds[i:i+1], results[i:i+1])
		}
	}
	return results
}

// turn records the result of an Acquire in the queues, and returns the value of lease.Answer.Turn.
func (s *Server) turn(ctx context.Context, r *lease.Request, res *fsm.Result) time.Duration {
	if s.waitlist == nil {
		return 0
	}
	if res.Denial != nil && isStream(ctx) {
		return s.waitlist.Queue(r, res)
	}
	return s.waitlist.Turn(r, res)
}

// recordHoldings records what the session of a unary call may have left unspent. Its client may
// have a stream to a follower. For a stream to this node, the exchange records that.
func (s *Server) recordHoldings(
	ctx context.Context, req *leasedv1.AcquireRequest, a *leasedv1.AcquireResponse,
) {
	if s.waitlist != nil && len(req.GetHoldings()) > 0 && !isStream(ctx) {
		s.waitlist.RecordHoldings(nil, appendHoldings(nil, req, a))
	}
}

// isStream reports whether a call has come over an Exchange stream.
func isStream(ctx context.Context) bool {
	_, stream := grpc.ServerTransportStreamFromContext(ctx).(*trailer)
	return stream
}
