package fsm

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm/internal/audit"
)

// This file reads the state before and after each administrative command. Package audit turns the
// difference into records.

// Administrative reports whether c changes the configuration, and so should have an Actor. That
// holds for every command that limiters and the nodes' own housekeeping do not send.
func (c *Command) Administrative() bool {
	return c.Acquire == nil && c.Return == nil && c.OpenSession == nil && c.Reserve == nil &&
		c.Settle == nil && c.Decide == nil && c.Spend == nil && c.Calendar == nil && c.Upgrade == nil &&
		c.Capacity == nil && c.AddObjectSecret == nil && c.SetObjectOwners == nil && c.Shadow == nil
}

// applyAndAudit applies a command and records what it changed. Before version 7 the records are
// not stored.
func (s *State) applyAndAudit(c *Command) Result {
	if !c.Administrative() || c.invalidReason() != "" {
		return s.applyCommand(*c)
	}
	describe := s.describeCommand(c)
	result := s.applyCommand(*c)
	if describe == nil || result.Code != CodeDone {
		return result
	}
	for _, r := range describe(result) {
		if c.Actor != nil {
			r.Actor = c.Actor.Bounded()
		}
		dropped := s.Restoring() && s.audit.EvictsImported(r, s.origin.LastAuditID)
		if s.version.has(featureAudit) && !dropped {
			r.ID = s.audit.Append(r)
		}
		s.audited = append(s.audited, r)
	}
	return result
}

// describer returns the records of a command that has just succeeded, without ID and actor.
type describer func(Result) []AuditRecord

// describeCommand reads what a valid command may change, before it is applied. It returns nil for a
// command that is not audited.
func (s *State) describeCommand(c *Command) describer {
	switch {
	case c.PutBudget != nil:
		name := c.PutBudget.Budget.Name
		describeBudget := s.describeBudget(name)
		describeKeys := s.describeKeys(&SetKeys{Budget: name, Edits: c.PutBudget.Edits})
		return func(res Result) []AuditRecord { return append(describeBudget(res), describeKeys(res)...) }
	case c.DeleteBudget != nil:
		return s.describeBudget(c.DeleteBudget.Name)
	case c.SetLimit != nil:
		return s.describeOverride(c.SetLimit)
	case c.SetKeys != nil:
		return s.describeKeys(c.SetKeys)
	case c.Credit != nil:
		return s.describeCredit(c.Credit)
	case c.PutAccess != nil:
		return s.describeAccess()
	case c.CreateVirtualKeys != nil:
		last := s.virtualKeys.Log().Created
		return func(Result) []AuditRecord {
			return s.virtualKeyChanges(s.virtualKeys.Log().KeysAfter(last), true)
		}
	case c.RevokeVirtualKeys != nil:
		return s.describeRevocation(c.RevokeVirtualKeys)
	case c.TakeOver != nil:
		return s.describeRestore(c.TakeOver)
	case c.Load != nil && c.Load.Finish:
		return ifChanged(audit.RestoreFinished())
	// Pages of usage and of the ledger are not recorded, and a restore writes to its successor's log.
	case c.Load != nil, c.Restore != nil:
		return ifChanged()
	case c.Resume != nil:
		return ifChanged(audit.Resumed(c.Resume.Budget))
	case c.RecordCluster != nil:
		old := s.audit.Cluster()
		if old.Version == 0 {
			old.Version = uint32(c.RecordCluster.Upgraded)
		}
		return func(Result) []AuditRecord { return audit.ClusterChanges(old, s.audit.Cluster()) }
	}
	return nil
}

// ifChanged returns a describer that yields records if the command changed anything.
func ifChanged(records ...AuditRecord) describer {
	return func(res Result) []AuditRecord {
		if !res.Changed {
			return nil
		}
		return records
	}
}

func (s *State) describeBudget(name string) describer {
	read := func() *audit.Budget {
		p := s.budgets[name]
		if p == nil {
			return nil
		}
		counts := s.KeyCounts(name)
		b := &audit.Budget{Definition: p.definition(), Overrides: p.auditOverrides(s.t),
			Keys: counts.Keys, BlockedKeys: counts.Blocked, KeyOverrides: counts.DormantOverrides}
		for _, n := range counts.Overrides {
			b.KeyOverrides += n
		}
		return b
	}
	before := read()
	return func(Result) []AuditRecord { return audit.BudgetChanges(name, before, read()) }
}

