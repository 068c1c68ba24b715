package mutants

// localMutants break the clock of a local agent.
var localMutants = []Mutant{
	{
		Name: "local-downtime-does-not-count", Rule: "R2", By: Tested,
		Means: "a local agent's windows stand still while it is down",
		Test:  Test{"internal/localagent", "TestResumeCountsDowntimeOnce"},
		Edits: []Edit{{"internal/localagent.clock.save", Body, "return nil"}},
	},
}
