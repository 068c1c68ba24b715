package transport

import (
	"context"
	"errors"
	"fmt"
	"slices"

	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// need is what a caller has to be allowed for a method, where rights are in force.
type need struct {
	// what is what the caller may not do otherwise. Empty: everybody may call the method, which
	// judges by itself what it does and shows, as its comment in needs says.
	what string
	may  func(access.Grants, *fsm.State, any) bool
	// here says that the node that is called answers, by what it knows. Otherwise the leader does.
	here bool
}

func operates(g access.Grants, _ *fsm.State, _ any) bool { return g.Operates() }

func seesSome(g access.Grants, _ *fsm.State, _ any) bool { return g.MaySeeAny() }

func leasesSome(g access.Grants, _ *fsm.State, _ any) bool { return g.MayLeaseAny() }

// seeAny is what somebody may not do to whom nothing is shown.
const seeAny = "see any budget"

var (
	// byCommand is for methods whose commands are judged one by one: see permitted.
	byCommand    = need{}
	operator     = need{what: "operate the cluster", may: operates}
	anybody      = need{here: true}
	takesBackups = need{what: "take backups",
		may: func(g access.Grants, _ *fsm.State, _ any) bool { return g.Operates() || g.MayBackUp() }}
)

// needs has a row for each method. One without a row is for operators.
var needs = map[string]need{
	leasedv1.Audit_ListAuditRecords_FullMethodName: {what: seeAny, may: seesSome},

	leasedv1.Leases_OpenSession_FullMethodName:  byCommand,
	leasedv1.Leases_Acquire_FullMethodName:      byCommand,
	leasedv1.Leases_Return_FullMethodName:       byCommand,
	leasedv1.Leases_OpenSessions_FullMethodName: byCommand,
	leasedv1.Leases_AcquireBatch_FullMethodName: byCommand,
	leasedv1.Leases_ReturnBatch_FullMethodName:  byCommand,
	leasedv1.Leases_Exchange_FullMethodName:     anybody, // each call on it is one of the above
	leasedv1.Leases_Watch_FullMethodName:        anybody, // it tells of what the caller may see

	leasedv1.Decisions_DecideBatch_FullMethodName: byCommand,

	leasedv1.Budgets_PutBudget_FullMethodName:    byCommand,
	leasedv1.Budgets_DeleteBudget_FullMethodName: byCommand,
	leasedv1.Budgets_SetLimit_FullMethodName:     byCommand,
	leasedv1.Budgets_GetBudget_FullMethodName:    {what: "see this budget", may: mayGet},
	leasedv1.Budgets_ListBudgets_FullMethodName:  {what: seeAny, may: seesSome},

	leasedv1.Documents_Merge_FullMethodName:     {what: seeAny, may: seesSome}, // and by budget
	leasedv1.DryRun_CheckChanges_FullMethodName: {what: seeAny, may: seesSome}, // and by command
	leasedv1.Claims_ReportClaims_FullMethodName: {what: seeAny, may: seesSome},

	leasedv1.Queues_ReportQueues_FullMethodName: {what: seeAny, may: seesSome}, // and by account
	leasedv1.Queues_GetQueues_FullMethodName:    {what: seeAny, may: seesSome}, // and by account

	leasedv1.Autonomy_ReportAutonomy_FullMethodName: {what: seeAny, may: seesSome}, // and by session

	leasedv1.Credits_CreditAccount_FullMethodName: byCommand,

	leasedv1.Keys_SetKeys_FullMethodName:         changesKeys,
	leasedv1.Keys_GetKey_FullMethodName:          readsKey,
	leasedv1.Keys_ListKeySettings_FullMethodName: readsAllKeys,
	leasedv1.Keys_CountKeys_FullMethodName:       readsAllKeys,

	leasedv1.Reservations_Reserve_FullMethodName:        byCommand,
	leasedv1.Reservations_Settle_FullMethodName:         byCommand,
	leasedv1.Reservations_GetReservation_FullMethodName: {}, // it takes the secret id

	leasedv1.Spend_ReportSpend_FullMethodName:   byCommand,
	leasedv1.Spend_GetSpendJob_FullMethodName:   {what: seeAny, may: seesSome},
	leasedv1.Spend_ExchangeSizes_FullMethodName: {what: "spend from any budget", may: leasesSome},

	leasedv1.Cluster_Status_FullMethodName:       anybody, // it tells others less
	leasedv1.Cluster_ReadClock_FullMethodName:    anybody,
	leasedv1.Cluster_Overview_FullMethodName:     {what: seeAny, may: seesSome, here: true},
	leasedv1.Cluster_RemoveMember_FullMethodName: operator,
	leasedv1.Cluster_GetAccess_FullMethodName:    {what: operator.what, may: mayGetAccess},
	leasedv1.Cluster_PutAccess_FullMethodName:    byCommand,

	leasedv1.Recovery_Backup_FullMethodName:      takesBackups,
	leasedv1.Recovery_Restore_FullMethodName:     byCommand,
	leasedv1.Recovery_Resume_FullMethodName:      byCommand,
	leasedv1.Recovery_GetRecovery_FullMethodName: readsAllBudgets,

	leasedv1.Shadow_ReportShadow_FullMethodName: byCommand,

	leasedv1.Usage_ListAccounts_FullMethodName: {what: "see this budget", may: mayReadSomeKeys},
	leasedv1.Usage_GetUsage_FullMethodName:     {what: "see this budget", may: mayReadSomeKeys},

	leasedv1.VirtualKeys_CreateVirtualKeys_FullMethodName: byCommand,
	leasedv1.VirtualKeys_RevokeVirtualKeys_FullMethodName: byCommand,
	leasedv1.ObjectSecrets_AddObjectSecret_FullMethodName: byCommand,
	leasedv1.ObjectOwners_SetObjectOwners_FullMethodName:  byCommand,
	leasedv1.ObjectOwners_GetObjectOwners_FullMethodName:  readsObjectOwners,
	leasedv1.VirtualKeys_FindVirtualKeys_FullMethodName:   readsVirtualKeys,
	leasedv1.VirtualKeys_SyncVirtualKeys_FullMethodName:   readsVirtualKeys,

	healthv1.Health_Check_FullMethodName: anybody,
	healthv1.Health_List_FullMethodName:  anybody,
	healthv1.Health_Watch_FullMethodName: anybody,
}

// mayGet reports whether a GetBudgetRequest is about what the caller may see. Whoever leases of a
// budget sees those above it, since their limits are its own, too.
func mayGet(g access.Grants, st *fsm.State, request any) bool {
	req := request.(*leasedv1.GetBudgetRequest)
	if req.GetKey() != "" || len(req.GetLabels()) > 0 {
		return mayReadAccount(g, st, req.GetName(), req.GetKey(), budget.LabelsOf(req.GetLabels()))
	}
	return seesAny(g, st.Below(req.GetName()))
}

// mayGetAccess lets a program that authorizes its own callers look up the tokens that they present.
// Only operators may read the whole policy.
func mayGetAccess(g access.Grants, _ *fsm.State, request any) bool {
	return g.Operates() || request.(*leasedv1.GetAccessRequest).GetByToken() && g.MaySeeAny()
}

func seesAny(g access.Grants, names []string) bool { return slices.ContainsFunc(names, g.MaySee) }

// mayAsk refuses a call that its caller may not make. It is asked once, by the node that answers.
func (s *Server) mayAsk(ctx context.Context, method string, req any) error {
	rights, by := s.coordinator.Rights(), provenOf(ctx)
	if rights == nil && !by.TokenOnly {
		return nil
	}
	n, known := needs[method]
	if !known {
		n = operator
	}
	if n.what == "" {
		if !by.TokenOnly {
			return nil
		}
		if _, authenticated := rights.Of(by); authenticated {
			return nil
		}
	}
	var found finding
	look := func(st *fsm.State) {
		found = finding{}
		if g, known := st.Rights().Of(by); !known {
			found.token = true
		} else if n.may != nil && !n.may(g, st, req) {
			found.what = n.what
		}
	}
	s.coordinator.View(look)
	if found != (finding{}) && !n.here {
		err := s.coordinator.Read(ctx, func(st *fsm.State, _ budget.Instant) { look(st) })
		if err != nil {
			return toStatus(err)
		}
	}
	if found == (finding{}) {
		return nil
	}
	_, err := s.coordinator.refuse(ctx, found)
	return toStatus(err)
}

// grants returns what the caller may do, as this node knows it.
func (s *Server) grants(ctx context.Context) (access.Grants, error) {
	g, known := s.coordinator.Rights().Of(provenOf(ctx))
	if !known {
		_, err := s.coordinator.refuse(ctx, finding{token: true})
		return g, toStatus(err)
	}
	return g, nil
}

// GetAccess reads who may do what.
func (s *clusterServer) GetAccess(
	ctx context.Context, req *leasedv1.GetAccessRequest,
) (*leasedv1.GetAccessResponse, error) {
	tokens, err := parseTokenHashes(req.GetTokenHashes())
	if err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.GetAccessResponse, error) {
		resp := &leasedv1.GetAccessResponse{}
		err := s.coordinator.Read(ctx, func(st *fsm.State, _ budget.Instant) {
			clients, revision := st.Access()
			if req.GetByToken() {
				clients = access.WithTokens(clients, tokens)
			}
			resp.Revision, resp.Clients = revision, wire.EncodeAccess(clients)
			resp.Enabled = st.Rights() != nil
		})
		if err != nil {
			return nil, toStatus(err)
		}
		return resp, nil
	}
	return call(ctx, s.Server, leasedv1.Cluster_GetAccess_FullMethodName, req, decide)
}

