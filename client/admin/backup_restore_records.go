package admin

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

const (
	// maxLoadAccounts is the number of accounts that one LoadUsage RPC accepts.
	maxLoadAccounts = 2048
	// maxLoadBytes keeps a batch well below wire.MaxRequest.
	maxLoadBytes = wire.MaxRequest / 2
)

// age returns how long ago the backup's durations began to count.
func (r *restorer) age() time.Duration {
	if r.backup.Taken.IsZero() {
		return 0
	}
	return max(0, time.Since(r.backup.Taken))
}

// remaining returns what is left of a duration in which 0 means no end, and false if nothing is.
func remaining(d, age time.Duration) (time.Duration, bool) {
	if d == 0 {
		return 0, true
	}
	return max(0, d-age), d > age
}

// recordsOf returns the records of one budget.
func recordsOf[T record[T]](list []T, name string) []T {
	list = list[sort.Search(len(list), func(i int) bool { return list[i].budgetName() >= name }):]
	return list[:sort.Search(len(list), func(i int) bool { return list[i].budgetName() > name })]
}

func (r *restorer) report(done int) {
	if b := r.backup; r.options.Progress != nil {
		r.options.Progress(done, len(b.Overrides)+len(b.Keys)+len(b.KeyRecords)+len(b.Usage)+
			len(b.VirtualKeys)+b.Ledger.Len())
	}
}

// restoreRecords restores the overrides, key settings and usage of a budget. Usage comes last,
// because the token bucket of a key depends on its settings.
func (r *restorer) restoreRecords(ctx context.Context, b budget.Budget) error {
	for _, o := range recordsOf(r.backup.Overrides, b.Name) {
		if err := r.restoreOverride(ctx, b.Name, o.KeyOverride); err != nil {
			return err
		}
		r.done++
	}
	if err := r.restoreKeys(ctx, b.Canonical()); err != nil {
		return err
	}
	if err := r.restoreKeyRecords(ctx, b.Name); err != nil || !r.staged {
		return err
	}
	return r.restoreUsage(ctx, b.Name)
}

// restoreOverride sets an override unless it has expired. One that the cluster rejects is skipped
// and reported, since no retry could complete the restore otherwise.
func (r *restorer) restoreOverride(ctx context.Context, name string, o budget.KeyOverride) error {
	left, lasts := remaining(o.For, r.age())
	if !lasts {
		return nil
	}
	_, err := r.client.SetLimit(ctx, name, LimitSetting{Metric: o.Metric, Per: o.Per, Kind: o.Kind,
		Amount: o.Amount, Burst: o.Burst, For: left})
	if errors.Is(err, ErrInvalid) {
		r.result.Skipped = append(r.result.Skipped,
			fmt.Sprintf("the override of %s to %d: %v", o.Metric, o.Amount, err))
		r.reportSkippedBlock(name, "", o)
		return nil
	}
	r.report(r.done)
	return err
}

// reportSkippedBlock reports a skipped override if it is an unexpired block, because the restored
// cluster admits requests that the source denied.
func (r *restorer) reportSkippedBlock(name, key string, o budget.KeyOverride) {
	if _, lasts := remaining(o.For, r.age()); !lasts || o.Amount != 0 {
		return
	}
	target := "budget " + name
	if key != "" {
		target = fmt.Sprintf("key %q of %s", key, target)
	}
	r.result.Skipped = append(r.result.Skipped,
		fmt.Sprintf("an override of 0, which no longer blocks %s for %s", o.Metric, target))
}

func (r *restorer) restoreKeys(ctx context.Context, b budget.Budget) error {
	records, age := recordsOf(r.backup.Keys, b.Name), r.age()
	defer func() { r.done += len(records) }()
	var keys, blocks []budget.KeySettings
	var ambiguous []string
	for _, stored := range records {
		record, skipped := stored.SplitAmbiguous(b.Limits)
		for _, o := range skipped {
			r.reportSkippedBlock(b.Name, record.Key, o)
		}
		if len(skipped) > 0 {
			ambiguous = append(ambiguous, record.Key)
		}
		k := budget.KeySettings{Key: record.Key, Plan: record.Plan}
		if record.Blocked {
			k.BlockedFor, k.Blocked = remaining(record.BlockedFor, age)
		}
		for _, o := range record.Overrides {
			if left, lasts := remaining(o.For, age); lasts {
				k.Overrides = append(k.Overrides, budget.KeyOverride{LimitAmount: o.LimitAmount, For: left})
			}
		}
		if k.Plan == "" && len(k.Overrides) == 0 {
			blocks = append(blocks, k)
		} else {
			keys = append(keys, k)
		}
	}
	if len(ambiguous) > 0 {
		r.result.Skipped = append(r.result.Skipped, fmt.Sprintf("overrides of keys (%d, such as %q) "+
			"on limits of budget %s that differ only in align or zone",
			len(ambiguous), ambiguous[0], b.Name))
	}
	// Mere blocks have a reserve beyond the table's capacity, so they come last. Outside a staged
	// restore the limits may open meanwhile, so they come first.
	batches, sent := [...][]budget.KeySettings{keys, blocks}, r.done
	if !r.staged {
		batches[0], batches[1] = blocks, keys
	}
	for _, batch := range batches {
		if len(batch) == 0 {
			continue
		}
		options := SetKeysOptions{Progress: func(done, _ int) { r.report(sent + done) }}
		if _, err := r.client.SetKeys(ctx, b.Name, batch, options); err != nil {
			return err
		}
		sent += len(batch)
	}
	return nil
}

func (r *restorer) restoreUsage(ctx context.Context, name string) error {
	const accountOverhead, chargeOverhead = 32, 20 // upper bounds of the encoded tags and numbers
	for records := recordsOf(r.backup.Usage, name); len(records) > 0; {
		var batch []budget.CarriedUsage
		age, size := r.age(), 0
		for ; len(records) > 0 && len(batch) < maxLoadAccounts && size < maxLoadBytes; r.done++ {
			if u := records[0].Aged(age); len(u.Charges) > 0 {
				batch = append(batch, u)
				size += accountOverhead + len(u.Key) + chargeOverhead*len(u.Charges)
			}
			records = records[1:]
		}
		req := &leasedv1.LoadUsageRequest{Backup: r.result.ID, Budget: name,
			Usage: wire.EncodeCarried(batch)}
		err := r.client.call(ctx, func(ctx context.Context, node *rpc.Node) error {
			_, err := leasedv1.NewRecoveryClient(node).LoadUsage(ctx, req)
			return err
		})
		if err != nil {
			return err
		}
		r.report(r.done)
	}
	return nil
}
