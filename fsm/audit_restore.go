package fsm

// describeRestore records the backup, the budgets that already exist, and the clients that it
// brings back. The backup's budgets and keys have their own commands, and so their own records.
func (s *State) describeRestore(c *TakeOver) describer {
	describeAccess := s.describeAccess()
	after := auditFields{"backup": c.Backup, "source_cluster": c.Cluster}
	if c.Adopt {
		after["adopted_budgets"] = formatNonZero(len(s.budgets))
	}
	return func(res Result) []AuditRecord {
		if !res.Changed {
			return nil
		}
		records := appendDiff(nil, AuditRecord{Category: AuditCluster, Action: "cluster.restore"},
			nil, after)
		return append(records, describeAccess(res)...)
	}
}

// describeSwitch records that a command has turned a flag of the cluster on, if it is wanted and
// the command changed anything.
func describeSwitch(wanted bool, action, flag string) describer {
	return func(res Result) []AuditRecord {
		if !wanted || !res.Changed {
			return nil
		}
		return []AuditRecord{{Category: AuditCluster, Action: action,
			Changes: []AuditChange{{Field: flag, Old: "false", New: "true"}}}}
	}
}
