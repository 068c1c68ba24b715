package mutants

var (
	boundsTest     = Test{"spec/twin", "TestBounds"}
	slotsBoundTest = Test{"spec/twin", "TestBoundOfSlots"}
)

// allowOneMore loosens a comparison of admissions with their bound.
const allowOneMore = "$1 <= $2+1"

// checkerMutants make the trace checker accept a violation.
var checkerMutants = []Mutant{
	{
		Name: "checker-window-one-more", Rule: "Books", By: Tested, Test: boundsTest,
		Means: "the trace checker allows a window one credit too many",
		Edits: []Edit{{"spec/twin.model.checkSafe", "if 2 of 2 > compare", allowOneMore}},
	},
	{
		Name: "checker-edited-window-one-more", Rule: "Books", By: Tested, Test: boundsTest,
		Means: "the trace checker allows a window and the limits that it replaced one credit too many",
		Edits: []Edit{{"spec/twin.checkSafeAfterEdit", "if > compare", allowOneMore}},
	},
	{
		Name: "checker-interval-one-more", Rule: "Books", By: Tested, Test: boundsTest,
		Means: "the trace checker allows a sliding window or a token bucket one credit too many",
		Edits: []Edit{{"spec/twin.checkAnyInterval", "if 1 of 2 > compare", allowOneMore}},
	},
	{
		Name: "checker-slots-one-more", Rule: "Books", By: Tested, Test: slotsBoundTest,
		Means: "the trace checker allows one concurrency slot too many",
		Edits: []Edit{{"spec/twin.checkAtMostL", "if > compare", allowOneMore}},
	},
	{
		Name: "checker-amount-one-more", Rule: "Books", By: Tested, Test: boundsTest,
		Means: "the trace checker computes the bound of a lease one credit too high",
		Edits: []Edit{{"spec/twin.limit.leaseBound", "return > sum", oneMore}},
	},
	{
		Name: "checker-burst-one-more", Rule: "Books", By: Tested, Test: boundsTest,
		Means: "the trace checker computes the burst of a token bucket one credit too high",
		Edits: []Edit{{"spec/twin.bucketJudge.bucketBurst", "return", "return $1 + 1"}},
	},
	{
		Name: "checker-skips-levels-of-running-client", Rule: "Books", By: Tested,
		Test:  Test{"spec/twin", "TestEveryLevelIsCheckedWhileTheClientRuns"},
		Means: "the trace checker does not compare a session's levels if its client keeps running",
		Edits: []Edit{{"spec/twin.session.mayHaveUnreadAdmissions", "return 1 of 2 > and", "$1"}},
	},
}
