package mutants

// amountMutants break how a request's own amount bounds its grants.
var amountMutants = []Mutant{
	{
		Name: "lease-ignores-amount", Rule: "Books", By: Tested,
		Test:  Test{"client", "TestLeasesAndReservationsStayWithinTheirAmounts"},
		Means: "leases and reservations are granted up to the budget's amount instead of the request's",
		Edits: []Edit{{"fsm.scope.lowerLimits", Body, "return"}},
	},
	{
		Name: "carried-count-ignored", Rule: "Books", By: Tested,
		Test:  Test{"internal/admission", "TestCountsOfReleasedInlineBudgetsAreCarried"},
		Means: "a key gets a second allowance when its inline limit moves to the shared budget",
		Edits: []Edit{{"internal/admission.requestAmount.effective", "return > sum", left}},
	},
}
