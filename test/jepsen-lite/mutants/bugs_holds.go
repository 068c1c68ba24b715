package mutants

// holdMutants break the cluster's side of the spend ledger, and the repayment of overruns.
var holdMutants = []Mutant{
	{
		Name: "spend-retry-applied-again", Rule: "Books", By: Tested,
		Means: "a repeated spend report is recorded twice",
		Test:  Test{"fsm", "TestSpendIsAppliedOnce"},
		Edits: []Edit{{"fsm.spendLedger.report", "if 2 of 4 > condition", "true"}},
	},
	{
		Name: "silent-holds-not-booked", Rule: "Books", By: Tested,
		Means: "the holds of a killed process never reach the usage history",
		Test:  Test{"fsm", "TestRandomSpend"},
		Edits: []Edit{{"fsm.spendLedger.bookAll", "for", drop}},
	},
	{
		Name: "headroom-not-refunded", Rule: "Books", By: Tested,
		Means: "a killed process stays charged the maximum cost of its requests",
		Test:  Test{"fsm", "TestSilenceCostsTheTypicalPrice"},
		Edits: []Edit{{"fsm.spendLedger.release", Body, "return"}},
	},
	{
		Name: "holds-not-refunded", Rule: "Books", By: Tested,
		Means: "the unspent part of a hold stays charged",
		Test:  Test{"fsm", "TestLongRequestsAreRefunded"},
		Edits: []Edit{{"fsm.spendLedger.refund", Body, "return"}},
	},
	{
		Name: "outage-spend-in-old-month", Rule: "Books", By: Tested,
		Means: "spend that is reported before the calendar has caught up is free",
		Test:  Test{"fsm", "TestSpendWhileTheCalendarLags"},
		Edits: []Edit{{"fsm/internal/holds.Table.Postpone", Body, "return"}},
	},
	{
		Name: "claims-ignored", Rule: "Books", By: Tested,
		Means: "small requests starve an older one that waits for money",
		Test:  Test{"fsm", "TestClaimsServeTheOldestWaiter"},
		Edits: []Edit{{"fsm/internal/holds.Table.PutClaim", Body, "return"}},
	},
	{
		Name: "edit-forgives-overspend", Rule: "Books", By: Tested,
		Means: "a limit that replaces another one starts without its overspend",
		Test:  Test{"fsm", "TestOverspendIsNotForgiven"},
		Edits: []Edit{{"fsm/internal/ledger.Ledger.CarryOverspend", Body, "return"}},
	},
	{
		Name: "overspend-outlives-window", Rule: "Books", By: Tested,
		Means: "the overspend of one month is charged to the next",
		Test:  Test{"fsm", "TestOverspendEndsWithItsFixedWindow"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.overspendOf", "if > condition", "false"}},
	},
	{
		Name: "idle-overspend-not-repaid", Rule: "Books", By: Tested,
		Means: "an idle key never repays the overspend of a sliding window or bucket",
		Test:  Test{"fsm", "TestIdleOverspendIsRepaid"},
		Edits: []Edit{{"fsm/internal/ledger.Ledger.RepayOverspend", "for", drop}},
	},
	{
		Name: "unheld-spend-is-free", Rule: "Books", By: Tested,
		Means: "spend without a hold is not charged to a sliding window or bucket",
		Test:  Test{"fsm", "TestSpendWithoutAHoldIsCharged"},
		Edits: []Edit{{"fsm.spendLedger.chargeOverrun", "return 3 of 6 > or", left}},
	},
	{
		Name: "overrun-ignores-weight", Rule: "Books", By: Tested,
		Means: "spend beyond a hold is charged without the limit's weight",
		Test:  Test{"fsm", "TestSpendIsWeighted"},
		Edits: []Edit{{"fsm.spendLedger.forceCharge", "call 2 of 5", before("l.weight = 1")}},
	},
	{
		Name: "expired-job-is-free", Rule: "Books", By: Tested,
		Means: "a job without a hold is not charged when it expires",
		Test:  Test{"fsm", "TestExpiredJobsAreCharged"},
		Edits: []Edit{{"fsm.spendLedger.writeOff", "if", drop}},
	},
	{
		Name: "parts-granted-before-debt", Rule: "Books", By: Tested,
		Means: "credits that must repay a debt are granted as parts",
		Test:  Test{"fsm", "TestPartsAreNotGrantedAheadOfADebt"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.applyParts", "assign 4 of 9 > sum", left}},
	},
}
