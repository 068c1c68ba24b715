package mutants

// firstHitMutants break the windows that start at a key's first hit.
var firstHitMutants = []Mutant{
	{
		Name: "first-hit-one-account", Rule: "Books", By: Tested,
		Means: "a key's window inherits the count of the previous one",
		Test:  Test{"internal/admission", "TestFirstHitMatchesACounterWithATTL"},
		Edits: []Edit{{"internal/admission/firsthit.Marker", Body, "return generations"}},
	},
	{
		Name: "first-hit-denial-is-free", Rule: "Books", By: Tested,
		Means: "a hit above the remaining credits is not counted",
		Test:  Test{"internal/admission", "TestFirstHitMatchesACounterWithATTL"},
		Edits: []Edit{{"internal/admission.Service.chargeEvenIfDenied", Body,
			"return s.charge(ctx, r)"}},
	},
}
