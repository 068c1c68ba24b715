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
	{
		Name: "cluster-misses-a-parents-block", Rule: "Books", By: Tested,
		Means: "a direct decision admits a key that is blocked in a parent with other metrics",
		Test:  Test{"test/properties/model", "TestBlocks"},
		Edits: []Edit{{"fsm.scope.blockedLimit", Body, "return -1"}},
	},
	{
		Name: "limiter-misses-a-parents-block", Rule: "Books", By: Tested,
		Means: "a limiter admits a key that is blocked in a parent with other metrics",
		Test:  Test{"test/properties/model", "TestBlocks"},
		Edits: []Edit{{"internal/limiter/cost.Layout.DrawOnBlock", Body, "return"}},
	},
	{
		Name: "fast-path-misses-a-parents-block", Rule: "Books", By: Tested,
		Means: "a blocked key spends the credits of a child without the limiter's lock",
		Test:  Test{"client", "TestBlockInAParentStopsABusyKey"},
		Edits: []Edit{{"client.Limiter.renewFastLocked", "if 1 of 5 > condition", "($) && false"}},
	},
	{
		Name: "shadow-child-requires-its-label", Rule: "Books", By: Tested,
		Means: "a request is rejected for a missing label that only a shadow level needs",
		Test:  Test{"fsm", "TestSessionWithoutTheLabelOfAShadowChild"},
		Edits: []Edit{{"fsm.session.completeLabels", Body, "return false"}},
	},
	{
		Name: "checker-shadow-child-exempts-parent", Rule: "Books", By: Tested,
		Means: "the trace checker accepts a shadow child's mode as evidence for its enforced parent",
		Test:  Test{"spec/twin", "TestExemptionsNeedEvidence"},
		Edits: []Edit{{"spec/twin.model.exemptsAncestor", Body, "return true"}},
	},
}
