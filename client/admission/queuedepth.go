package admission

import (
	"context"

	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

// Backlog is the number of calls that wait for a request's account inside a client.
type Backlog struct {
	Request
	Calls int
}

// ReportBacklogs adds a client's backlogs to the fleet's queue depths for queuedepth.TTL. It skips
// the accounts that are invalid, or from which the caller may not lease.
func (s *Service) ReportBacklogs(
	ctx context.Context, caller authz.Caller, clientID string, backlogs []Backlog,
) Decision {
	grants, err := s.authorizer.Authenticate(ctx, caller)
	if err != nil {
		return rejection(err)
	}
	// The client repeats its report, so a failure needs no handling.
	_ = callCluster(ctx, s.client, callTimeout, func(ctx context.Context) error {
		var allowed []queuedepth.Backlog
		for _, b := range backlogs {
			b.Caller = caller
			if account, err := s.backlogAccount(ctx, b.Request); err == nil {
				allowed = append(allowed, queuedepth.Backlog{Account: account, Calls: b.Calls})
			}
		}
		source := queuedepth.Client{Tenant: grants.Name, ID: clientID}
		return s.client.Internal().Queues().ReportBacklogs(ctx, source, allowed)
	})
	return Decision{Outcome: Allowed}
}

func (s *Service) backlogAccount(ctx context.Context, r Request) (a queuedepth.Account, err error) {
	if r.Limit != nil {
		if r, err = s.resolveInline(ctx, r); err != nil {
			return a, err
		}
	}
	_, labels, err := s.checkAccount(ctx, r)
	return queuedepth.Account{Budget: r.Budget, Labels: labels}, err
}

// QueueDepth returns the fleet's queue for the account of a valid status, without the backlog of
// clientID. The position is that of the request whose queuedepth.Ticket has requestID, or else of a
// new request.
func (s *Service) QueueDepth(
	ctx context.Context, caller authz.Caller, status AccountStatus, clientID, requestID string,
) queuedepth.Depth {
	grants, _ := s.authorizer.Authenticate(ctx, caller) // Status has authorized the caller
	account := queuedepth.Account{Budget: status.Budget, Labels: status.labels}
	omit := queuedepth.Client{Tenant: grants.Name, ID: clientID}
	return s.client.Internal().Queues().Read(ctx, account, omit, requestID)
}
