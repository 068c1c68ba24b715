package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm/internal/audit"
)

// A restore imports the ledger while every limit is closed. A credit never opens a limit: like the
// backup's usage, it matters only if a Resume opens its window. Every record is skipped if the
// state has it already, so a batch can be repeated.

// validateBatch returns an error for the first field of a batch that is out of range.
func validateBatch(b *backup.Batch) error {
	if err := audit.ValidateImport(b.Ledger.Audit); err != nil {
		return err
	}
	return b.Validate()
}

// importLedger imports a batch atomically.
func (s *State) importLedger(b *backup.Batch) Result {
	if res, rejected := s.checkBatch(b); rejected {
		return res
	}
	o, records := *s.origin, &b.Ledger // a snapshot may be reading the old origin
	s.origin = &o
	if len(records.Audit) > 0 && o.LastAuditID == 0 {
		o.LastAuditID = b.LastAuditID
		s.audit.ReserveIDs(b.LastAuditID)
	}
	for _, r := range records.Audit {
		s.audit.Import(r)
	}
	for _, id := range records.CreditIDs {
		s.importCreditID(id)
	}
	for _, g := range records.Gaps {
		s.usage.AddGap(g)
	}
	for i, h := range records.History {
		if b.HistoryOffset+i == o.HistoryRecords {
			s.usage.Import(h, s.t, s.usageConfig)
			o.HistoryRecords++
		}
	}
	o.HistoryUntil = cmp.Or(o.HistoryUntil, records.Until)
	s.ledger.ImportPhases(records.Phases)
	s.ledger.ImportBalances(records.Credits, records.Debts, s.newDebtSession)
	return Result{Code: CodeDone}
}

// checkBatch rejects a batch that is inconsistent with the state or exceeds a capacity.
func (s *State) checkBatch(b *backup.Batch) (res Result, rejected bool) {
	invalid := func(format string, args ...any) (Result, bool) {
		return Result{Code: CodeInvalid, Detail: fmt.Sprintf(format, args...)}, true
	}
	o, records := s.origin, &b.Ledger
	switch {
	case !s.usage.ClockSet() && len(records.History)+len(records.Gaps) > 0:
		return invalid("history: the clock of this cluster's usage history is not set")
	case b.HistoryOffset > o.HistoryRecords:
		return invalid("history_offset: is %d, must be at most %d", b.HistoryOffset, o.HistoryRecords)
	case len(records.Audit) > 0 && o.LastAuditID != 0 && b.LastAuditID != o.LastAuditID:
		return invalid("last_audit_id: is %d, must be %d as before", b.LastAuditID, o.LastAuditID)
	}
	for _, c := range slices.Concat(records.Credits, records.Debts) {
		p := s.budgets[c.Budget]
		if p == nil {
			return Result{Code: CodeUnknownBudget}, true
		}
		if err := c.Fits(p.Budget); err != nil {
			return invalid("the balance of budget %q: %v", c.Budget, err)
		}
	}
	switch n := s.ledger.CountsAfterImport(records.Credits, records.Debts); {
	case n.Offsets > s.bounds.offsets:
		return tableFull("credited accounts", s.bounds.offsets), true
	case n.Debts > s.debtCapacity():
		return tableFull("debts", s.debtCapacity()), true
	}
	return Result{}, false
}

// importCreditID stores a credit ID for CreditIDMemory from now, however old the backup is: an
// operator repeats the latest credits after a restore.
func (s *State) importCreditID(id backup.CreditID) {
	if s.receipts.byID[id.ID] != nil {
		return
	}
	if len(s.receipts.queue) >= s.receipts.capacity() {
		s.receipts.dropOldest(s.t)
	}
	r := &receipt{ID: id.ID, Request: id.Request, At: s.t}
	for _, c := range id.Limits {
		c.Limit.Lease = c.Lease
		r.Credited = append(r.Credited, LimitCredit{Limit: c.Limit, Credited: c.Credited, Debt: c.Debt,
			Before: c.Before, Left: c.Left})
	}
	s.receipts.add(r)
}
