package fsm

import (
	"errors"
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm/internal/audit"
)

// ErrRestoring is returned by Backup while a restore by release 0.5.0 is incomplete.
var ErrRestoring = errors.New("the cluster has an incomplete restore: restore that backup " +
	"again")

// Backup freezes the state as Snapshot does, and describes it. Summary.Taken is the wall time of
// the last entry, and Summary.DriftPPM is left to the caller, because the state does not have it.
func (f *FSM) Backup() (*Image, backup.Summary, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch s := f.state; {
	case s.err != nil:
		return nil, backup.Summary{}, s.err
	case s.Restoring():
		return nil, backup.Summary{}, ErrRestoring
	default:
		return s.Freeze(), s.summary(), nil
	}
}

func (s *State) summary() backup.Summary {
	n := s.ledger.Counts()
	sum := backup.Summary{Taken: s.WallTime().UTC(), Cluster: s.cluster,
		ClusterVersion: uint32(s.version), ClusterTime: s.t.Sub(0), AppliedIndex: s.index,
		Digest: s.Digest(), Budgets: s.BudgetNames(), Access: s.access.Clients,
		Last: backup.Serials{Session: uint64(s.last.Session), Lease: uint64(s.last.Lease),
			Limit: s.last.Limit, Revision: s.last.Revision},
		Counts: backup.Counts{Accounts: n.Accounts, VirtualKeys: len(s.VirtualKeys().Keys),
			Credits: n.Offsets + n.Credited, CreditIDs: len(s.receipts.queue), Debts: n.Debts + n.Owing,
			HistoryDays: s.usage.Days(), Audit: s.audit.Len()}}
	for _, p := range s.budgets {
		sum.Counts.Keys += p.settings.Len()
		for _, l := range p.states {
			if l.Override() != nil {
				sum.Counts.Overrides++
			}
		}
	}
	return sum
}

// ManualChanges returns what operators have put into the cluster by hand, which no program or
// budget file would write again after a restore. Budgets has the sorted names of such budgets, and
// setting describes one such override or key setting. It is empty if there is none,
// unless a restore would lose spend.
func (s *State) ManualChanges() (budgets []string, setting string) {
	edited := map[string]bool{}
	for _, r := range s.Audit(AuditQuery{}) {
		if a := r.Actor; !a.Application && a.Node == "" && a.Wall != 0 {
			edited[r.Budget] = true
			p := s.budgets[r.Budget]
			if r.Category == audit.CategoryOverride && p != nil && len(p.auditOverrides(s.t)) > 0 {
				setting = fmt.Sprintf("an override of budget %q", r.Budget)
			}
		}
	}
	if len(s.journal.entries) == maxJournalEntries {
		setting = "more spend than a restore can keep"
	}
	for _, name := range s.BudgetNames() {
		if !edited[name] {
			continue
		}
		if len(s.budgets[name].Sources) == 0 {
			budgets = append(budgets, name)
		}
		for cursor, more := "", true; more && setting == ""; more = cursor != "" {
			var page []budget.KeySettings
			page, cursor = s.ListKeySettings(name, cursor, MaxKeysPerCommand, s.t)
			for _, k := range page {
				if s.KeyRecord(name, k.Key) == "" {
					setting = fmt.Sprintf("settings of key %q in budget %q", k.Key, name)
					break
				}
			}
		}
	}
	return budgets, setting
}
