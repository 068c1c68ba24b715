package fsm

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm/internal/audit"
	"github.com/leased-io/leased/fsm/internal/usage"
)

// BackupUsage returns the usage of a budget's long limits at now, for at most MaxUsagePage accounts
// from a cursor on. More is false after the last page. Commands may be applied between pages: no
// account is missed, and if one is returned twice, the later value is the newer one.
func (s *State) BackupUsage(
	name string, cursor UsageCursor, now budget.Instant,
) (page []budget.CarriedUsage, next UsageCursor, more bool) {
	if !s.version.has(featureStagedRestore) { // an offline backup of an old data directory
		return nil, UsageCursor{}, false
	}
	return s.ledger.ExportUsage(name, cursor, MaxUsagePage, max(now, s.t))
}

// maxLedgerRecords bounds a page of balances or credit ids, and so how long it delays grants.
const maxLedgerRecords = MaxUsagePage

// LedgerCursor is a position in the export of a ledger. The zero value is the beginning.
type LedgerCursor struct {
	Section int // the index in ledgerSections
	// Epoch is the epoch of the first page. The order of rows differs between replicas, so an export
	// does not outlast its leader.
	Epoch uint64
	// LastAuditID is the last audit ID as of the first page. Later credits are exported again with
	// their ids.
	LastAuditID uint64
	// Position is within the section, which defines the fields that it uses.
	Position LedgerPosition
}

// LedgerPosition is a position in one section of a ledger.
type LedgerPosition struct {
	Budget   string
	Day      int32
	Row      int
	Category int
	AuditID  uint64
	CreditID backup.Hash
	// Serial is the serial number of the last exported limit. Nodes of release 0.4.0 reject a cursor
	// that has this field.
	Serial uint64 `json:",omitempty"`
}

// LedgerStatus says how an export continues after a page.
type LedgerStatus uint8

// These are the values of LedgerStatus.
const (
	LedgerDone  LedgerStatus = iota // the page is the last one
	LedgerMore                      // the cursor points to the next page
	LedgerStale                     // the cursor is invalid: the export must start again
)

// ledgerExport fills one page.
type ledgerExport struct {
	*LedgerCursor
	s    *State
	now  budget.Instant
	page backup.Page
}

// ledgerSections each fill a page from the cursor's position on, and advance that position.
var ledgerSections = [...]func(*ledgerExport) LedgerStatus{
	(*ledgerExport).start, (*ledgerExport).history, (*ledgerExport).uncertain,
	(*ledgerExport).debts, (*ledgerExport).credits, (*ledgerExport).phases, (*ledgerExport).audit,
	(*ledgerExport).creditIDs,
}

// ExportLedger returns one page of the ledger at now, and advances the cursor. Commands may be
// applied between pages: a record that exists throughout is not missed, and a balance that appears
// twice is newer the second time. A backup reads the first page before BackupUsage and the others
// after it. It then has the effect of every credit whose id it has.
func (s *State) ExportLedger(cursor *LedgerCursor, now budget.Instant) (backup.Page, LedgerStatus) {
	if !s.version.has(featureBackupLedger) { // an offline backup of an old data directory
		return backup.Page{}, LedgerDone
	}
	if cursor.Section < 0 || cursor.Section >= len(ledgerSections) ||
		cursor.Section > 0 && cursor.Epoch != s.epoch ||
		cursor.Position.Row < 0 || cursor.Position.Category < 0 {
		return backup.Page{}, LedgerStale
	}
	e := ledgerExport{LedgerCursor: cursor, s: s, now: max(now, s.t)}
	status := ledgerSections[cursor.Section](&e)
	if status == LedgerDone && cursor.Section+1 < len(ledgerSections) {
		cursor.Section, cursor.Position, status = cursor.Section+1, LedgerPosition{}, LedgerMore
	}
	return e.page, status
}

func (e *ledgerExport) start() LedgerStatus {
	e.Epoch, e.LastAuditID = e.s.epoch, e.s.audit.LastID()
	e.page.Ledger.Until, e.page.Ledger.Gaps = e.s.usage.WallTime(e.now), e.s.usageGaps(e.now)
	return LedgerDone
}

