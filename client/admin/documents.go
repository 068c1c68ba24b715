package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/documents"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// MergeOptions configure Merge.
type MergeOptions struct {
	DryRun bool
	// Conditions apply to the first change.
	Conditions []Condition
	// OnPage, if set, is called after each response.
	OnPage func(MergePage)
}

// MergePage is what Merge does to some keys.
type MergePage struct {
	Changes []documents.KeyChange
	// Kept describes the settings of others that stay, against what the text's author may expect.
	Kept []string
}

// MergeResult describes the outcome of Merge.
type MergeResult struct {
	PutResult
	Outcome documents.Outcome
	// Before and After are the definitions. Before is zero if the budget is created.
	Before, After budget.Budget
	// Replaced are the settings of others that the definition loses or changes, and Kept those that it
	// keeps although the text differs or lacks them.
	Replaced, Kept []string
	// UsageWarnings and UsageNotes describe what a dry run's edit would do to usage. They need
	// cluster version 10, and the permission to read all keys.
	UsageWarnings, UsageNotes []string
	// ChangedKeys counts the keys whose settings change. AddedKeys is the growth of those with any.
	ChangedKeys, AddedKeys int
	// Writes says that something is stored, perhaps only the document. Unrecorded says that it is not,
	// for lack of permission, which is no error while the settings are as the text says.
	Writes, Unrecorded bool
	// Repeated says that a request was sent again, so the result may lack what its first attempt did.
	Repeated bool
	// Forbidden is the error with which the real call would fail, in a dry run.
	Forbidden error
}

// Merge replaces a source's document about a budget: see package documents. The definition and the
// first 1,000 keys change atomically, and so does each further page. After an error the result has
// what was done, and calling Merge again completes it. It fails like PutBudget and SetKeys.
func (c *Client) Merge(
	ctx context.Context, w documents.Write, o MergeOptions,
) (result MergeResult, err error) {
	name := w.Budget.Name
	req := &leasedv1.MergeRequest{
		Source: wire.EncodeDocumentSource(documents.Header{Source: w.Source}),
		Budget: wire.EncodeBudget(w.Budget), Defaults: w.Defaults, Fields: uint32(w.Fields),
		Renew: w.Renew, Prune: w.Prune, PruneKeys: w.PruneKeys, Unblock: w.Unblock, Guest: w.Guest,
		Remove: w.Remove, Expect: expected(o.Conditions), DryRun: o.DryRun}
	keys := slices.SortedFunc(slices.Values(w.Keys),
		func(a, b budget.KeySettings) int { return cmp.Compare(a.Key, b.Key) })
	for isFirst, done := true, false; !done && err == nil; isFirst = false {
		for len(keys) > 0 && keys[0].Key <= req.GetAfter() {
			keys = keys[1:]
		}
		setPage(req, keys)
		var resp *leasedv1.MergeResponse
		if resp, err = c.sendMerge(ctx, req, &result.Repeated); err != nil {
			break
		}
		var page MergePage
		if page, err = result.add(resp, isFirst || w.Remove); o.OnPage != nil {
			o.OnPage(page)
		}
		if result.Changed && !o.DryRun {
			req.Expect = 0
		}
		req.After, done = resp.GetNext(), resp.GetDone()
	}
	if !o.DryRun && (err == nil || result.Changed) {
		c.confirm(ctx, result.change(name, ""))
	}
	return result, rpc.Named("put budget", name, asConflict(err))
}

// setPage puts as many of the first keys into a request as fit.
func setPage(req *leasedv1.MergeRequest, keys []budget.KeySettings) {
	const tagBytes = 4 // of an element of a list
	req.Keys = nil
	for size := proto.Size(req); len(req.Keys) < min(len(keys), maxBatchKeys); {
		k := wire.EncodeKeySettings(keys[len(req.Keys)])
		size += proto.Size(k) + tagBytes
		if size > maxBatchBytes && len(req.Keys) > 0 {
			break
		}
		req.Keys = append(req.Keys, k)
	}
	req.More = len(req.Keys) < len(keys)
}

