package transport

import (
	"context"
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// keysPerPage bounds how long one ListKeySettings call holds the state.
const keysPerPage = 2000

// recordsPerPage keeps a page of the longest records below gRPC's default limit of 4 MiB.
const recordsPerPage = 1000

// keysServer implements the Keys service.
type keysServer struct {
	leasedv1.UnimplementedKeysServer
	*Server
}

var _ leasedv1.KeysServer = (*keysServer)(nil)

// The permissions that the Keys service requires.
var (
	changesKeys = need{what: "change these keys",
		may: func(g access.Grants, _ *fsm.State, r any) bool {
			req := r.(*leasedv1.SetKeysRequest)
			return !slices.ContainsFunc(req.GetKeys(), func(k *leasedv1.KeySettings) bool {
				return !g.MayChange(req.GetBudget(), k.GetKey())
			})
		}}
	readsKey = need{what: "read this key", may: func(g access.Grants, st *fsm.State, r any) bool {
		req := r.(*leasedv1.GetKeyRequest)
		return mayReadAccount(g, st, req.GetBudget(), req.GetKey(), nil)
	}}
	readsAllKeys = need{what: "read all keys of this budget",
		may: func(g access.Grants, _ *fsm.State, r any) bool {
			return g.MayRead(r.(interface{ GetBudget() string }).GetBudget(), nil)
		}}
)

// GetKey reads the settings of one key.
func (s *keysServer) GetKey(
	ctx context.Context, req *leasedv1.GetKeyRequest,
) (*leasedv1.GetKeyResponse, error) {
	if err := budget.ValidateKey(true, req.GetKey()); err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.GetKeyResponse, error) {
		resp := &leasedv1.GetKeyResponse{}
		_, err := s.readBudget(ctx, req.GetBudget(), func(st *fsm.State, now budget.Instant) {
			k, _ := st.KeySettings(req.GetBudget(), req.GetKey(), now)
			k.Record = st.KeyRecord(req.GetBudget(), req.GetKey())
			resp.Settings = wire.EncodeKeySettings(k)
			k, resp.Sources = st.EffectiveSettings(req.GetBudget(), req.GetKey(), now)
			resp.Effective = wire.EncodeKeySettings(k)
			resp.Dormant = wire.EncodeKeySettings(st.DormantSettings(req.GetBudget(), req.GetKey(), now))
		})
		if err != nil {
			return nil, err
		}
		return resp, nil
	}
	return call(ctx, s.Server, leasedv1.Keys_GetKey_FullMethodName, req, decide)
}

// ListKeySettings reads one page of the keys that have settings, or of those that have records.
func (s *keysServer) ListKeySettings(
	ctx context.Context, req *leasedv1.ListKeySettingsRequest,
) (*leasedv1.ListKeySettingsResponse, error) {
	decide := func(ctx context.Context) (*leasedv1.ListKeySettingsResponse, error) {
		done, err := s.beginLarge(ctx)
		if err != nil {
			return nil, err
		}
		defer done()
		var page []budget.KeySettings
		resp := &leasedv1.ListKeySettingsResponse{}
		_, err = s.readBudget(ctx, req.GetBudget(), func(st *fsm.State, now budget.Instant) {
			switch {
			case req.GetRecords():
				page, resp.Next = st.ListKeyRecords(req.GetBudget(), req.GetCursor(), recordsPerPage)
			case req.GetDormant():
				page, resp.Next = st.ListDormantSettings(req.GetBudget(), req.GetCursor(), keysPerPage, now)
			default:
				page, resp.Next = st.ListKeySettings(req.GetBudget(), req.GetCursor(), keysPerPage, now)
			}
		})
		if err != nil {
			return nil, err
		}
		for _, k := range page {
			resp.Keys = append(resp.Keys, wire.EncodeKeySettings(k))
		}
		return resp, nil
	}
	return call(ctx, s.Server, leasedv1.Keys_ListKeySettings_FullMethodName, req, decide)
}

// CountKeys counts the keys that have settings.
func (s *keysServer) CountKeys(
	ctx context.Context, req *leasedv1.CountKeysRequest,
) (*leasedv1.CountKeysResponse, error) {
	decide := func(ctx context.Context) (*leasedv1.CountKeysResponse, error) {
		var counts fsm.KeyCounts
		_, err := s.readBudget(ctx, req.GetBudget(), func(st *fsm.State, _ budget.Instant) {
			counts = st.KeyCounts(req.GetBudget())
		})
		if err != nil {
			return nil, err
		}
		resp := &leasedv1.CountKeysResponse{Keys: uint64(counts.Keys), Blocked: uint64(counts.Blocked),
			Plans: map[string]uint64{}, Capacity: encodeCapacity(counts),
			DormantPlans: map[string]uint64{}, DormantOverrides: uint64(counts.DormantOverrides)}
		for _, n := range counts.Overrides {
			resp.Overrides = append(resp.Overrides, uint64(n))
		}
		for plan, n := range counts.Plans {
			resp.Plans[plan] = uint64(n)
		}
		for plan, n := range counts.DormantPlans {
			resp.DormantPlans[plan] = uint64(n)
		}
		return resp, nil
	}
	return call(ctx, s.Server, leasedv1.Keys_CountKeys_FullMethodName, req, decide)
}

func encodeCapacity(counts fsm.KeyCounts) *leasedv1.KeyCapacity {
	return &leasedv1.KeyCapacity{Max: fsm.MaxKeys, Free: uint64(max(0, counts.Room)),
		FreeForBlocks: uint64(max(0, counts.BlockRoom)), MaxOverrides: fsm.MaxKeyOverrides,
		FreeOverrides: uint64(max(0, counts.OverrideRoom))}
}

// readBudget returns the named budget, and calls read with the same confirmed state. The error is
// a gRPC status.
func (s *keysServer) readBudget(
	ctx context.Context, name string, read func(*fsm.State, budget.Instant),
) (b fsm.BudgetStatus, err error) {
	if err := checkName("budget", name); err != nil {
		return b, invalid(err)
	}
	found := false
	err = s.coordinator.Read(ctx, func(st *fsm.State, now budget.Instant) {
		if named := st.BudgetsNamed([]string{name}, now); len(named) == 1 {
			b, found = named[0], true
			read(st, now)
		}
	})
	switch {
	case err != nil:
		return b, toStatus(err)
	case !found:
		return b, refusal(fsm.Result{Code: fsm.CodeUnknownBudget}, fmt.Sprintf("budget %q", name))
	}
	return b, nil
}
