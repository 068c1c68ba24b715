package mutants

// jointMutants break how a request with several limits is charged to all of them or none.
var jointMutants = []Mutant{
	{
		Name: "rejected-parts-stay-charged", Rule: "Books", By: Tested,
		Means: "a request that one limit rejects keeps what it has reserved of the others",
		Test:  Test{"test/properties/model", "TestRegressions"},
		Edits: []Edit{{"client.Reservation.refund", Body, "r.spend(HoldNothing); return"}},
	},
	{
		Name: "parts-admitted-without-a-charge", Rule: "Books", By: Tested,
		Means: "the other parts are admitted on a direct decision that a shadowed part has failed",
		Test:  Test{"client", "TestAShadowedPartRejectsNothing"},
		Edits: []Edit{{"client.joint.dropShadowed", Body, "return"}},
	},
	{
		Name: "rejected-parts-keep-their-share", Rule: "Books", By: Tested,
		Means: "a request that fails closed on one limit uses up the outage share of another",
		Test:  Test{"client", "TestAPartThatFailsClosedUsesNoShare"},
		Edits: []Edit{{"client.Limiter.refundOutsideLocked", Body, "return"}},
	},
	{
		Name: "waiting-request-loses-its-place", Rule: "Books", By: Tested,
		Means: "a request goes to the end of a queue whenever another of its limits denies it",
		Test:  Test{"client", "TestARequestKeepsItsPlaceBesideWaitersOfEachLimit"},
		Edits: []Edit{{"client.Limiter.restorePlaceLocked", Body, "return"}},
	},
	{
		Name: "waiting-request-keeps-no-placeholder", Rule: "Books", By: Tested,
		Means: "a request starves between two limits that never have a credit at the same instant",
		Test:  Test{"client", "TestLimitsOutOfPhaseAdmitARequestWithinBoth"},
		Edits: []Edit{{"client.part.keepPlaceholder", Body, "return"}},
	},
}

// confirmedMutants break what a limiter does after a change of its budget.
var confirmedMutants = []Mutant{
	{
		Name: "confirmed-change-not-awaited", Rule: "Books", By: Tested,
		Means: "a change returns before the limiters of its own client know it",
		Test:  Test{"client", "TestTheNextCallSeesAConfirmedChange"},
		Edits: []Edit{{"client.Client.catchUp", Body, "return"}},
	},
	{
		Name: "lowered-limit-keeps-its-leases", Rule: "Books", By: Tested,
		Means: "a holder spends the credits of a higher limit, and forgets the usage so far",
		Test:  Test{"lease", "TestAResizedLimitKeepsItsUsage"},
		Edits: []Edit{{"lease.limitState.resize", Body, "return"}},
	},
}
