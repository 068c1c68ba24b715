package transport

import (
	"cmp"
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/internal/revision"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// maxReplaceTries bounds how often an older client's PutBudget starts again because the budget
// changed between the read and the write. The client then gets a status that it retries.
const maxReplaceTries = 16

// replace proposes a PutBudget or PutAccess, whose request is req. If the client predates some of
// the request's fields, the command first gets the stored values of those fields. The error is a
// gRPC status.
func (s *Server) replace(
	ctx context.Context, req proto.Message, cmd fsm.Command,
) (fsm.Result, error) {
	r, err := revisionOf(ctx)
	if err != nil {
		return fsm.Result{}, err
	}
	for range maxReplaceTries {
		next := cmd
		if !r.Knows(req) {
			if next, err = s.preserve(ctx, r, cmd); err != nil {
				return fsm.Result{}, err
			}
		}
		res, err := s.coordinator.Propose(ctx, next)
		if err != nil {
			return res, toStatus(err)
		}
		// Only a conflict on a condition that preserve added is not the client's.
		if res.Code != fsm.CodeConflict || cmd.PutBudget == nil || cmd.PutBudget.Expect != 0 {
			return res, nil
		}
	}
	return fsm.Result{}, toStatus(fmt.Errorf("%w: budget %q keeps changing", ErrOverloaded,
		cmd.PutBudget.Budget.Name))
}

// preserve returns cmd with the stored fields that a client of revision r does not know. The result
// is conditional on a revision, so it cannot overwrite a change that is committed after the read.
func (s *Server) preserve(
	ctx context.Context, r revision.Revision, cmd fsm.Command,
) (fsm.Command, error) {
	var next fsm.Command
	var failure error
	err := s.coordinator.Read(ctx, func(st *fsm.State, _ budget.Instant) {
		if cmd.PutBudget != nil {
			next.PutBudget, failure = preserveBudget(r, st, *cmd.PutBudget)
		} else {
			next.PutAccess, failure = preserveAccess(r, isThirdParty(ctx), st, *cmd.PutAccess)
		}
	})
	if err == nil && failure != nil { // the failure reveals stored data
		if err = s.authorizeAll(ctx, []fsm.Command{cmd}); err == nil {
			return next, outdated(ctx, failure)
		}
	}
	if err != nil {
		return next, toStatus(err)
	}
	return next, nil
}

func preserveBudget(
	r revision.Revision, st *fsm.State, put fsm.PutBudget,
) (*fsm.PutBudget, error) {
	found := st.BudgetsNamed([]string{put.Budget.Name}, st.T())
	if len(found) == 0 {
		put.Expect = cmp.Or(put.Expect, fsm.ExpectAbsent)
		return &put, nil
	}
	put.Expect = cmp.Or(put.Expect, found[0].Revision)
	stored := found[0].Budget
	stored.Sources = nil            // the state machine keeps them
	if len(put.Budget.Plans) == 0 { // preserved plans follow their limits
		stored.Plans = budget.CarryPlans(stored, put.Budget)
	}
	next := wire.EncodeBudget(put.Budget)
	if next.Rules == nil { // the client has chosen the defaults of only the rules that it knows
		next.Rules = &leasedv1.Rules{}
	}
	changed, err := r.Preserve(next, wire.EncodeBudget(stored))
	if changed && err == nil {
		owner := put.Budget.Owner // the state machine keeps the stored one, and notes the edit in it
		put.Budget, err = wire.DecodePut(next)
		put.Budget.Owner = owner
		put.Budget = put.Budget.Canonical()
	}
	return &put, err
}

// preserveAccess needs no further condition: every PutAccess names the revision that it replaces.
func preserveAccess(
	r revision.Revision, thirdParty bool, st *fsm.State, put fsm.PutAccess,
) (*fsm.PutAccess, error) {
	clients, _ := st.Access()
	stored := &leasedv1.PutAccessRequest{Clients: wire.EncodeAccess(clients)}
	next := &leasedv1.PutAccessRequest{Clients: wire.EncodeAccess(put.Clients)}
	r = max(r, revision.ReleaseAd3b822) // it added PutAccess
	changed, err := r.Preserve(next, stored)
	switch {
	case err != nil || !changed:
		return &put, err
	case thirdParty: // it may know the permission and mean to revoke it, which must not fail silently
		return nil, r.CheckExport("", stored)
	}
	put.Clients, err = wire.DecodeAccess(next.GetClients())
	put.Clients = access.Canonical(put.Clients)
	return &put, err
}
