package mutants

var congestionIsNoOutage = Test{"client", "TestACongestedClusterIsNoOutage"}

// outageMutants break when a limiter may admit requests outside the bound.
var outageMutants = []Mutant{
	{
		Name: "no-room-is-an-outage", Rule: "Books", By: Tested, Test: congestionIsNoOutage,
		Means: "a cluster that refuses requests for lack of capacity makes limiters fail open",
		Edits: []Edit{{"client/internal/rpc.outcome", "assign 10 of 10", drop}},
	},
	{
		Name: "timeout-fails-open", Rule: "Books", By: Tested, Test: congestionIsNoOutage,
		Means: "a caller that times out fails open although the cluster responds",
		Edits: []Edit{{"client.Limiter.expire", "if 3 of 4 > condition", always}},
	},
	{
		Name: "outage-forgets-denials", Rule: "Books", By: Tested,
		Test:  Test{"client", "TestKnownDenialsOutliveKeysAndRevisions"},
		Means: "an outage admits a blocked or exhausted key that was evicted",
		Edits: []Edit{{"client.Limiter.outageDecisionLocked", "if 2 of 5", drop}},
	},
	{
		Name: "errors-fail-open", Rule: "Books", By: Tested,
		Test:  Test{"internal/limiter/verdict", "TestFinal"},
		Means: "a missing permission fails open like an outage",
		Edits: []Edit{{"internal/limiter/verdict.Final", Body, "return FailedOpen"}},
	},
	{
		Name: "outage-keeps-every-key", Rule: "Books", By: Tested,
		Test:  Test{"client", "TestAnOutageKeepsFewKeysInMemory"},
		Means: "every key that is used during an outage keeps a limiter in memory",
		Edits: []Edit{{"client.KeyedLimiter.evictInOutage", Body, "return"}},
	},
}
