package mutants

// creditMutants break the rules of resets, credits and plans.
var creditMutants = []Mutant{
	{
		Name: "credit-survives-return", Rule: "R8", By: Tested,
		Means: "a lease that a reset has cancelled is credited again when it is returned",
		Test:  Test{"fsm", "TestResetCreditsAReturnedLeaseOnce"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.creditedAccounts", Body, "return nil"}},
	},
	{
		Name: "credit-ignores-shared-return", Rule: "R8", By: Tested,
		Means: "a reset key is credited again when a lease of an earlier key template is returned",
		Test:  Test{"fsm/internal/ledger", "TestCreditFollowsSharedLease"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.findOffset", "if 2 of 2 > condition", never}},
	},
	{
		Name: "keys-inherit-all-usage", Rule: "Books", By: Tested,
		Means: "after an edit of the key template, every key counts the usage of all keys",
		Test:  Test{"fsm", "TestAKeyKeepsItsAccountByName"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.matchesByName", "return", "return false"}},
	},
	{
		Name: "smaller-burst-forgets-usage", Rule: "Books", By: Tested,
		Means: "lowering and raising a burst refills the bucket",
		Test:  Test{"fsm", "TestABucketRemembersItsUsageWhileItIsSmaller"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.resizeForKey", "assign 2 of 2",
			before("a.Size = &budget.BucketSize{Burst: a.Size.Burst, Amount: a.Size.Amount}")}},
	},
	{
		Name: "credited-return-reduces-excess", Rule: "Books", By: Tested,
		Means: "a return to a credited bucket forgives usage at the next larger burst",
		Test:  Test{"fsm", "TestReturnsToACreditedBucketKeepItsExcess"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.uncharge", "if 2 of 2 > condition",
			"l.ledger.rules.ResizedBuckets && l.retirement == nil"}},
	},
	{
		Name: "retired-limits-unsorted", Rule: "Books", By: Tested,
		Means: "retired limits have a different order on a replica that restored a snapshot",
		Test:  Test{"fsm", "TestReplicasAgreeOnTheCoveringBucket"},
		Edits: []Edit{{"fsm/internal/ledger.Ledger.indexRetired", Body,
			"key := limitName{l.budget, l.spec.Metric}; ld.retired.Push(l.retirement); " +
				"ld.retiredByName[key] = append(ld.retiredByName[key], l)"}},
	},
	{
		Name: "replaced-bucket-forgets-excess", Rule: "Books", By: Tested,
		Means: "a burst that is lowered far enough to replace the bucket, and raised again, refills it",
		Test:  Test{"fsm", "TestABucketWithOtherWindowsKeepsItsExcess"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.mayInheritBucket", Body, "return false"}},
	},
	{
		Name: "inherited-lease-refills-excess", Rule: "Books", By: Tested,
		Means: "a lowered bucket refills for a lease of a replaced limit that may still be spent",
		Test:  Test{"fsm", "TestAnInheritedLeaseStopsTheRefillOfAnExcess"},
		Edits: []Edit{{"core/budget.Account.refillWithExcess", "if",
			before("l.Burst = max(0, l.Burst)")}},
	},
	{
		Name: "merged-history-forgets-usage", Rule: "Books", By: Tested,
		Means: "after many edits, a bucket forgets inherited usage above its first burst",
		Test:  Test{"fsm", "TestInheritedUsageSurvivesManyResizes"},
		Edits: []Edit{{"fsm/internal/ledger.emptyUntil", Body, "return 0"}},
	},
	{
		Name: "credit-retry-applied", Rule: "R8", By: Tested,
		Means: "a retry of a credit is credited again",
		Test:  Test{"fsm", "TestCreditIsIdempotent"},
		Edits: []Edit{{"fsm.State.credit", "if 3 of 7 > condition", never}},
	},
	{
		Name: "credit-outlasts-window", Rule: "Books", By: Tested,
		Means: "a credit of a fixed window applies to later windows too",
		Test:  Test{"fsm", "TestCreditBeyondUsage"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.findOffset", "if 1 of 2 > condition", "e == nil"}},
	},
	{
		Name: "credit-not-traced", Rule: "Books", By: Tested,
		Means: "an account grants more than the trace says was credited",
		Test:  Test{"test/jepsen-lite/kinds", "TestLogs"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.emitCredit", "if > condition", never}},
	},
	{
		Name: "plan-edit-ignored", Rule: "Books", By: Tested,
		Means: "keys keep the first amounts of their plan after it is edited",
		Test:  Test{"test/jepsen-lite/kinds", "TestLogs"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.setPlans", "return", before("l.plans = was")},
			{"fsm/internal/ledger.Limit.setPlans", "for",
				before("was := l.plans\nif was == nil {\nwas = plans\n}")}},
	},
	{
		Name: "plan-rate-retroactive", Rule: "Books", By: Tested,
		Means: "a key that moves to another plan is refilled at that plan's rate for the time before",
		Test:  Test{"fsm", "TestKeyBucketRates"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.beginRateChange", Body, "return nil"}},
	},
	{
		Name: "plan-refills-inherited-usage", Rule: "Books", By: Tested,
		Means: "a key's usage of a replaced limit is taken from an earlier burst of its new plan",
		Test:  Test{"fsm/internal/ledger", "TestPlanDoesNotRefillInheritedUsage"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.refillsInherited", Body, "return false"}},
	},
	{
		Name: "edit-delays-refill", Rule: "Books", By: Tested,
		Means: "a bucket counts the ended leases of its predecessor until the end of their window",
		Test:  Test{"fsm", "TestAReplacedBucketKeepsTheRefillSinceItsLastUse"},
		Edits: []Edit{{"fsm/internal/ledger.predecessor.appendTimed", "for", before("byWindow = true")}},
	},
	{
		Name: "overlap-counted-twice", Rule: "Books", By: Tested,
		Means: "a window counts usage twice if separate edits retire two limits that had it",
		Test:  Test{"fsm", "TestUsageOfLimitsReplacedInTurnCountsOnce"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.recordOverlaps", Body, "return"}},
	},
	{
		Name: "overlap-of-any-window", Rule: "Books", By: Tested,
		Means: "a window forgets usage that its shorter predecessor no longer had",
		Test:  Test{"fsm", "TestOverlappingLimitsPassOnAllUsage"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.hasWindowsOf", Body, "return true"}},
	},
	{
		Name: "edit-ends-first-hit-window", Rule: "Books", By: Tested,
		Means: "an edit of two limits ends the open windows of the first-hit one",
		Test:  Test{"fsm", "TestRenameKeepsAFirstHitWindowBesideAnotherLimit"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.continuesFirstHit", Body, "return false"}},
	},
}