func (e *ledgerExport) history() LedgerStatus {
	pos := usage.Position{Budget: e.Position.Budget, Day: e.Position.Day, Row: e.Position.Row}
	records, more, err := e.s.usage.Export(&pos)
	e.page.Ledger.History = records
	e.Position = LedgerPosition{Budget: pos.Budget, Day: pos.Day, Row: pos.Row}
	switch {
	case err != nil:
		return LedgerStale
	case more:
		return LedgerMore
	}
	return LedgerDone
}

// uncertain exports the unconfirmed credits of the open sessions, since a restore ends them.
func (e *ledgerExport) uncertain() LedgerStatus {
	overlay, pos := e.s.usage.NewOverlay(usage.Query{}), &e.Position
	pos.Row = e.s.markSessions(overlay, cmp.Or(pos.Row, MaxSessions), e.s.ledger.Limit)
	for at, more := (usage.Position{}), true; more; {
		records, next, _ := overlay.Export(&at) // an overlay evicts nothing
		e.page.Ledger.History, more = append(e.page.Ledger.History, records...), next
	}
	return e.rowStatus()
}

func (e *ledgerExport) debts() LedgerStatus {
	pos := &e.Position
	e.page.Ledger.Debts, pos.Row = e.s.ledger.ExportDebts(pos.Row, maxLedgerRecords, e.now)
	return e.rowStatus()
}

func (e *ledgerExport) credits() LedgerStatus {
	pos := &e.Position
	e.page.Ledger.Credits, pos.Row = e.s.ledger.ExportCredits(pos.Row, maxLedgerRecords, e.now)
	return e.rowStatus()
}

func (e *ledgerExport) phases() LedgerStatus {
	pos := &e.Position
	e.page.Ledger.Phases, pos.Serial = e.s.ledger.ExportPhases(pos.Serial, maxLedgerRecords, e.now)
	if pos.Serial > 0 {
		return LedgerMore
	}
	return LedgerDone
}

// rowStatus returns the status of a section that is read from its last row to row 0.
func (e *ledgerExport) rowStatus() LedgerStatus {
	if e.Position.Row > 0 {
		return LedgerMore
	}
	return LedgerDone
}

func (e *ledgerExport) audit() LedgerStatus {
	pos := audit.Position{Category: e.Position.Category, ID: e.Position.AuditID}
	records, more := e.s.audit.Export(&pos)
	e.page.Ledger.Audit = records
	e.Position.Category, e.Position.AuditID = pos.Category, pos.ID
	if more {
		return LedgerMore
	}
	return LedgerDone
}

// creditIDs continues after the receipt that was read last, or with the oldest one if that has
// expired.
func (e *ledgerExport) creditIDs() LedgerStatus {
	t := &e.s.receipts
	rest := t.queue
	if e.Position.Row > 0 { // it is not the first page
		rest = rest[slices.Index(rest, t.byID[e.Position.CreditID])+1:]
	}
	e.Position.Row++
	for _, r := range rest[:min(len(rest), maxLedgerRecords)] {
		id := backup.CreditID{ID: r.ID, Request: r.Request}
		for _, c := range r.Credited {
			credit := backup.LimitCredit{Limit: c.Limit, Lease: c.Limit.Lease, Credited: c.Credited,
				Debt: c.Debt, Before: c.Before, Left: c.Left}
			credit.Limit.Lease = 0
			id.Limits = append(id.Limits, credit)
		}
		e.page.Ledger.CreditIDs, e.Position.CreditID = append(e.page.Ledger.CreditIDs, id), r.ID
	}
	if len(rest) > maxLedgerRecords {
		return LedgerMore
	}
	e.exportRecentCredits()
	return LedgerDone
}

// exportRecentCredits exports again the accounts that were reset or credited since the first page.
// Otherwise a backup could contain a credit's ID without its effect, and the ID would prevent the
// credit from being repeated.
func (e *ledgerExport) exportRecentCredits() {
	for r := range e.s.audit.After(audit.CategoryCredit, e.LastAuditID) {
		p := e.s.budgets[r.Budget]
		if p == nil || p.Keyed != (r.Key != "") {
			continue
		}
		e.s.ledger.ExportKey(&e.page, r.Budget, r.Key, e.now)
	}
}
