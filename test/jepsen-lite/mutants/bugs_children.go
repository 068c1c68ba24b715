package mutants

// childMutants break how a request that opens a child session is charged once (R8).
var childMutants = []Mutant{
	{
		Name: "opening-retry-charged-again", Rule: "R8", By: Pure,
		Means: "a retry of an opening request opens another child session",
		Edits: []Edit{{"fsm.State.acquireForKey", "if 3 of 8 > condition", "$ && r.Seq == 0"}},
	},
	{
		Name: "closed-serial-forgotten", Rule: "R8", By: Pure,
		Means: "a duplicate of an opening request is charged again after its child was closed",
		Edits: []Edit{{"fsm.family.isStale", Body, "return serial < f.Floor"}},
	},
	{
		Name: "floor-ignored", Rule: "R8", By: Tested,
		Test:  Test{"fsm", "TestOpeningRequestsAreChargedOnce"},
		Means: "an opening request below the parent's floor is charged",
		Edits: []Edit{{"fsm.family.isStale", "return > or", left}},
	},
	{
		Name: "detached-with-leases", Rule: "R8", By: Pure,
		Means: "a holder closes its child session, which settles its leases, and still spends them",
		Edits: []Edit{{"lease.Holder.Detach", "if 2 of 4 > condition", "l.debt > 0"}},
	},
	{
		Name: "eviction-forgives-debt", Rule: "Books", By: Tested,
		Means: "an evicted key is opened again without its debt",
		Test:  Test{"client", "TestKeysInDebtAreEvictedAndStillRepay"},
		Edits: []Edit{{"lease.Holder.RestoreDebts", Body, "return"}},
	},
}

// waiterMutants break how callers wait for credits, in the leader's queue and in a limiter's.
var waiterMutants = []Mutant{
	{
		Name: "nothing-reserved-for-waiters", Rule: "Books", By: Tested,
		Means: "later requests take the credits that an earlier waiter needs",
		Test:  Test{"fsm", "TestLargeCostsAreNotStarved"},
		Edits: []Edit{{"internal/cluster/unreplicated.queue.reserved", Body, "return 0"}},
	},
	{
		Name: "effects-bypass-the-log", Rule: "Books", By: Tested,
		Means: "a denied request is answered outside the log although it returns credits",
		Test:  Test{"fsm", "TestSomeDenialsNeedTheLog"},
		Edits: []Edit{{"fsm.hasEffects", Body, "return false"}},
	},
	{
		Name: "waiter-admitted-without-budget", Rule: "R10", By: Tested,
		Means: "a limiter admits its waiters while it does not know the budget",
		Test:  Test{"client", "TestNextWaiterNeedsAKnownBudget"},
		Edits: []Edit{{"client.Limiter.offerLocked", "if 1 of 5", drop}},
	},
	{
		Name: "return-loses-retry-time", Rule: "Books", By: Tested,
		Means: "a waiter's retry time becomes unknown when the credits of its other limits go back",
		Test:  Test{"client", "TestRetryAfterSurvivesReturnOfPrefetch"},
		Edits: []Edit{
			{"lease.limitState.noteReturning", "if", drop},
			{"lease.Holder.forgetAnsweredAfter", "if > condition", "$ || true"},
			{"lease.Holder.knowsWhen", "assign 2 of 2 > or 2 of 3", left},
		},
	},
}
