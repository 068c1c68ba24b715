package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/documents"
	"github.com/leased-io/leased/internal/errtext"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// documentsServer merges the documents of sources.
type documentsServer struct {
	leasedv1.UnimplementedDocumentsServer
	*Server
}

var _ leasedv1.DocumentsServer = (*documentsServer)(nil)

// Merge replaces a source's document, or reports what that would do.
func (s *documentsServer) Merge(
	ctx context.Context, req *leasedv1.MergeRequest,
) (*leasedv1.MergeResponse, error) {
	r, err := parseMerge(req)
	if err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.MergeResponse, error) {
		for { // each repetition follows a commit, and the call has a deadline
			resp, err := s.mergeOnce(ctx, r, req.GetExpect())
			if !errors.Is(err, errMergeOutdated) {
				return resp, err
			}
		}
	}
	return call(ctx, s.Server, leasedv1.Documents_Merge_FullMethodName, req, decide)
}

// errMergeOutdated says that the budget has changed between a merge and its commit.
var errMergeOutdated = errors.New("the merge is outdated")

func (s *documentsServer) mergeOnce(
	ctx context.Context, r fsm.MergeRequest, expect uint64,
) (*leasedv1.MergeResponse, error) {
	resp := &leasedv1.MergeResponse{}
	m, err := s.readMerge(ctx, r, resp)
	if err != nil {
		return nil, err
	}
	resp.Revision = m.Revision
	cmd, denied, err := s.chooseCommand(ctx, m, resp)
	what := fmt.Sprintf("put budget %q", r.Budget.Name)
	switch {
	case err != nil:
		return nil, toStatus(err)
	case denied != finding{} && r.DryRun:
		resp.Forbidden = denied.err(provenOf(ctx), s.coordinator.Rights()).Error()
	case denied != finding{}:
		_, err = s.coordinator.refuse(ctx, denied)
		return nil, toStatus(err)
	}
	changes := m.Changed || len(m.KeyChanges) > 0
	if changes && expect != 0 && expect != cmp.Or(m.Revision, fsm.ExpectAbsent) {
		return nil, refusal(fsm.Result{Code: fsm.CodeConflict, Revision: m.Revision}, what)
	}
	if resp.Writes = cmd != nil; resp.Writes && !r.DryRun {
		if changes && expect != 0 {
			setExpect(cmd, expect)
		}
		res, err := s.commit(ctx, *cmd, what)
		if res.Code == fsm.CodeConflict {
			return nil, errMergeOutdated
		} else if err != nil {
			return nil, err
		}
		resp.Revision, resp.CompliesNanos = res.Revision, int64(res.Complies)
		if cmd == m.Definition && m.Keys != nil { // the next request confirms the page, or writes it
			m.Next, m.Done, m.KeptKeys = r.After, false, nil
			if res.Keys == 0 {
				m.KeyChanges, m.AddedKeys = nil, 0
			}
		}
	}
	encodeMerge(resp, m)
	return resp, nil
}

// readMerge merges a request into a confirmed state. On the first page of a dry run, it adds the
// effects on usage to resp. The error is a gRPC status.
func (s *documentsServer) readMerge(
	ctx context.Context, r fsm.MergeRequest, resp *leasedv1.MergeResponse,
) (m fsm.Merge, _ error) {
	g, err := s.grants(ctx)
	if err != nil {
		return m, err
	}
	name, res, denied := r.Budget.Name, fsm.Result{}, finding{}
	err = s.coordinator.Read(ctx, func(st *fsm.State, now budget.Instant) {
		if !g.MaySee(name) && !seesAny(g, st.Below(name)) {
			denied = lacks("change", name)
		} else if m, res = st.Merge(r); m.Next != "" && !g.MayRead(name, nil) {
			denied = finding{what: readsAllKeys.what}
		} else if r.DryRun && r.After == "" && res.Code == fsm.CodeDone && g.MayRead(name, nil) {
			resp.UsageWarnings, resp.UsageNotes = describeUsage(m.Budget, st.Preview(m, now))
		}
	})
	if err == nil && denied != (finding{}) {
		_, err = s.coordinator.refuse(ctx, denied)
	}
	if err != nil {
		return m, toStatus(err)
	}
	if res.Code != fsm.CodeDone {
		res.Detail = errtext.NameLimits(res.Detail, m.Budget.Limits)
		return m, refusal(res, fmt.Sprintf("put budget %q", name))
	}
	return m, nil
}

