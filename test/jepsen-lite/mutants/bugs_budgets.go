package mutants

// budgetMutants break what becomes of accounts and leases when budgets change.
var budgetMutants = []Mutant{
	{
		Name: "change-empties-accounts", Rule: "Books", By: Pure,
		Means: "a limit whose amount changes forgets what it has granted",
		Edits: []Edit{{"fsm/internal/ledger.Limit.setSpec", "assign 3 of 3", `
				$1, l.writtenOff = $2, 0
				l.accounts = new(table)`}},
	},
	{
		Name: "lowered-amount-not-applied", Rule: "Books", By: Pure,
		Means: "an amount that is lowered stays in force",
		Edits: []Edit{{"fsm/internal/ledger.Limit.setSpec", "assign 3 of 3",
			before("target.Amount = max(l.spec.Amount, target.Amount)")}},
	},
	{
		Name: "keys-change-in-place", Rule: "Books", By: Pure,
		Means: "a budget that gets or loses its keys keeps its accounts",
		Edits: []Edit{{"fsm/internal/ledger.Ledger.matchLimits", "if > condition",
			"i >= 0 && !l.sharesUsage"}},
	},
	{
		Name: "no-tombstone", Rule: "Books", By: Pure,
		Means: "a removed limit's leases are not remembered, so the same limit is full when created " +
			"again",
		Edits: []Edit{{"fsm/internal/ledger.Limit.removeLegacy", "assign 2 of 4 > call 1 of 2",
			"$1($2, l.now()+1)"}},
	},
	{
		Name: "later-tombstone-is-shorter", Rule: "Books", By: Pure,
		Means: "a second removal replaces the first one's tombstone, which lasts longer",
		Edits: []Edit{{"fsm/internal/ledger.Limit.removeLegacy", "assign 2 of 4 > call 1 of 2", "$3"}},
	},
	{
		Name: "tombstones-purged-together", Rule: "Books", By: Pure,
		Means: "when one tombstone expires, all are purged",
		Edits: []Edit{{"fsm/internal/ledger.Ledger.purgeTombstones", "if > condition",
			"$ || name.metric != \"\""}},
	},
	{
		Name: "tombstones-kept", Rule: "Books", By: Pure,
		Means: "tombstones are never purged",
		Edits: []Edit{{"fsm/internal/ledger.Ledger.Expire", "if > condition", never}},
	},
	{
		Name: "tombstone-purge-not-scheduled", Rule: "Books", By: Pure,
		Means: "the time of the next purge of tombstones is not set",
		Edits: []Edit{{"fsm/internal/ledger.Limit.removeLegacy", "assign 3 of 4", drop}},
	},
	{
		Name: "tombstone-ignored", Rule: "Books", By: Pure,
		Means: "a limit is created full, though leases of the removed one are still live",
		Edits: []Edit{{"fsm/internal/ledger.Ledger.initialClosedUntil", "assign 1 of 4",
			after("until = 0")}},
	},
	{
		Name: "correction-forgets-leases", Rule: "Books", By: Tested,
		Means: "a limit that replaces another one does not count what that one's leases may spend",
		Test:  Test{"fsm", "TestCorrectedLimits"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.findPredecessors", "return 2 of 2", "return nil"}},
	},
	{
		Name: "report-forgets-what-was-spent", Rule: "Books", By: Tested,
		Means: "when a holder reports what it has not spent of an old limit, the rest counts no more",
		Test:  Test{"fsm", "TestCorrectedLimits"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.Settle", "call 3 of 5",
			"l.latestAccount(key).Used -= n"}},
	},
	{
		Name: "edit-forgets-the-longer-limit", Rule: "Books", By: Tested,
		Means: "of two limits that are replaced together, only the one whose leases end first counts",
		Test:  Test{"fsm", "TestEditsAgainstLedger"},
		Edits: []Edit{{"fsm/internal/ledger.Ledger.retireGeneration", "case 1 of 2 > compare",
			"from < never"}},
	},
	{
		Name: "edit-forgets-inherited-usage", Rule: "Books", By: Tested,
		Means: "a limit that is replaced does not pass on the usage that it inherited",
		Test:  Test{"fsm", "TestEditsAgainstLedger"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.extendPredecessors", "for", drop}},
	},
	{
		Name: "edit-refills-the-bucket", Rule: "Books", By: Tested,
		Means: "a bucket that is deleted and created again is full",
		Test:  Test{"fsm", "TestEditsAgainstLedger"},
		Edits: []Edit{{"fsm/internal/ledger.retirement.deficitOf", "if 1 of 2 > condition", always}},
	},
	{
		Name: "empty-limit-grants", Rule: "Books", By: Pure,
		Means: "a limit that has to stay empty for now grants credits",
		Edits: []Edit{{"fsm/internal/ledger.Limit.remaining", "if 1 of 2", drop}},
	},
	{
		Name: "empty-for-half-the-tombstone", Rule: "Books", By: Pure,
		Means: "a limit stays empty until the window in which its tombstone expires, not until after it",
		Edits: []Edit{{"fsm/internal/ledger.Limit.Closed", "return > compare 2 of 2",
			"l.windowEnd() <= $2"}},
	},
	{
		Name: "full-at-the-first-roll", Rule: "Books", By: Pure,
		Means: "a limit is no longer empty once it rolls, though its tombstone lasts longer",
		Edits: []Edit{{"fsm/internal/ledger.Limit.roll", "if 2 of 3", "l.closedUntil = 0"}},
	},
	{
		Name: "created-in-window-zero", Rule: "Books", By: Pure,
		Means: "a new limit starts in the first window of all",
		Edits: []Edit{
			{"fsm/internal/ledger.Ledger.createLimit", "assign 3 of 5 > element 9 of 11", drop},
		},
	},
	{
		Name: "removed-limit-counts", Rule: "Books", By: Pure,
		Means: "the accounts of a removed limit still count",
		Edits: []Edit{{"fsm/internal/ledger.Limit.removeLegacy", "call 2 of 5", drop}},
	},
	{
		Name: "removed-limit-stays", Rule: "Books", By: Pure,
		Means: "a removed limit stays in the list of limits, so its leases can be returned",
		Edits: []Edit{{"fsm/internal/ledger.Limit.removeLegacy", "call 2 of 5", drop}},
	},
	{
		Name: "accounts-not-counted", Rule: "Books", By: Pure,
		Means: "new accounts do not count toward the bound on accounts",
		Edits: []Edit{{"fsm/internal/ledger.Limit.countAccount", "assign", drop}},
	},
}

// overrideMutants break overrides of limits, and changes that expect a revision.
var overrideMutants = []Mutant{
	{
		Name: "snapshot-without-overrides", Rule: "Books", By: Pure,
		Means: "a restored limit has lost its overrides",
		Edits: []Edit{{"fsm/internal/ledger.Limit.Snapshot", "assign 3 of 10",
			"snap.item.Keys = l.keysItem()"}},
	},
	{
		Name: "override-never-expires", Rule: "Books", By: Pure,
		Means: "an override with an end never expires",
		Edits: []Edit{{"fsm.State.expireOverrides", "for > compare 2 of 2", never}},
	},
	{
		Name: "override-expires-late", Rule: "Books", By: Pure,
		Means: "an override is still in force at the instant at which it ends",
		Edits: []Edit{{"fsm.State.expireOverrides", "for > compare 2 of 2", use("<")}},
	},
	{
		Name: "conflict-ignored", Rule: "Books", By: Pure,
		Means: "a budget is changed whatever revision the caller expects",
		Edits: []Edit{{"fsm.policy.matchesRevision", "return 3 of 3 > compare", "$1 > 0"}},
	},
	{
		Name: "key-override-leaks", Rule: "Books", By: Pure,
		Means: "an override for one key also raises the amount of the others",
		Edits: []Edit{{"fsm/internal/ledger.Limit.ForKey", "if 1 of 4", before(`
			if settings == nil {
				settings = l.settings.Get("k0")
			}`)}},
	},
	{
		Name: "blocked-limit-grants", Rule: "Books", By: Pure,
		Means: "a limit that is blocked grants by the amount of before",
		Edits: []Edit{{"core/budget.Account.Left", "if > condition", never}},
	},
	{
		Name: "override-blocks-nobody", Rule: "Books", By: Pure,
		Means: "an override with an amount of 0 leaves the budget's amount in force",
		Edits: []Edit{{"core/budget.Limit.With", "return", before("l.Blocked = false")}},
	},
	{
		Name: "key-override-not-granted", Rule: "Books", By: Pure,
		Means: "a key with an override is told its own amount, and granted by the budget's",
		Edits: []Edit{{"fsm/internal/ledger.Limit.remaining", "return 3 of 3 > call 2 of 3", "l.spec"}},
	},
	{
		Name: "override-outlives-its-limit", Rule: "Books", By: Pure,
		Means: "the override of a removed limit still waits for its end",
		Edits: []Edit{{"fsm/internal/ledger.Limit.removeLegacy", "call 1 of 5", drop}},
	},
	{
		Name: "put-ends-overrides", Rule: "Books", By: Pure,
		Means: "a put that changes nothing of a limit ends its override",
		Edits: []Edit{{"fsm/internal/ledger.Limit.update", "case 1 of 2 > call", "l.spec"}},
	},
	{
		Name: "change-done-too-early", Rule: "R5", By: Pure,
		Means: "a change is reported as complete while leases from before it are live",
		Edits: []Edit{{"fsm/internal/ledger.Ledger.RemainingTTL", "assign > call 2 of 5", "$/2"}},
	},
}

// takeOverMutants break how a cluster that is restored from a backup respects the leases of the
// lost one.
var takeOverMutants = []Mutant{
	{
		Name: "takeover-reuses-numbers", Rule: "R8", By: Tested,
		Means: "a restored cluster uses numbers that the lost one has used since the backup",
		Test:  Test{"fsm", "TestTakeOverCoversRemovedLimits"},
		Edits: []Edit{{"fsm.State.takeOver", "assign 1 of 5 > call 1 of 2", "$1(0 * $2)"}},
	},
	{
		Name: "takeover-does-not-wait", Rule: "Books", By: Pure,
		Means: "a restored cluster grants at once, though leases of the lost one are live",
		Edits: []Edit{{"fsm/internal/ledger.Origin.chargesExpireAt", "return 2 of 2 > sum", nothing}},
	},
	{
		Name: "takeover-waits-half", Rule: "Books", By: Tested,
		Means: "a restored cluster waits for half as long as leases of the lost one can last",
		Test:  Test{"fsm", "TestTakeOverCoversTheOldLeases"},
		Edits: []Edit{{"fsm/internal/ledger.Origin.chargesExpireAt", "return 2 of 2 > sum", "$ / 2"}},
	},
	{
		Name: "takeover-waits-for-leases-alone", Rule: "Books", By: Tested,
		Means: "a restored cluster waits until the lost one's leases expire, not until they stop " +
			"counting",
		Test:  Test{"fsm", "TestTakeOverKeepsEveryInterval"},
		Edits: []Edit{{"fsm/internal/ledger.Origin.chargesExpireAt", "return 2 of 2 > sum", left}},
	},
	{
		Name: "takeover-waits-for-new-leases", Rule: "Books", By: Tested,
		Means: "a restored cluster waits for leases of the present length, though the lost one's were " +
			"longer",
		Test: Test{"fsm", "TestTakeOverKeepsEveryInterval"},
		Edits: []Edit{{"fsm/internal/ledger.Origin.chargesExpireAt", "assign 1 of 2 > call 2 of 3",
			"l.Span()"}},
	},
	{
		Name: "takeover-ignores-removed-limits", Rule: "Books", By: Tested,
		Means: "a restored cluster does not wait for leases of a limit that the lost one had replaced " +
			"by one with a shorter period",
		Test:  Test{"fsm", "TestTakeOverCoversRemovedLimits"},
		Edits: []Edit{{"fsm/internal/ledger.Origin.chargesExpireAt", "assign 1 of 2 > call 3 of 3", "0"}},
	},
	{
		Name: "backup-without-removed-limits", Rule: "Books", By: Tested,
		Means: "a backup does not say for how long leases of removed limits are out",
		Test:  Test{"fsm", "TestTakeOverCoversRemovedLimits"},
		Edits: []Edit{{"fsm/internal/ledger.Ledger.RemovedLimits", "for 1 of 5", drop}},
	},
	{
		Name: "takeover-waits-from-the-start", Rule: "Books", By: Tested,
		Means: "a restored cluster counts its wait from its own first instant, not from the restore",
		Test:  Test{"fsm", "TestTakeOverCoversTheOldLeases"},
		Edits: []Edit{{"fsm.State.takeOver", "assign 2 of 5 > element 6 of 10", "$1: 0 * $2"}},
	},
	{
		Name: "phase-shortens-the-wait", Rule: "Books", By: Tested,
		Means: "a budget that is created after a restore opens before the lost leases have expired",
		Test:  Test{"fsm", "TestLaterBudgetWaitsOneLease"},
		Edits: []Edit{{"fsm/internal/ledger.Ledger.initialClosedUntil", "if 3 of 3",
			"if phase != 0 && target.Long() { return 0 }; $"}},
	},
	{
		Name: "backup-ignores-retired-leases", Rule: "Books", By: Tested,
		Means: "a backup omits a removed limit whose holders can still spend their leases",
		Test:  Test{"fsm", "TestBackupOmitsRemovedLimitsWithoutLeases"},
		Edits: []Edit{{"fsm/internal/ledger.retirement.spendableUntil", "for 1 of 3", "_ = accounts"}},
	},
	{
		Name: "resume-opens-other-budgets", Rule: "Books", By: Tested,
		Means: "resuming one budget of a restored cluster opens the others too",
		Test:  Test{"fsm", "TestResumeOneBudget"},
		Edits: []Edit{{"fsm.State.resumedOrigin", "if 2 of 3", "o.Resumed = true"}},
	},
	{
		Name: "takeover-again", Rule: "R8", By: Pure,
		Means: "a cluster that was restored, and has granted since, accepts the same take-over again",
		Edits: []Edit{{"fsm.State.takeOver", "return 1 of 4",
			before("s.last = c.Last.plus(SerialJump)")}},
	},
	{
		Name: "takeover-not-in-the-tombstone", Rule: "Books", By: Tested,
		Means: "a limit that is removed during the wait after a restore is forgotten when its window " +
			"ends",
		Test: Test{"fsm", "TestScripts"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.removeLegacy", "assign 2 of 4 > call 1 of 2",
			"$1($2, $3)"}},
	},
	{
		Name: "snapshot-without-takeover", Rule: "Books", By: Pure,
		Means: "a replica that restores a snapshot does not know that its cluster came from a backup",
		Edits: []Edit{{"fsm.State.image", "assign 2 of 17 > element 15 of 25", drop}},
	},
	{
		Name: "records-outdate-sessions", Rule: "Books", By: Tested,
		Means: "a change of only the sources of a budget makes every limiter start again",
		Test:  Test{"fsm", "TestRecordsAloneAreNeitherAuditedNorWatched"},
		Edits: []Edit{{"fsm.State.storeSources", "return", "s.revise(p); $"}},
	},
	{
		Name: "edit-changes-default-cost", Rule: "Books", By: Tested,
		Means: "after a metric is added, a cost without a name counts another metric",
		Test:  Test{"core/budget", "TestEditsKeepTheDefaultCostName"},
		Edits: []Edit{{"core/budget.Budget.adoptDefaultMetric", Body, "old = Budget{}; $"}},
	},
	{
		Name: "restart-is-an-edit", Rule: "Books", By: Tested,
		Means: "a source writes its unchanged settings again, and reverts an operator's edit",
		Test:  Test{"internal/cluster/ownership", "TestBudgetHistories"},
		Edits: []Edit{{"internal/cluster/ownership.record.isDue", Body, "return true"}},
	},
	{
		Name: "source-removes-others-settings", Rule: "Books", By: Tested,
		Means: "a source removes a setting that an operator has changed since",
		Test:  Test{"internal/cluster/ownership", "TestKeyHistories"},
		Edits: []Edit{{"internal/cluster/ownership.record.owners", "return 1 of 2",
			"return slices.Clone(r)"}},
	},
}
