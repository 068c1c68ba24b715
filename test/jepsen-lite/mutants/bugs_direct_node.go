package mutants

// directServerMutants break the rules that a node applies to a batch of direct decisions before and
// after the log: permissions, per-client limits and the queue of waiters.
var directServerMutants = []Mutant{
	{
		Name: "direct-any-key", Rule: "Books", By: Tested,
		Means: "a client with permission for some keys is granted the credits of all keys",
		Test:  Test{"transport", "TestForbiddenKeysFailOnlyTheirItems"},
		Edits: []Edit{{"transport.findRestricted", Body, "return nil"}},
	},
	{
		Name: "direct-first-part-checked", Rule: "Books", By: Tested,
		Means: "only the first part of a decision needs a permission",
		Test:  Test{"transport", "TestForbiddenKeysFailOnlyTheirItems"},
		Edits: []Edit{{"transport.restrictedSessions.forbid", "if 4 of 5 > condition",
			"slices.ContainsFunc(parts[:1], isForbidden)"}},
	},
	{
		Name: "direct-first-session-checked", Rule: "Books", By: Tested,
		Means: "a batch may use another client's session behind one of its own",
		Test:  Test{"transport", "TestEverySessionOfABatchMustBeTheCallers"},
		Edits: []Edit{{"transport.batchFinding", "if 2 of 2 > condition", "$ && i == 0"}},
	},
	{
		Name: "direct-after-revocation", Rule: "Books", By: Tested,
		Means: "a session decides directly after its permission was revoked",
		Test:  Test{"transport", "TestDecideAfterTheKeyWasRevoked"},
		Edits: []Edit{{"transport.batchFinding", "if 1 of 2 > condition", "$ && false"}},
	},
	{
		Name: "direct-batch-is-one-command", Rule: "Books", By: Tested,
		Means: "a full batch takes no more of a client's turn than one lease request",
		Test:  Test{"node", "TestBatchesTakeTurnsWithLeaseRequests"},
		Edits: []Edit{{"node.sizeOf", "if 1 of 3 > condition", "$ && false"}},
	},
	{
		Name: "direct-overtakes-waiters", Rule: "Books", By: Tested,
		Means: "direct decisions take the credits that are reserved for waiters",
		Test:  Test{"fsm", "TestDirectDecisionsDoNotOvertakeWaiters"},
		Edits: []Edit{{"fsm.Waitlist.screenBatch", "if 2 of 4 > condition", never}},
	},
	{
		Name: "direct-denials-keep-no-session", Rule: "Books", By: Tested,
		Means: "a session whose batches are all denied bypasses the log until it expires",
		Test:  Test{"fsm", "TestDeniedBatchesBypassTheLog"},
		Edits: []Edit{{"fsm.Waitlist.screenBatch", "if 4 of 4 > condition", "$ && false"}},
	},
	{
		Name: "direct-denials-repay-no-debt", Rule: "Books", By: Tested,
		Means: "a key in debt is denied without the log, so it does not repay",
		Test:  Test{"fsm", "TestScreenedBatchesAgreeWithTheLog"},
		Edits: []Edit{{"fsm.decider.peekItem", "if 2 of 3 > condition", "$ && false"}},
	},
}
