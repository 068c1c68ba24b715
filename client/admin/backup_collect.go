package admin

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

const (
	// backupAttempts bounds how often a backup starts again because a budget was edited meanwhile.
	backupAttempts = 3
	// keysPerProgress is how many keys are read between two progress reports.
	keysPerProgress = 1000
)

// errEdited is returned when a budget changes while its records are read.
var errEdited = &rpc.Refusal{Err: ErrConflict,
	Message: "budgets were edited during each attempt: try again"}

// collector reads the records of a backup.
type collector struct {
	client   *Client
	backup   *Backup
	progress func(records int)
}

// collect adds the records of all budgets to the backup. They are read page by page, so they are
// not a snapshot, but they fit the budgets: otherwise the error is errEdited.
func (r collector) collect(ctx context.Context) error {
	cursor, err := r.collectLedgerPage(ctx, nil)
	if err != nil {
		return err
	}
	listed, err := r.client.Budgets(ctx)
	if err != nil {
		return err
	}
	backedUp := make(map[string]budget.Budget, len(r.backup.Budgets))
	for _, b := range r.backup.Budgets {
		backedUp[b.Name] = b
	}
	read := map[string]bool{}
	for _, st := range listed {
		if _, found := backedUp[st.Budget.Name]; !found {
			continue
		}
		before := r.records()
		if err := r.collectBudget(ctx, st); errors.Is(err, ErrUnknownBudget) {
			return errEdited
		} else if err != nil {
			return err
		}
		if r.records() > before {
			read[st.Budget.Name] = true
		}
		r.progress(r.records())
	}
	for len(cursor) > 0 {
		if cursor, err = r.collectLedgerPage(ctx, cursor); err != nil {
			return err
		}
	}
	for _, c := range slices.Concat(r.backup.Ledger.Credits, r.backup.Ledger.Debts) {
		read[c.Budget] = true
	}
	if len(read) > 0 {
		err = r.checkUnedited(ctx, read, backedUp)
	}
	return err
}

// checkUnedited returns errEdited unless the budgets whose records were read are as in the backup.
func (r collector) checkUnedited(
	ctx context.Context, read map[string]bool, backedUp map[string]budget.Budget,
) error {
	listed, err := r.client.Budgets(ctx)
	if err != nil {
		return err
	}
	for _, st := range listed {
		if read[st.Budget.Name] && st.Budget.Equal(backedUp[st.Budget.Name]) {
			delete(read, st.Budget.Name)
		}
	}
	if len(read) > 0 {
		return errEdited
	}
	return nil
}

func (r collector) records() int {
	return len(r.backup.Overrides) + len(r.backup.Keys) + len(r.backup.Usage) +
		len(r.backup.KeyRecords) + r.backup.Ledger.Len()
}

func (r collector) collectBudget(ctx context.Context, st BudgetStatus) error {
	b := st.Budget
	r.backup.AddOverrides(b, st.Overrides)
	if b.Keyed {
		if err := r.collectKeyRecords(ctx, b.Name); err != nil {
			return err
		}
		for k, err := range r.client.Keys(ctx, b.Name) {
			if err != nil {
				return err
			}
			r.backup.Keys = append(r.backup.Keys, BackupKey{b.Name, k})
			if len(r.backup.Keys)%keysPerProgress == 0 {
				r.progress(r.records())
			}
		}
	}
	if !slices.ContainsFunc(b.Limits, budget.Limit.Long) {
		return nil
	}
	return r.collectUsage(ctx, b.Name)
}

func (r collector) collectUsage(ctx context.Context, name string) error {
	for req := (&leasedv1.BackupUsageRequest{Budget: name}); ; {
		var (
			resp *leasedv1.BackupUsageResponse
			page []budget.CarriedUsage
		)
		err := r.client.call(ctx, func(ctx context.Context, node *rpc.Node) (err error) {
			if resp, err = leasedv1.NewRecoveryClient(node).BackupUsage(ctx, req); err == nil {
				page, err = wire.DecodeCarried(resp.GetUsage())
			}
			return err
		})
		if err != nil {
			return err
		}
		for _, u := range page {
			r.backup.Usage = append(r.backup.Usage, BackupUsage{name, u})
		}
		r.progress(r.records())
		if req.Cursor = resp.GetNext(); req.Cursor == nil {
			return nil
		}
	}
}

// AddOverrides adds a budget's overrides for all keys. Call Seal afterwards.
func (b *Backup) AddOverrides(of budget.Budget, overrides []Override) {
	for _, o := range overrides {
		l := of.Limits[o.Limit]
		one := budget.KeyOverride{For: o.EndsIn, LimitAmount: budget.LimitAmount{
			Metric: l.Metric, Per: l.Per, Kind: l.Kind, Amount: o.Amount, Burst: o.Burst}}
		if o.Key == "" {
			b.Overrides = append(b.Overrides, BackupOverride{of.Name, one})
		}
	}
}

// Seal completes a backup whose records were added in any order, and were all read by now. It sorts
// them, keeps the last usage and balances of each account, and sets Taken.
func (b *Backup) Seal(now time.Time) {
	b.seenKeys = nil
	slices.SortFunc(b.VirtualKeys, compareVirtualKeys)
	if !b.hasRecords() {
		return
	}
	b.Taken = now.UTC()
	slices.SortStableFunc(b.Overrides, BackupOverride.compare) // ambiguous ones may repeat
	slices.SortFunc(b.Keys, BackupKey.compare)
	slices.SortFunc(b.KeyRecords, BackupKey.compare)
	b.Usage = slices.DeleteFunc(backup.SortLatestInPlace(b.Usage, BackupUsage.compare),
		func(u BackupUsage) bool { return len(u.Charges) == 0 })
	b.Ledger.Normalize()
}
