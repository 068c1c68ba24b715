package fsm

import (
	"maps"
	"slices"
)

// Audited is an audit record of the entry that was applied last.
type Audited struct {
	Command int // the index of its command in the entry
	Record  AuditRecord
}

// Administrative reports whether c changes the configuration, and so should have an Actor. That
// holds for every command that limiters and the nodes' own housekeeping do not send.
func (c *Command) Administrative() bool {
	return c.Acquire == nil && c.Return == nil && c.OpenSession == nil && c.Reserve == nil &&
		c.Settle == nil && c.Calendar == nil && c.Upgrade == nil
}

// describer returns the records of a command that has just succeeded, without ID and actor.
type describer func(Result) []AuditRecord

// describeCommand reads what a valid command may change, before it is applied. It returns nil for a
// command that is not audited.
func (s *State) describeCommand(c *Command) describer {
	switch {
	case c.PutBudget != nil:
		return s.describeBudget(c.PutBudget.Budget.Name)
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
		return s.describeCreatedVirtualKeys()
	case c.RevokeVirtualKeys != nil:
		return s.describeRevokedVirtualKeys(c.RevokeVirtualKeys)
	case c.TakeOver != nil:
		return s.describeRestore(c.TakeOver)
	case c.Load != nil: // pages of usage and of the ledger are not recorded
		return describeSwitch(c.Load.Finish, "cluster.restore", "finished")
	case c.Resume != nil:
		return describeSwitch(true, "cluster.resume", "resumed")
	case c.RecordCluster != nil:
		return s.describeCluster(c.RecordCluster)
	}
	return nil
}

// doAudited decides command i of an entry and records what it changed. Before version 7 the records
// are only reported to the node, for its log.
func (s *State) doAudited(i int, c *Command) Result {
	if !c.Administrative() || c.problem() != "" {
		return s.do(*c)
	}
	describe := s.describeCommand(c)
	result := s.do(*c)
	if describe == nil || result.Code != CodeDone {
		return result
	}
	for _, r := range describe(result) {
		if c.Actor != nil {
			r.Actor = c.Actor.Bounded()
		}
		if s.HasAudit() && !s.evictsRestored(&r) {
			s.audit.add(&r)
		}
		s.audited = append(s.audited, Audited{i, r})
	}
	return result
}

// auditFields has the values of something's fields as text. An empty value equals a missing one.
type auditFields map[string]string

// appendDiff appends r with the fields that differ, by name, unless none does.
func appendDiff(records []AuditRecord, r AuditRecord, before, after auditFields) []AuditRecord {
	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if before[name] != after[name] {
			r.addChange(name, before[name], after[name])
		}
	}
	if len(r.Changes) == 0 {
		return records
	}
	return append(records, r)
}

// addChange lists a change, or counts it if the record is full.
func (r *AuditRecord) addChange(field, before, after string) {
	if len(r.Changes) == maxAuditChanges {
		r.Omitted++
		return
	}
	r.Changes = append(r.Changes, AuditChange{truncateText(field, maxAuditText),
		truncateText(before, maxAuditText), truncateText(after, maxAuditText)})
}

// lifecycleAction returns the action for something that existed before a change, after it, or both.
func lifecycleAction(noun string, before, after bool) string {
	switch {
	case !before:
		return noun + ".create"
	case !after:
		return noun + ".delete"
	}
	return noun + ".update"
}
