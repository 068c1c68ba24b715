package mutants

// historyMutants break the invariants RestoreHolds, Usage and AuditHistory. Their tests check
// fsm.Invariants after every entry.
var historyMutants = []Mutant{
	{
		Name: "restore-opens-limits-early", Rule: "Books", By: Tested,
		Means: "a short limit opens before a staged restore is finished",
		Test:  Test{"fsm", "TestStagedRestoreKeepsLimitsClosed"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.keepClosedDuringRestore", "if > condition", never}},
	},
	{
		Name: "usage-memory-uncounted", Rule: "Books", By: Tested,
		Means: "the usage history grows without counting the memory against its bound",
		Test:  Test{"fsm", "TestUsageIsNetAndCountedOnce"},
		Edits: []Edit{{"fsm/internal/usage.Store.record", "if 2 of 3 > condition", "grown < 0"}},
	},
	{
		Name: "usage-keys-never-released", Rule: "Books", By: Tested,
		Means: "the usage history's dictionary keeps the keys of an expired day",
		Test:  Test{"fsm/internal/usage", "TestCompactionChangesNoReport"},
		Edits: []Edit{{"fsm/internal/usage.Store.dropKeys", "if > condition", "false"}},
	},
	{
		Name: "usage-compaction-not-restored", Rule: "Books", By: Tested,
		Means: "a restored replica forgets a pending compaction, and so estimates other sizes",
		Test:  Test{"fsm/internal/usage", "TestCompactionChangesNoReport"},
		Edits: []Edit{{"fsm/internal/usage.Store.readHistory", "if 1 of 4 > condition", "false"}},
	},
	{
		Name: "usage-deleted-by-a-step", Rule: "Books", By: Tested,
		Means: "a step of cluster time by a wrong wall clock deletes the usage history",
		Test:  Test{"fsm", "TestUsageSurvivesAWrongStep"},
		Edits: []Edit{{"fsm/internal/usage.Store.Elapse", "if > condition", "true"}},
	},
	{
		Name: "uncertain-usage-ends-with-session", Rule: "Books", By: Tested,
		Means: "the unconfirmed credits of a session that expires lose their mark",
		Test:  Test{"fsm", "TestUncertainUsageOutlastsItsSession"},
		Edits: []Edit{{"fsm.State.endSession", "if 1 of 2 > condition", "closed"}},
	},
	{
		Name: "audit-id-ahead", Rule: "Books", By: Tested,
		Means: "an audit record gets an id that the history has not given out yet",
		Test:  Test{"fsm", "TestAuditRecords"},
		Edits: []Edit{{"fsm/internal/audit.Log.Append", "assign 2 of 2", "$1 = $2 + 1"}},
	},
}
