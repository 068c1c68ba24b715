package admin

import (
	"context"
	"slices"

	"github.com/leased-io/leased/budget"
)

// hasSources reports whether a budget of the backup has sources, or a key has a record.
func (b Backup) hasSources() bool {
	return len(b.KeyRecords) > 0 ||
		slices.ContainsFunc(b.Budgets, func(one budget.Budget) bool { return len(one.Sources) > 0 })
}

// collectKeyRecords must run before the settings are read. A record that is newer than the settings
// would keep its source from writing the missing ones after a restore.
func (r collector) collectKeyRecords(ctx context.Context, name string) error {
	for k, err := range r.client.KeyRecords(ctx, name) {
		if err != nil {
			return err
		}
		r.backup.KeyRecords = append(r.backup.KeyRecords, BackupKey{name, k})
		if len(r.backup.KeyRecords)%keysPerProgress == 0 {
			r.progress(r.records())
		}
	}
	return nil
}

// sourcesToPut returns the sources with which want replaces stored. It removes those that only
// stored has, since they describe a definition that the restore replaces.
func sourcesToPut(want, stored budget.Budget) []budget.Source {
	put := slices.Clone(want.Sources)
	for _, s := range stored.Sources {
		if len(put) < budget.MaxSources &&
			!slices.ContainsFunc(put, func(t budget.Source) bool { return t.Kind == s.Kind }) {
			put = append(put, budget.Source{Kind: s.Kind})
		}
	}
	return put
}

func (r *restorer) restoreKeyRecords(ctx context.Context, name string) error {
	records, sent := recordsOf(r.backup.KeyRecords, name), r.done
	r.done += len(records)
	if len(records) == 0 {
		return nil
	}
	keys := make([]budget.KeySettings, len(records))
	for i, k := range records {
		keys[i] = k.KeySettings
	}
	_, err := r.client.SetKeys(ctx, name, keys, SetKeysOptions{Fields: budget.KeyRecord,
		Progress: func(done, _ int) { r.report(sent + done) }})
	return err
}
