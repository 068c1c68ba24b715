package admin

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
)

// errStale is returned when the pages that a backup has read do not fit the remaining ones.
var errStale = &rpc.Refusal{Err: ErrConflict,
	Message: "the leader changed, or evicted usage history, during the last attempt: try again"}

// AddLedger adds the next page of a ledger. It leaves out the accounts of budgets that are not in
// the backup. Call Seal afterwards.
func (b *Backup) AddLedger(page backup.Page) {
	isNew := func(c backup.Balance) bool { return !b.hasBudget(c.Budget) }
	page.Ledger.Credits = slices.DeleteFunc(page.Ledger.Credits, isNew)
	page.Ledger.Debts = slices.DeleteFunc(page.Ledger.Debts, isNew)
	b.shareKeys(page.Ledger.History)
	b.Ledger.Append(page.Ledger)
	for _, u := range page.Usage {
		if b.hasBudget(u.Budget) {
			b.Usage = append(b.Usage, BackupUsage(u))
		}
	}
}

func (b *Backup) hasBudget(name string) bool {
	_, found := slices.BinarySearchFunc(b.Budgets, name,
		func(b budget.Budget, name string) int { return strings.Compare(b.Name, name) })
	return found
}

// collectLedgerPage reads one page, and returns the cursor of the next one, or none.
func (r collector) collectLedgerPage(ctx context.Context, cursor []byte) ([]byte, error) {
	var resp *leasedv1.ExportLedgerResponse
	err := r.client.call(ctx, func(ctx context.Context, node *rpc.Node) (err error) {
		resp, err = leasedv1.NewLedgerClient(node).ExportLedger(ctx,
			&leasedv1.ExportLedgerRequest{Cursor: cursor})
		return err
	})
	if err != nil {
		return nil, err
	}
	if resp.GetStale() {
		return nil, errStale
	}
	var page backup.Page
	if err := backup.Decode(resp.GetPage(), &page); err != nil {
		return nil, rpc.Invalidf("the cluster has records that this release cannot read, so the "+
			"backup would be incomplete: use the cluster's release: %v", err)
	}
	r.backup.AddLedger(page)
	r.progress(r.records())
	return resp.GetNextCursor(), nil
}

// importLedger imports batches of the ledger.
func (r *restorer) importLedger(ctx context.Context, batches iter.Seq[backup.Batch]) error {
	if !r.staged {
		return nil
	}
	for batch := range batches {
		records, age := batch.Ledger.Len(), r.age()
		batch.Ledger.Credits = backup.Aged(batch.Ledger.Credits, age)
		batch.Ledger.Debts = backup.Aged(batch.Ledger.Debts, age)
		batch.Ledger.Phases = agedPhases(batch.Ledger.Phases, age)
		req := &leasedv1.ImportLedgerRequest{Backup: r.result.ID, Batch: backup.Encode(batch)}
		err := r.client.call(ctx, func(ctx context.Context, node *rpc.Node) error {
			_, err := leasedv1.NewLedgerClient(node).ImportLedger(ctx, req)
			return err
		})
		if err != nil {
			return fmt.Errorf("credits, debts and history: %w", err)
		}
		r.done += records
		r.report(r.done)
	}
	return nil
}

// agedPhases returns the phases after some time.
func agedPhases(phases []backup.Phase, age time.Duration) (aged []backup.Phase) {
	for _, p := range phases {
		p.Elapsed = (p.Elapsed + age%p.Per) % p.Per
		aged = append(aged, p)
	}
	return aged
}

// ledgerProblem returns the first problem of the backup's ledger, or nil.
func (b Backup) ledgerProblem(budgets map[string]budget.Budget) error {
	if err := b.Ledger.Validate(); err != nil {
		return err
	}
	for _, c := range slices.Concat(b.Ledger.Credits, b.Ledger.Debts) {
		of, found := budgets[c.Budget]
		if !found {
			return fmt.Errorf("credits or debts: budget: is %.40q, must be in the backup", c.Budget)
		}
		if err := c.Fits(of); err != nil {
			return fmt.Errorf("credits or debts of budget %q: %w", c.Budget, err)
		}
	}
	return nil
}

// recordValidator returns a function that validates the last record of a list.
func recordValidator[T interface{ Validate() error }](name string) func([]T) error {
	return func(list []T) error {
		if err := list[len(list)-1].Validate(); err != nil {
			return fmt.Errorf("%s[%d]: %w", name, len(list)-1, err)
		}
		return nil
	}
}