func parseTokenHashes(in [][]byte) (map[access.TokenHash]bool, error) {
	if len(in) > access.MaxLookup {
		return nil, fmt.Errorf("token_hashes: has %d entries, must have at most %d",
			len(in), access.MaxLookup)
	}
	hashes := make(map[access.TokenHash]bool, len(in))
	for i, hash := range in {
		if size := len(access.TokenHash{}); len(hash) != size {
			return nil, fmt.Errorf("token_hashes[%d]: has %d bytes, must have %d", i, len(hash), size)
		}
		hashes[access.TokenHash(hash)] = true
	}
	return hashes, nil
}

// PutAccess replaces who may do what.
func (s *clusterServer) PutAccess(
	ctx context.Context, req *leasedv1.PutAccessRequest,
) (*leasedv1.PutAccessResponse, error) {
	if err := wire.CheckKnown("access", req); err != nil {
		return nil, invalid(err)
	}
	clients, err := parseAccess(ctx, req.GetClients())
	if err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.PutAccessResponse, error) {
		put := &fsm.PutAccess{Clients: clients, Expect: req.GetExpect(), Open: req.GetOpen()}
		res, err := s.coordinator.Propose(ctx, fsm.Command{PutAccess: put})
		if err != nil {
			return nil, toStatus(err)
		}
		if res.Code != fsm.CodeDone {
			return nil, refusal(res, "put access")
		}
		return &leasedv1.PutAccessResponse{Revision: res.Revision, Changed: res.Changed}, nil
	}
	return call(ctx, s.Server, leasedv1.Cluster_PutAccess_FullMethodName, req, decide)
}

// parseAccess returns who may do what from now on. It refuses what would lock out the caller, who
// could not take it back.
func parseAccess(
	ctx context.Context, in []*leasedv1.AccessClient,
) ([]access.Client, error) {
	clients, err := wire.DecodeAccess(in)
	if err == nil {
		err = access.Validate(clients)
	}
	if err != nil {
		return nil, err
	}
	by := provenOf(ctx)
	switch g, known := access.NewRights(clients).Of(by); {
	case g.Operates():
		return access.Canonical(clients), nil
	case by.TokenOnly && access.NewRights(clients) == nil:
		return nil, errors.New("clients: without access control a token is not enough to connect, so " +
			"this change would lock you out: use a certificate")
	case !known:
		return nil, errors.New("clients: none of them has the token of this request, so this change " +
			"would lock you out")
	case g.Name == "":
		return nil, errors.New("clients: this request has neither a token nor a certificate, so this " +
			"change would lock you out: create a token for a client that operates the cluster first")
	default:
		return nil, errors.New("clients: client " + budget.Quote(g.Name) + ", which sent this request, " +
			"would have no permission to operate the cluster, so this change would lock you out")
	}
}
