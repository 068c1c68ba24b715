package mutants

var periodsTest = Test{"test/properties/periods", "TestPeriods"}

// periodMutants break a check that starts at a checkpoint.
var periodMutants = []Mutant{
	{
		Name: "checkpoint-without-charges", Rule: "Books", By: Tested, Test: periodsTest,
		Means: "the checker starts with empty accounts",
		Edits: []Edit{{"spec/twin.loader.addCharge", Body, "return"}},
	},
	{
		Name: "checkpoint-without-leases", Rule: "Books", By: Tested, Test: periodsTest,
		Means: "a checkpoint lists no outstanding lease",
		Edits: []Edit{{"fsm.State.describeLease", Body, "return"}},
	},
	{
		Name: "prior-lease-on-trust", Rule: "Books", By: Tested, Test: periodsTest,
		Means: "admissions on a lease from before the checkpoint need no charge in it",
		Edits: []Edit{{"spec/twin.model.coverPrior", Body, "return nil"}},
	},
	{
		Name: "late-file-excuses-all", Rule: "R7", By: Tested, Test: periodsTest,
		Means: "any send may be missing from a client's files that begin late",
		Edits: []Edit{{"spec/twin.model.outlives", Body, "return false"}},
	},
	{
		Name: "hole-not-reported", Rule: "Books", By: Tested, Test: periodsTest,
		Means: "the verdict is valid although no file has some entries",
		Edits: []Edit{{"spec/twin.checker.reportHole", Body, "return"}},
	},
}
