package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

const (
	// maxBatchKeys is the number of keys that one SetKeys RPC accepts.
	maxBatchKeys = 1000
	// maxBatchBytes keeps a batch of long keys well below wire.MaxRequest.
	maxBatchBytes = wire.MaxRequest / 2
	// batchesInFlight hides the commit latency without filling the leader's queue.
	batchesInFlight = 4
	// maxKeySamples is the number of changes that SetKeysOptions.Sample receives.
	maxKeySamples = 10
)

// SetKeysOptions configure SetKeys. The callbacks are never called concurrently.
type SetKeysOptions struct {
	// Fields selects the settings to replace; a key keeps the others. 0 means budget.KeyAll.
	// With budget.KeyRecord, a key whose record changes counts as changed.
	Fields budget.KeyFields
	// DryRun runs all checks and counts the changes, but changes nothing.
	DryRun bool
	// Revision, unless it is 0, is the revision that the budget must have. If the keys need several
	// batches, it is checked only before the first write.
	Revision uint64
	// Progress, if set, is called after each response with the number of keys that are done. That is
	// 0 while the keys are checked, except in a dry run.
	Progress func(done, total int)
	// Sample, if set, is called after the checks for the first ten keys whose settings change.
	Sample func(before, after budget.KeySettings)
}

// SetKeys replaces settings of keys of the named budget, and returns how many keys changed. Each
// key may occur once. Settings with only Key set remove those of the key.
//
// SetKeys first checks all keys, the permission and the capacity, and changes nothing if a check
// fails. It then writes batches of up to 1,000 keys, each atomically. If it fails after that, some
// batches may have been written. Calling it again is safe, and writes only the remaining batches.
//
// Errors match ErrInvalid, ErrUnknownBudget, ErrNotAllowed, ErrFull, ErrConflict, ErrUnsupported,
// ErrClosed, or ErrUnavailable together with ctx's error.
func (c *Client) SetKeys(
	ctx context.Context, budgetName string, keys []budget.KeySettings, o SetKeysOptions,
) (changed int, err error) {
	o.Fields = cmp.Or(o.Fields, budget.KeyAll)
	w := &keyWriter{client: c, budget: budgetName, options: o, total: len(keys)}
	if err = w.split(keys); err == nil {
		changed, err = w.check(ctx)
	}
	if err == nil && !o.DryRun {
		// No key changes if an earlier attempt or call has taken effect, but its response was lost.
		changed, err = w.write(ctx)
		if o.Fields != budget.KeyRecord && (changed > 0 || err == nil && len(keys) > 0) {
			c.confirm(ctx, changeOfKeys(budgetName, keys))
		}
	}
	return changed, rpc.Named("set keys of budget", budgetName, err)
}

// keyWriter is the state of one SetKeys call.
type keyWriter struct {
	client  *Client
	budget  string
	options SetKeysOptions
	total   int
	batches []*keyBatch

	mu   sync.Mutex
	done int
}

// keyBatch is the keys of one RPC.
type keyBatch struct {
	keys []budget.KeySettings
	resp *leasedv1.SetKeysResponse // of the last RPC; nil if it failed
}

// split divides the keys into batches, and rejects malformed and repeated keys.
func (w *keyWriter) split(keys []budget.KeySettings) error {
	const keyOverhead, overrideOverhead = 32, 64 // upper bounds of the encoded tags and numbers
	if w.options.Fields&^(budget.KeyAll|budget.KeyRecord) != 0 {
		return rpc.Invalidf("fields: %d is not a combination of KeyPlan, KeyBlock, KeyOverrides and "+
			"KeyRecord", w.options.Fields)
	}
	seen := make(map[string]struct{}, len(keys))
	first, bytes := 0, 0
	for i, k := range keys {
		if err := budget.ValidateKey(true, k.Key); err != nil {
			return rpc.Invalidf("%w", err)
		}
		if seen[k.Key] = struct{}{}; len(seen) <= i {
			return rpc.Invalidf("key %s occurs more than once", budget.Quote(k.Key))
		}
		bytes += keyOverhead + len(k.Key) + len(k.Plan) + len(k.Record)
		for _, o := range k.Overrides {
			bytes += overrideOverhead + len(o.Metric)
		}
		if end := i + 1; end == len(keys) || end-first == maxBatchKeys || bytes >= maxBatchBytes {
			w.batches = append(w.batches, &keyBatch{keys: keys[first:end]})
			first, bytes = end, 0
		}
	}
	return nil
}

