package mutants

// shadowMutants break shadow mode and its reports.
var shadowMutants = []Mutant{
	{
		Name: "shadow-retry-counts-twice", Rule: "Books", By: Tested,
		Means: "a retried shadow report is added again",
		Test:  Test{"fsm", "TestRetriedShadowReportCountsOnce"},
		Edits: []Edit{{"fsm/internal/demand.Table.IsRetry", Body, "return false"}},
	},
	{
		Name: "shadow-peak-per-report", Rule: "Books", By: Tested,
		Means: "the peak demand ignores the reports of other clients",
		Test:  Test{"fsm", "TestShadowPeakMergesReportsInOrder"},
		Edits: []Edit{{"fsm/internal/demand.Table.putAccount", Body, "return true"}},
	},
	{
		Name: "shadow-reports-any-key", Rule: "Books", By: Tested,
		Means: "a client reports shadow traffic of keys that it may not use",
		Test:  Test{"cmd/leased/internal/budgetcmd", "TestShadowPermissions"},
		Edits: []Edit{{"transport.dropForbiddenEntries", Body, "return found"}},
	},
	{
		Name: "shadow-parent-denies", Rule: "Books", By: Tested,
		Means: "a shadow parent denies a durable reservation",
		Test:  Test{"fsm", "TestReservationWaivesAShadowParent"},
		Edits: []Edit{{"fsm.scope.waivesFor", Body, "return false"}},
	},
	{
		Name: "shadow-lifts-a-block", Rule: "Books", By: Tested,
		Means: "shadow mode admits a blocked key",
		Test:  Test{"fsm", "TestHoldWaivesAShadowParent"},
		Edits: []Edit{{"fsm.scope.isKeyBlocked", Body, "return false"}},
	},
}
