package mutants

// firstHitMutants break the windows that start at a key's first hit.
var firstHitMutants = []Mutant{
	{
		Name: "first-hit-slides", Rule: "Books", By: Tested,
		Means: "each hit of a key starts its own window",
		Test:  Test{"internal/admission", "TestFirstHitMatchesACounterWithATTL"},
		Edits: []Edit{{"core/budget.Limit.FirstHitEnd", Body, "return l.RoundExpiry(t.Add(l.Per))"}},
	},
	{
		Name: "first-hit-short-window", Rule: "Books", By: Tested,
		Means: "a key's window ends after half of its period, so a period admits twice the amount",
		Test:  Test{"fsm", "TestFirstHitWindows"},
		Edits: []Edit{{"core/budget.Limit.FirstHitEnd", Body,
			"if a.At > t { return a.At }; return l.RoundExpiry(t.Add(l.Per / 2))"}},
	},
	{
		Name: "first-hit-reset-keeps-window", Rule: "Books", By: Tested,
		Means: "a reset does not end a key's window",
		Test:  Test{"internal/admission", "TestFirstHitMatchesACounterWithATTL"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.endFirstHitWindow", Body, "return"}},
	},
	{
		Name: "first-hit-denial-is-free", Rule: "Books", By: Tested,
		Means: "a hit above the remaining credits is not counted",
		Test:  Test{"internal/admission", "TestFirstHitMatchesACounterWithATTL"},
		Edits: []Edit{{"internal/admission.Service.chargeEvenIfDenied", Body,
			"return s.charge(ctx, r)"}},
	},
}
