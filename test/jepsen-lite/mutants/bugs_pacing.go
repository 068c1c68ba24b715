package mutants

// pacingMutants break the even spacing of paced token buckets.
var pacingMutants = []Mutant{
	{
		Name: "pacer-ignores-the-burst", Rule: "Books", By: Tested,
		Means: "a limiter spends its leased credits of a paced bucket at once",
		Test:  Test{"lease", "TestPacerEnforcesTheBurst"},
		Edits: []Edit{{"lease.Holder.pacingDelay", "return", "delay = 0; $"}},
	},
}
