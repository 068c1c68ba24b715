package transport

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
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
	if results := s.screen(cmds); results != nil {
		return results[0], nil
	}
	return s.Coordinator.Propose(ctx, cmds[0])
}

// ProposeAll implements Coordinator. It may replace elements of cmds.
func (s screened) ProposeAll(ctx context.Context, cmds []fsm.Command) []Proposed {
	results := s.screen(cmds)
	if results == nil {
		return s.Coordinator.ProposeAll(ctx, cmds)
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
		for i, one := range s.Coordinator.ProposeAll(ctx, logged) {
			all[places[i]] = one
		}
	}
	return all
}

// screen calls fsm.Waitlist.Screen, and reports the commands that it has answered.
func (s screened) screen(cmds []fsm.Command) []fsm.Result {
	results := s.waitlist.Screen(cmds)
	for i := range results {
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
	if res.Denial != nil {
		if _, stream := grpc.ServerTransportStreamFromContext(ctx).(*trailer); stream {
			return s.waitlist.Queue(r, res)
		}
	}
	return s.waitlist.Turn(r, res)
}