func (c *Client) sendMerge(
	ctx context.Context, req *leasedv1.MergeRequest, repeated *bool,
) (resp *leasedv1.MergeResponse, err error) {
	isRetry := false
	err = c.call(ctx, func(ctx context.Context, node *rpc.Node) (err error) {
		*repeated, isRetry = *repeated || isRetry, true
		resp, err = leasedv1.NewDocumentsClient(node).Merge(ctx, req)
		if status.Code(err) == codes.Unimplemented {
			return &rpc.Refusal{Err: ErrUnsupported, Message: "a node runs release 0.5.0, and cannot " +
				"merge this release's budgets: upgrade the nodes first"}
		}
		return err
	})
	return resp, err
}

// add adds a response to the result. isMain says that the response is about the definition.
func (r *MergeResult) add(resp *leasedv1.MergeResponse, isMain bool) (page MergePage, err error) {
	if isMain {
		r.Outcome = documents.Outcome(resp.GetOutcome())
		r.Replaced, r.Kept = resp.GetReplaced(), resp.GetKept()
		r.UsageWarnings, r.UsageNotes = resp.GetUsageWarnings(), resp.GetUsageNotes()
		r.Created = resp.GetBefore() == nil && resp.GetAfter() != nil
		if resp.GetBefore() != nil {
			r.Before, err = wire.DecodeBudget(resp.GetBefore())
		}
		if r.After = r.Before; resp.GetAfter() != nil && err == nil {
			r.After, err = wire.DecodeBudget(resp.GetAfter())
		}
	}
	for _, in := range resp.GetKeys() {
		before, beforeErr := wire.DecodeKeySettings(in.GetBefore())
		after, afterErr := wire.DecodeKeySettings(in.GetAfter())
		page.Changes = append(page.Changes, documents.KeyChange{Before: before, After: after,
			Effect: documents.Effect(in.GetEffect()), Fields: budget.KeyFields(in.GetFields())})
		err = cmp.Or(err, beforeErr, afterErr)
	}
	if text := resp.GetForbidden(); text != "" && r.Forbidden == nil {
		r.Forbidden = &rpc.Refusal{Err: ErrNotAllowed, Message: text}
	}
	page.Kept = resp.GetKeptKeys()
	r.ChangedKeys += len(page.Changes)
	r.AddedKeys += int(resp.GetAddedKeys())
	r.Changed = r.Changed || resp.GetAfter() != nil || r.ChangedKeys > 0 ||
		r.Outcome == documents.Deleted
	r.Revision = resp.GetRevision()
	r.Complies = max(r.Complies, time.Duration(resp.GetCompliesNanos()))
	r.Writes, r.Unrecorded = r.Writes || resp.GetWrites(), r.Unrecorded || resp.GetUnrecorded()
	return page, err
}

// Origins returns who has written each setting of a budget, and of a key unless it is empty. It
// returns none if only commands have. The errors are those of GetBudget.
func (c *Client) Origins(ctx context.Context, name, key string) ([]documents.Origin, error) {
	req := &leasedv1.GetBudgetRequest{Name: name, Key: key, Origins: true}
	var resp *leasedv1.GetBudgetResponse
	err := c.call(ctx, func(ctx context.Context, node *rpc.Node) (err error) {
		resp, err = node.Budgets().GetBudget(ctx, req)
		return err
	})
	var origins []documents.Origin
	for _, in := range resp.GetOrigins() {
		o := documents.Origin{Setting: in.GetSetting(), Sources: []documents.Source{},
			Dormant: in.GetDormant()}
		for _, s := range in.GetSources() {
			o.Sources = append(o.Sources, wire.DecodeDocumentSource(s).Source)
		}
		origins = append(origins, o)
	}
	return origins, rpc.Named("get budget", name, err)
}