// chooseCommand returns the command to propose, if any, and what keeps the caller from it. A caller
// that may not store its document does without, as long as that changes no setting.
func (s *documentsServer) chooseCommand(
	ctx context.Context, m fsm.Merge, resp *leasedv1.MergeResponse,
) (*fsm.Command, finding, error) {
	isNeeded := [...]bool{m.Changed, len(m.KeyChanges) > 0}
	for i, cmd := range [...]*fsm.Command{m.Definition, m.Keys} {
		if cmd == nil {
			continue
		}
		findings, err := s.coordinator.judge(ctx, []fsm.Command{*cmd})
		if err != nil || findings[0] == (finding{}) || isNeeded[i] {
			return cmd, findings[0], err
		}
		resp.Unrecorded = true
	}
	return nil, finding{}, nil
}

// setExpect makes a command conditional on the budget's revision.
func setExpect(cmd *fsm.Command, revision uint64) {
	if cmd.PutBudget != nil {
		cmd.PutBudget.Expect = revision
	} else if cmd.SetKeys != nil {
		cmd.SetKeys.Expect = revision
	}
}

func encodeMerge(resp *leasedv1.MergeResponse, m fsm.Merge) {
	resp.Next, resp.Done, resp.Outcome = m.Next, m.Done, uint32(m.Outcome)
	resp.KeptKeys, resp.AddedKeys = m.KeptKeys, int64(m.AddedKeys)
	if m.Before.Name != "" {
		resp.Before = wire.EncodeBudget(m.Before)
	}
	if m.Changed && m.Outcome == documents.Written {
		resp.After = wire.EncodeBudget(m.Budget)
	}
	for _, o := range m.Replaced {
		resp.Replaced = append(resp.Replaced, o.String())
	}
	for _, o := range m.Kept {
		resp.Kept = append(resp.Kept, o.String())
	}
	for _, k := range m.KeyChanges {
		resp.Keys = append(resp.Keys, &leasedv1.KeyChange{Before: wire.EncodeKeySettings(k.Before),
			After: wire.EncodeKeySettings(k.After), Effect: uint32(k.Effect), Fields: uint32(k.Fields)})
	}
}

// parseMerge rejects what is invalid in any state.
func parseMerge(req *leasedv1.MergeRequest) (r fsm.MergeRequest, err error) {
	r = fsm.MergeRequest{After: req.GetAfter(), More: req.GetMore(), DryRun: req.GetDryRun()}
	r.Write = documents.Write{Source: wire.DecodeDocumentSource(req.GetSource()).Source,
		Budget: budget.Budget{Name: req.GetBudget().GetName()}, Defaults: req.GetDefaults(),
		Fields: budget.KeyFields(req.GetFields()) & budget.KeyAll, Renew: req.GetRenew(),
		Prune: req.GetPrune(), PruneKeys: req.GetPruneKeys(), Unblock: req.GetUnblock(),
		Guest: req.GetGuest(), Remove: req.GetRemove()}
	if !r.Remove {
		r.Budget, err = parsePutBudget(&leasedv1.PutBudgetRequest{Budget: req.GetBudget()})
		r.Budget.Owner, r.Budget.Sources = budget.Owner{}, nil
	}
	err = cmp.Or(err, wire.CheckKnown("merge", req), checkName("budget.name", r.Budget.Name),
		r.Source.Validate())
	if n := len(req.GetKeys()); err == nil && (n > fsm.MaxKeysPerCommand || n == 0 && r.More) {
		err = fmt.Errorf("keys: has %d entries, must have 1..%d", n, fsm.MaxKeysPerCommand)
	}
	for i, last := 0, r.After; i < len(req.GetKeys()) && err == nil; i++ {
		var k budget.KeySettings
		k, err = wire.DecodeKeySettings(req.GetKeys()[i])
		if err = cmp.Or(err, k.Validate(r.Budget)); err == nil && k.Key <= last {
			err = errors.New("is out of order")
		}
		if err != nil {
			return r, fmt.Errorf("key %s: %s", budget.Quote(k.Key),
				errtext.NameLimits(err.Error(), r.Budget.Limits))
		}
		r.Keys, last = append(r.Keys, k.Canonical(r.Budget)), k.Key
	}
	return r, err
}

// addSources adds the documents of a budget to its status.
func addSources(resp *leasedv1.GetBudgetResponse, st *fsm.State) *leasedv1.GetBudgetResponse {
	for _, h := range st.Documents(resp.GetBudget().GetName()) {
		resp.Documents = append(resp.Documents, wire.EncodeDocumentSource(h))
	}
	return resp
}

func encodeOrigins(origins []documents.Origin) (out []*leasedv1.Origin) {
	for _, o := range origins {
		one := &leasedv1.Origin{Setting: o.Setting, Dormant: o.Dormant}
		for _, s := range o.Sources {
			one.Sources = append(one.Sources, wire.EncodeDocumentSource(documents.Header{Source: s}))
		}
		out = append(out, one)
	}
	return out
}
