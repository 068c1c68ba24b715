package mutants

const pipeline = "client/internal/pipeline"

var onlyTimelyGrants = Test{pipeline, "TestOnlyTimelyGrantsAreAdmitted"}

// directClientMutants break how a client sends direct decisions and admits on their answers.
var directClientMutants = []Mutant{
	{
		Name: "direct-elapsed-ignored", Rule: "R5", By: Tested, Test: onlyTimelyGrants,
		Means: "a client uses the whole duration of an answer that the cluster repeats to a retry",
		Edits: []Edit{{pipeline + ".batch.decode", "assign 6 of 9", drop}},
	},
	{
		Name: "direct-drift-ignored", Rule: "R6", By: Tested, Test: onlyTimelyGrants,
		Means: "a direct grant is admitted in the drift margin",
		Edits: []Edit{{pipeline + ".Pipeline.admitLocked", "assign 4 of 7", "$1 := answer.Duration"}},
	},
	{
		Name: "direct-wall-clock-ignored", Rule: "R6", By: Tested, Test: onlyTimelyGrants,
		Means: "a direct grant is admitted after a suspend",
		Edits: []Edit{{pipeline + ".isWithin", "return > and 1 of 2", left}},
	},
	{
		Name: "direct-timed-from-response", Rule: "R7", By: Tested, Test: onlyTimelyGrants,
		Means: "a direct grant is timed from its response, not from the send",
		Edits: []Edit{{pipeline + ".Pipeline.admitLocked", "assign 1 of 7", before("a.sent = now")}},
	},
	{
		Name: "direct-cached-clock", Rule: "R10", By: Tested, Test: onlyTimelyGrants,
		Means: "a batch is admitted at a clock reading from before its response",
		Edits: []Edit{{pipeline + ".Pipeline.respondedLocked", "assign 1 of 6", "$1 := a.sent"}},
	},
	{
		Name: "direct-retry-renumbered", Rule: "R8", By: Tested,
		Means: "a client retries a batch under another serial",
		Test:  Test{pipeline, "TestARetryRepeatsTheBatchAndIsTimedFromItsOwnSend"},
		Edits: []Edit{{pipeline + ".Pipeline.attemptLocked", "assign 1 of 4",
			before("b.serial += b.attempts")}},
	},
	{
		Name: "direct-floor-passes-open-batch", Rule: "R10", By: Tested,
		Means: "a client confirms a batch on which it may still admit",
		Test:  Test{pipeline, "TestTheFloorWaitsForTheOldestBatch"},
		Edits: []Edit{{pipeline + ".Pipeline.floorLocked", "return 1 of 2",
			"return p.sent[len(p.sent)-1].serial"}},
	},
	{
		Name: "direct-abandoned-batch-admitted", Rule: "R9", By: Tested,
		Means: "a client admits on a batch whose grants it has listed as unused",
		Test:  Test{pipeline, "TestATimeoutEndsAllBatches"},
		Edits: []Edit{{pipeline + ".Pipeline.attempted", "assign 4 of 7",
			"b.done = make(chan struct{})"}},
	},
	{
		Name: "direct-admitted-grant-refunded", Rule: "R8", By: Tested,
		Means: "a client lists a grant as unused that it has admitted",
		Test:  Test{pipeline, "TestCallersThatLeaveAreNotCharged"},
		Edits: []Edit{{pipeline + ".Pipeline.admitLocked", "if 3 of 4 > condition", always}},
	},
	{
		Name: "direct-unused-dropped-early", Rule: "Books", By: Tested,
		Means: "a client stops listing an unused grant before the floor has passed its batch",
		Test:  Test{pipeline, "TestUnusedGrantsAreRepeatedUntilTheFloorPassesThem"},
		Edits: []Edit{{pipeline + ".confirmations.acknowledge", "assign 2 of 3", "$1 = nil"}},
	},
	{
		Name: "direct-rejection-acknowledges", Rule: "Books", By: Tested,
		Means: "a client drops the unused grants of a batch that the permission check has rejected",
		Test:  Test{pipeline, "TestARejectedBatchAcknowledgesNoRefund"},
		Edits: []Edit{{pipeline + ".Pipeline.respondedLocked", "if 1 of 2 > condition", always}},
	},
	{
		Name: "direct-floor-passes-unused", Rule: "Books", By: Tested,
		Means: "the floor passes unused grants that did not fit into the request",
		Test:  Test{pipeline, "TestTheFloorStopsAtUnusedGrantsThatDoNotFit"},
		Edits: []Edit{{pipeline + ".confirmations.attach", "assign 2 of 3",
			"unused = unused[:direct.MaxUnused]"}},
	},
}
