package mutants

// extendedMutants break the extended leases and the safety stock of regional limiters.
var extendedMutants = []Mutant{
	{
		Name: "extended-lease-ignores-leap", Rule: "R5", By: Tested,
		Means: "an extended lease outlasts a window that the announced leap shortens",
		Test:  Test{"fsm", "TestExtendedLeaseEndsWithinItsWindow"},
		Edits: []Edit{{"fsm/internal/calendar.Calendar.EarliestInstantOf", "if > condition", always}},
	},
	{
		Name: "extended-lease-outlasts-window", Rule: "R5", By: Tested,
		Means: "an extended lease lasts into the next window",
		Test:  Test{"fsm", "TestExtendedLeaseEndsWithinItsWindow"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.Extend", "assign 1 of 3 > call 1 of 5", "$2"}},
	},
	{
		Name: "extended-leap-does-not-wait", Rule: "R4", By: Tested,
		Means: "a leap takes effect during an extended lease from before its announcement",
		Test:  Test{"fsm", "TestLeapWaitsForExtendedLeases"},
		Edits: []Edit{{"fsm/internal/calendar.Calendar.ScheduleLeap", "assign 1 of 2", drop}},
	},
	{
		Name: "extended-lease-retires-early", Rule: "Books", By: Tested,
		Means: "a replaced limit's extended leases count for one minute only",
		Test:  Test{"fsm", "TestSuccessorCountsExtendedLeases"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.untimedExpiry", "return > call 1 of 2", "$2"}},
	},
	{
		Name: "extended-lease-covered-early", Rule: "Books", By: Tested,
		Means: "a limit that a partitioned holder does not know covers its extended lease",
		Test:  Test{"fsm", "TestSuccessorCountsExtendedLeases"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.alignedExpiryBound", "return > call 1 of 4", "$2"}},
	},
	{
		Name: "stock-returned-before-replaced", Rule: "Books", By: Tested,
		Means: "a regional holder returns stale leases before it has new ones",
		Test:  Test{"fsm", "TestStockAutonomyNeverDips"},
		Edits: []Edit{{"lease.Holder.planStockReturns", "assign 4 of 9 > compare", "$ || true"}},
	},
	{
		Name: "stock-expires-unreturned", Rule: "Books", By: Tested,
		Means: "credits of a fixed window that expire during a partition stay charged",
		Test:  Test{"fsm", "TestStockOutlastsIdlenessAndDoesNotLeak"},
		Edits: []Edit{{"lease.limitState.finish", "if > condition", never}},
	},
}
