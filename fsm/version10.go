package fsm

import (
	"slices"

	"github.com/leased-io/leased/budget/backup"
)

// adaptToVersion9 prepares a command for a cluster that may still have members of release 0.5.0,
// which stop at an entry that they cannot decode. It is the only place that knows the commands and
// fields of version 10. It clears those that are optional, in place, and returns a description of
// one that the command depends on, or "".
func adaptToVersion9(c Command) (unsupported string) {
	if a := c.Actor; a != nil {
		a.ForClient, a.ForAddress, a.Application = "", "", false
	}
	if c.Load != nil && c.Load.Batch != nil &&
		slices.ContainsFunc(c.Load.Batch.Ledger.Audit, backup.AuditRecord.NeedsVersion10) {
		return "the audit log of this backup"
	}
	return ""
}

// convertToVersion10 converts the state once, when an Upgrade first reaches version 10.
func (s *State) convertToVersion10() {
	// The digest starts anew, so that it no longer depends on the texts and hints of older results.
	s.digest = [digestSize]byte{}
	for _, name := range s.BudgetNames() {
		p := s.budgets[name]
		s.convertKeySettings(p)
		p.hierarchy.levelBlocks = true
		if p.settings.Len() > 0 && (p.Parent != "" || len(s.children[name]) > 0) {
			s.revise(p) // so that open sessions learn which levels block their keys
		}
	}
	if !s.Restoring() { // otherwise finishRestore does it, when all records have arrived
		s.audit.CountMissing()
		s.convertInlineBudgets()
	}
}
