package fsm

import (
	"fmt"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm/internal/audit"
)

// This file exports the types and queries of the audit log (package audit). audit_commands.go
// appends to it.

type (
	// Actor identifies who made a change, and when. Each text has at most MaxActorText bytes.
	Actor = audit.Actor
	// AuditRecord describes one change. It shares its Changes with the state, so they are read-only.
	AuditRecord = audit.Record
	// AuditChange is the old and the new value of a field. An empty value means that it was not set.
	AuditChange = audit.Change
	// AuditQuery selects records. A zero field selects all.
	AuditQuery = audit.Query
	// AuditHistory is the history as it was between two entries. Any goroutine may search it while
	// later entries are applied.
	AuditHistory = audit.History
)

// MaxActorText bounds each text of an Actor, in bytes. It fits a client's name.
const MaxActorText = audit.MaxActorText

// MaxAuditRecords bounds what a category keeps of operators, and again of applications.
const MaxAuditRecords = audit.MaxRecords

// AuditActionDrop is the action of a record that stands for evicted records. Its Target is their
// action, and Omitted is their number.
const AuditActionDrop = audit.ActionDrop

// AuditActions returns the actions that records may have, in alphabetical order.
func AuditActions() []string { return audit.Actions() }

// AuditViewOf returns the AuditQuery.View of a reader. Operators see everything. Others see the
// records of the budgets and keys that they may read, and addresses only if they may read all
// budgets.
func AuditViewOf(g access.Grants) func(AuditRecord) (AuditRecord, bool) { return audit.ViewOf(g) }

// AuditHistory returns the current history, in constant time.
func (s *State) AuditHistory() AuditHistory { return s.audit.History() }

// Audit is AuditHistory.Find on the current history.
func (s *State) Audit(q AuditQuery) []AuditRecord { return s.AuditHistory().Find(q) }

// checkAudit checks the audit log, which must be empty before the version that introduced it.
func checkAudit(s *State) error {
	if s.audit.LastID() > 0 && !s.version.has(featureAudit) {
		return fmt.Errorf("there is an audit history at version %d", s.version)
	}
	return s.audit.Check()
}
