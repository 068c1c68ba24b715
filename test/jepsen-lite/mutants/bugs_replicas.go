package mutants

// replicaMutants break the comparison of digests, which limits the harm of a diverged replica.
var replicaMutants = []Mutant{
	{
		Name: "diverged-leader-stays", Rule: "Books", By: Tested,
		Means: "a leader whose state differs from the majority's keeps its leadership",
		Test:  Test{"node", "TestDivergedLeader"},
		Edits: []Edit{{"node.replicaCheck.resign", Body, "return"}},
	},
	{
		Name: "any-mismatch-is-divergence", Rule: "Books", By: Tested,
		Means: "a node stops deciding when any digest differs, even if no digest has a majority",
		Test:  Test{"node", "TestNoDigestHasAMajority"},
		Edits: []Edit{{"node.replicaCheck.diverged", Body,
			"return len(c.verdict.Load().differing) > 0;"}},
	},
}
