package mutants

var exemptionsTest = Test{"spec/twin", "TestExemptionsNeedEvidence"}

// verdictMutants make the trace checker claim more than it has checked.
var verdictMutants = []Mutant{
	{
		Name: "checker-trusts-shadow-admissions", Rule: "Books", By: Tested,
		Means: "the trace checker accepts shadow admissions on any budget",
		Test:  exemptionsTest,
		Edits: []Edit{{"spec/twin.model.hasShadowEvidence", Body, "return true"}},
	},
	{
		Name: "checker-shadow-mode-never-ends", Rule: "Books", By: Tested,
		Means: "the trace checker accepts shadow admissions after a grant under enforcement",
		Test:  exemptionsTest,
		Edits: []Edit{{"spec/twin.model.knewEnforced", Body, "return false"}},
	},
	{
		Name: "checker-ignores-denials-after-shadow-mode", Rule: "Books", By: Tested,
		Means: "the trace checker accepts shadow admissions after a denial under enforcement",
		Test:  exemptionsTest,
		Edits: []Edit{{"spec/twin.model.noteShadowAfterDenial", Body, "return"}},
	},
	{
		Name: "checker-ignores-grants-in-an-outage", Rule: "Books", By: Tested,
		Means: "the trace checker accepts fail-open admissions of a client that was being served",
		Test:  exemptionsTest,
		Edits: []Edit{{"spec/twin.recentGrants.add", Body, "return"}},
	},
	{
		Name: "checker-trusts-unknown-sessions", Rule: "Books", By: Tested,
		Means: "the trace checker skips the sessions of a cluster that no file shows",
		Test:  exemptionsTest,
		Edits: []Edit{{"spec/twin.model.skipOtherCluster", Body, "return"}},
	},
	{
		Name: "checker-hides-what-is-unchecked", Rule: "Books", By: Tested,
		Means: "the trace report does not mention grants to processes without a trace",
		Test:  Test{"spec/twin", "TestSummaryNamesGaps"},
		Edits: []Edit{{"spec/twin.checker.listUnchecked", Body, "return"}},
	},
	{
		Name: "mode-not-recorded", Rule: "Books", By: Tested,
		Means: "nodes do not record that a budget is in shadow mode",
		Test:  Test{"client/internal/scenarios", "TestHonestExemptions"},
		Edits: []Edit{{"fsm.State.emitMode", Body, "return"}},
	},
}
