package mutants

// partsChecker is a test in which the trace checker judges parts, without an oracle.
var partsChecker = Test{"test/jepsen-lite/kinds", "TestPartsTraces"}

// partsTraceMutants break one rule of parts each. The trace checker must catch them by its guards.
var partsTraceMutants = []Mutant{
	{
		Name: "traced-parts-not-charged", Rule: "Books", By: Tested, Test: partsChecker,
		Means: "parts take nothing from their limit (P1)",
		Edits: []Edit{{"internal/cluster/parts.tableLease.load",
			Body, "return loadItem{until: l.Until}"}},
	},
	{
		Name: "traced-parts-reused-early", Rule: "Books", By: Tested, Test: partsChecker,
		Means: "a holder spends a part again after half a period (P2)",
		Edits: []Edit{{"internal/cluster/parts.Pool.Accept", "assign 2 of 2", "$1 = g.Period / 2"}},
	},
	{
		Name: "traced-parts-never-stop", Rule: "Books", By: Tested, Test: partsChecker,
		Means: "a holder keeps using parts after their lease has ended (P3)",
		Edits: []Edit{{"lease.Holder.releaseParts", Body, "return"}},
	},
	{
		Name: "traced-parts-free-at-once", Rule: "Books", By: Tested, Test: partsChecker,
		Means: "a part stops counting when it is released or expires (P4)",
		Edits: []Edit{{"internal/cluster/parts.tableLease.countsUntil", "return", "return l.Until"}},
	},
	{
		Name: "traced-parts-released-early", Rule: "Books", By: Tested, Test: partsChecker,
		Means: "a holder reports all released parts as unused (P4)",
		Edits: []Edit{{"internal/cluster/parts.Pool.Release", Body,
			"p.cooldown[0] += max(0, p.size-keep); p.Shrink(keep)"}},
	},
	{
		Name: "traced-parts-not-inherited", Rule: "Books", By: Tested, Test: partsChecker,
		Means: "a limit ignores the parts of the limit that it replaces (P5)",
		Edits: []Edit{{"fsm/internal/ledger.Limit.inheritsParts", Body, "return false"}},
	},
}
