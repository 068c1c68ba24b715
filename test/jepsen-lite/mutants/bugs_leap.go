package mutants

// leapMutants break the rules K2, K7 and K8 of CalendarLeap, as cluster version 9 has them.
var leapMutants = []Mutant{
	{
		Name: "leap-ignores-leases", Rule: "R4", By: Tested, Ablation: "K_abl_uncounted",
		Means: "a leap takes effect while a lease is outstanding",
		Test:  Test{"fsm", "TestRandomLeapsPassTheChecker"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.CountLease", "if > condition", always}},
	},
	{
		Name: "leap-after-partial-return", Rule: "R4", By: Tested, Ablation: "K_abl_partial",
		Means: "a leap does not wait for the rest of a lease that was returned in part",
		Test:  Test{"fsm", "TestLeapWaitsOnlyForOutstandingLeases"},
		Edits: []Edit{{"fsm.State.recordReturn", "if > condition", "rec != nil"}},
	},
	{
		Name: "leap-in-stale-window", Rule: "R5", By: Tested, Ablation: "K_abl_stale",
		Means: "a window grants after the announced leap has put the true calendar past its end",
		Test:  Test{"fsm", "TestRandomLeapsPassTheChecker"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.staleAt", "if > condition", always}},
	},
	{
		Name: "leap-after-rewind-rolls", Rule: "R4", By: Tested,
		Means: "the leap that undoes a rewind gives a second quota on the same day",
		Test:  Test{"fsm", "TestLeapThatUndoesARewindDoesNotRoll"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.prepareLeap", "if > condition", "l.cal.LeapBy() > 0"}},
	},
	{
		Name: "leap-downtime-undoes-rewind", Rule: "R4", By: Tested,
		Means: "a night off after a correct rewind skips the daily reset",
		Test:  Test{"fsm", "TestQuotaFollowsTheTrueDayAfterRewinds"},
		Edits: []Edit{{"fsm/internal/calendar.Calendar.UndoneRewind", "if > condition",
			"c.overshoot(r) >= -undoTolerance"}},
	},
	{
		Name: "leap-backward-moves-start", Rule: "Books", By: Tested,
		Means: "a rewind moves a window's start past the charges that the window has inherited",
		Test:  Test{"fsm", "TestRewindKeepsInheritedUsage"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.alignedWindowStart", "if > condition", never}},
	},
}