// check sends every batch as a dry run, and returns the number of keys that would change.
func (w *keyWriter) check(ctx context.Context) (changed int, err error) {
	if err := w.send(ctx, w.batches, true); err != nil {
		return 0, err
	}
	var added, blocks, overrides uint64
	var capacity *leasedv1.KeyCapacity
	for _, b := range w.batches {
		changed += int(b.resp.GetChanged())
		added += uint64(b.resp.GetAdded())
		blocks += uint64(b.resp.GetAddedBlocks())
		overrides += uint64(b.resp.GetAddedOverrides())
		capacity = b.resp.GetCapacity()
	}
	free := capacity.GetFree()
	if blocks == added {
		free = capacity.GetFreeForBlocks()
	}
	if added > free {
		return 0, &rpc.Refusal{Err: ErrFull, Message: fmt.Sprintf("keys: at most %d keys can have "+
			"settings; this change adds %d, and %d more fit: clear unused keys first", capacity.GetMax(),
			added, free)}
	}
	if overrides > capacity.GetFreeOverrides() {
		return 0, &rpc.Refusal{Err: ErrFull, Message: fmt.Sprintf("overrides: keys can have at most %d "+
			"overrides; this change adds %d, and %d more fit: use plans instead",
			capacity.GetMaxOverrides(), overrides, capacity.GetFreeOverrides())}
	}
	return changed, w.reportSamples()
}

func (w *keyWriter) reportSamples() error {
	reported := 0
	for _, b := range w.batches {
		for _, in := range b.resp.GetSamples() {
			if reported++; w.options.Sample == nil || reported > maxKeySamples {
				return nil
			}
			before, err := wire.DecodeKeySettings(in)
			if err != nil {
				return err
			}
			i := slices.IndexFunc(b.keys, func(k budget.KeySettings) bool { return k.Key == before.Key })
			if i >= 0 {
				w.options.Sample(before, before.Merge(b.keys[i], w.options.Fields))
			}
		}
	}
	return nil
}

// write sends the batches in which the check found a change, or a key that a source has written.
func (w *keyWriter) write(ctx context.Context) (changed int, err error) {
	var pending []*keyBatch
	for _, b := range w.batches {
		if b.resp.GetChanged() > 0 || b.resp.GetOverlapsSource() {
			pending, b.resp = append(pending, b), nil
		} else {
			w.advance(len(b.keys))
		}
	}
	err = w.send(ctx, pending, false)
	for _, b := range pending {
		changed += int(b.resp.GetChanged())
	}
	if err != nil && len(w.batches) > 1 {
		err = fmt.Errorf("stopped after %d of %d keys: %w", w.done, w.total, err)
	}
	return changed, err
}

// send sends batches concurrently, and stops at the first error.
func (w *keyWriter) send(ctx context.Context, batches []*keyBatch, dryRun bool) error {
	return forEach(ctx, len(batches), batchesInFlight, func(ctx context.Context, i int) error {
		if err := w.sendBatch(ctx, batches[i], dryRun); err != nil {
			return asConflict(err)
		}
		if dryRun == w.options.DryRun {
			w.advance(len(batches[i].keys))
		} else {
			w.advance(0)
		}
		return nil
	})
}

func (w *keyWriter) sendBatch(ctx context.Context, b *keyBatch, dryRun bool) error {
	fields := w.options.Fields
	req := &leasedv1.SetKeysRequest{Budget: w.budget, DryRun: dryRun,
		SetPlan: fields&budget.KeyPlan != 0, SetBlock: fields&budget.KeyBlock != 0,
		SetOverrides: fields&budget.KeyOverrides != 0, SetRecord: fields&budget.KeyRecord != 0}
	if dryRun || len(w.batches) == 1 {
		req.Expect = w.options.Revision
	}
	for _, k := range b.keys {
		if !req.GetSetRecord() {
			k.Record = "" // it is not written
		}
		req.Keys = append(req.Keys, wire.EncodeKeySettings(k))
	}
	return w.client.call(ctx, func(ctx context.Context, node *rpc.Node) (err error) {
		b.resp, err = leasedv1.NewKeysClient(node).SetKeys(ctx, req)
		return err
	})
}

// advance reports that n more keys are done.
func (w *keyWriter) advance(n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.done += n; w.options.Progress != nil {
		w.options.Progress(w.done, w.total)
	}
}