func (s *State) describeOverride(c *SetLimit) describer {
	p := s.budgets[c.Budget]
	if p == nil {
		return nil
	}
	read := func() audit.Settings {
		if c.Key == "" {
			return audit.Settings{AllKeys: p.auditOverrides(s.t)}
		}
		settings, _ := s.KeySettings(p.Name, c.Key, s.t)
		return audit.Settings{Key: s.withoutZonesV9(settings)}
	}
	before := read()
	return func(Result) []AuditRecord {
		return audit.OverrideChanges(c.Budget, c.Key, c.Clear, before, read())
	}
}

// auditOverrides returns the budget's overrides for all keys, with their remaining time at now.
func (p *policy) auditOverrides(now budget.Instant) (overrides []audit.Override) {
	for _, l := range p.states {
		if l.Override() == nil {
			continue
		}
		o := audit.Override{Limit: l.Spec()}
		if l.Override().Until() != 0 {
			o.For = l.Override().Until().Sub(now)
		}
		overrides = append(overrides, o)
	}
	return overrides
}

func (s *State) describeKeys(c *SetKeys) describer {
	names := c.KeyNames()
	old := make([]budget.KeySettings, len(names))
	for i, key := range names {
		old[i] = s.withoutZonesV9(s.StoredSettings(c.Budget, key, s.t))
	}
	changeAt := func(i int) (key string, before, after budget.KeySettings) {
		return names[i], old[i], s.withoutZonesV9(s.StoredSettings(c.Budget, names[i], s.t))
	}
	return func(res Result) []AuditRecord {
		changed := res.Keys
		if c.Fields&budget.KeyRecord != 0 { // a change of only the record is not audited
			changed = 0
			for i := range old {
				if _, before, after := changeAt(i); !after.Equal(before) {
					changed++
				}
			}
		}
		if s.version.before10() {
			return audit.KeyChangesV9(c.Budget, len(old), changed, changeAt)
		}
		return audit.KeyChanges(c.Budget, len(old), changed, changeAt)
	}
}

func (s *State) describeCredit(c *Credit) describer {
	key, _ := s.CreditKey(c) // if it fails, so does the command
	if _, hasSettings := s.KeySettings(c.Budget, key, s.t); c.Reset && key != "" && !hasSettings &&
		!s.HasAccount(c.Budget, key) && !s.HasUsageHistory(c.Budget, key) && !s.version.before10() {
		key = "(no account)" // the name may be a secret
	}
	return func(res Result) []AuditRecord {
		if !res.Changed { // a retry
			return nil
		}
		limits := make([]audit.LimitCredit, len(res.Credited))
		for i, l := range res.Credited {
			limits[i] = audit.LimitCredit(l)
		}
		r := audit.Credited(c.Budget, key, c.ID, c.Reset, limits)
		if c.Zone != "" {
			r.Changes = append(r.Changes, audit.Change{Field: "zone", New: c.Zone})
		}
		return []AuditRecord{r}
	}
}

func (s *State) describeAccess() describer {
	read := func() audit.Access {
		return audit.Access{Enabled: s.access.rights != nil, Clients: s.access.Clients}
	}
	before := read()
	return func(Result) []AuditRecord { return audit.AccessChanges(before, read()) }
}

func (s *State) describeRevocation(c *RevokeVirtualKeys) describer {
	var keys []*StoredVirtualKey
	seen := map[access.TokenHash]bool{}
	for _, hash := range c.Hashes {
		if k := s.virtualKeys.ByHash(hash); k != nil && !seen[hash] {
			keys, seen[hash] = append(keys, k), true
		}
	}
	return func(Result) []AuditRecord { return s.virtualKeyChanges(keys, false) }
}

func (s *State) virtualKeyChanges(stored []*StoredVirtualKey, created bool) []AuditRecord {
	keys := make([]access.VirtualKey, len(stored))
	for i, k := range stored {
		keys[i] = k.Key
	}
	if s.version.before10() {
		return audit.VirtualKeyChangesV9(keys, created)
	}
	return audit.VirtualKeyChanges(keys, created)
}

// describeRestore records the backup and the clients that it restores. The backup's budgets and
// keys are restored by separate commands, which have their own records.
func (s *State) describeRestore(c *TakeOver) describer {
	describeAccess, adopted := s.describeAccess(), 0
	if c.Adopt {
		adopted = len(s.budgets)
	}
	return func(res Result) []AuditRecord {
		if !res.Changed {
			return nil
		}
		return append(audit.RestoreStarted(c.Backup, c.Cluster, adopted), describeAccess(res)...)
	}
}
