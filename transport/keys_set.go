package transport

import (
	"context"
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/errtext"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// maxSamples is the number of changed keys whose current settings a dry run returns.
const maxSamples = 10

// SetKeys replaces settings of keys, or reports what that would change.
func (s *keysServer) SetKeys(
	ctx context.Context, req *leasedv1.SetKeysRequest,
) (*leasedv1.SetKeysResponse, error) {
	set, err := parseSetKeys(req)
	if err != nil {
		return nil, invalid(err)
	}
	what := fmt.Sprintf("set keys of budget %q", set.Budget)
	decide := func(ctx context.Context) (*leasedv1.SetKeysResponse, error) {
		if req.GetDryRun() {
			return s.dryRun(ctx, set, what)
		}
		res, err := s.commit(ctx, fsm.Command{SetKeys: &set}, what)
		if err != nil {
			return nil, err
		}
		return &leasedv1.SetKeysResponse{Revision: res.Revision, Changed: uint32(res.Keys),
			CompliesNanos: int64(res.Complies)}, nil
	}
	return call(ctx, s.Server, leasedv1.Keys_SetKeys_FullMethodName, req, decide)
}

// parseSetKeys rejects what is invalid for any budget, and drops the fields that are not selected.
func parseSetKeys(req *leasedv1.SetKeysRequest) (set fsm.SetKeys, err error) {
	if err := wire.CheckKnown("set keys", req); err != nil {
		return set, err
	}
	if err := checkName("budget", req.GetBudget()); err != nil {
		return set, err
	}
	set = fsm.SetKeys{Budget: req.GetBudget(), Expect: req.GetExpect()}
	if req.GetSetPlan() {
		set.Fields |= budget.KeyPlan
	}
	if req.GetSetBlock() {
		set.Fields |= budget.KeyBlock
	}
	if req.GetSetOverrides() {
		set.Fields |= budget.KeyOverrides
	}
	if req.GetSetRecord() {
		set.Fields |= budget.KeyRecord
	}
	if n := len(req.GetKeys()); n > fsm.MaxKeysPerCommand {
		return set, fmt.Errorf("keys: %d, at most %d", n, fsm.MaxKeysPerCommand)
	}
	set.Keys = make([]budget.KeySettings, len(req.GetKeys()))
	for i, in := range req.GetKeys() {
		k, err := wire.DecodeKeySettings(in)
		if err != nil {
			return set, fmt.Errorf("key %s: %w", budget.Quote(in.GetKey()), err)
		}
		set.Keys[i] = budget.KeySettings{}.Merge(k, set.Fields)
	}
	return set, set.Validate()
}

// dryRun validates a command against the current state, and counts what it would change.
func (s *keysServer) dryRun(
	ctx context.Context, set fsm.SetKeys, what string,
) (*leasedv1.SetKeysResponse, error) {
	resp := &leasedv1.SetKeysResponse{}
	current := make([]budget.KeySettings, len(set.Keys))
	dormant := make([][]budget.KeyOverride, len(set.Keys))
	var counts fsm.KeyCounts
	b, err := s.readBudget(ctx, set.Budget, func(st *fsm.State, now budget.Instant) {
		counts = st.KeyCounts(set.Budget)
		for i, k := range set.Keys {
			current[i] = st.StoredSettings(set.Budget, k.Key, now)
			dormant[i] = st.DormantSettings(set.Budget, k.Key, now).Overrides
			current[i].Key, current[i].Record = k.Key, st.KeyRecord(set.Budget, k.Key)
		}
	})
	switch {
	case err != nil:
		return nil, err
	case set.Expect != 0 && set.Expect != b.Revision:
		return nil, refusal(fsm.Result{Code: fsm.CodeConflict, Revision: b.Revision}, what)
	}
	resp.Revision, resp.Capacity = b.Revision, encodeCapacity(counts)
	for i, k := range set.Keys {
		checked, def := k, b.Budget
		if k.Plan == current[i].Plan && def.Keyed { // a key may keep a dormant plan
			checked.Plan = ""
		}
		def.Keyed = def.Keyed || k.Empty() && counts.Keys > 0 // dormant settings may be removed
		if err := checked.Validate(def); err != nil {
			return nil, invalid(fmt.Errorf("key %s: %s", budget.Quote(k.Key),
				errtext.NameLimits(err.Error(), b.Budget.Limits)))
		}
		resp.OverlapsSource = resp.OverlapsSource || current[i].Record != ""
		k = k.Canonical(b.Budget)
		if !k.Clears(set.Fields) {
			k.Overrides = append(k.Overrides, dormant[i]...)
		}
		next := current[i].Merge(k, set.Fields)
		if next.Equal(current[i]) {
			if next.Record != current[i].Record {
				resp.Changed++
			}
			continue
		}
		if resp.Changed++; len(resp.Samples) < maxSamples {
			current[i].Record = ""
			resp.Samples = append(resp.Samples, wire.EncodeKeySettings(current[i]))
		}
		if more := len(next.Overrides) - len(current[i].Overrides); more > 0 && hasAmount(next) {
			resp.AddedOverrides += uint32(more)
		}
		if current[i].Empty() {
			resp.Added++
			if next.Plan == "" && !hasAmount(next) {
				resp.AddedBlocks++
			}
		}
	}
	return resp, nil
}

// hasAmount reports whether a key has an override that is not a block.
func hasAmount(k budget.KeySettings) bool {
	return slices.ContainsFunc(k.Overrides, func(o budget.KeyOverride) bool { return o.Amount > 0 })
}
