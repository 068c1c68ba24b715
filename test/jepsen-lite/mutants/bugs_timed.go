package mutants

// timedMutants break the rules of leases that have their own expiry.
var timedMutants = []Mutant{
	{
		Name: "timed-lease-not-charged", Rule: "Books", By: Pure,
		Means: "the credits of a timed lease are not added to the account's charges",
		Edits: []Edit{{"core/budget.Account.ChargeUntil", "call 2 of 2", drop}},
	},
	{
		Name: "timed-charge-ends-at-expiry", Rule: "Books", By: Pure, Ablation: "S_abl_horizon",
		Means: "a sliding limit stops counting a timed lease when it expires, not a period later",
		Edits: []Edit{{"core/budget.slidingKind.advance", "call", "a.Timed.Expire(t)"}},
	},
	{
		Name: "timed-lease-too-long", Rule: "R5", By: Pure,
		Means: "a timed lease may be longer than a restored cluster waits",
		Edits: []Edit{{"core/budget.Limit.Expiry", Body, "return l.RoundExpiry(t.Add(ttl))"}},
	},
	{
		Name: "timed-tokens-refilled", Rule: "Books", By: Pure, Ablation: "B_abl_plain",
		Means: "a bucket refills the capacity that its timed leases occupy",
		Edits: []Edit{{"core/budget.Account.refill", "assign 3 of 10", "$1 := max(0, l.Burst-a.Used)"}},
	},
	{
		Name: "timed-tokens-dropped-first", Rule: "Books", By: Pure, Ablation: "B_abl_dropfirst",
		Means: "an expired timed lease makes room in a bucket for the time before it expired",
		Edits: []Edit{{"core/budget.bucketKind.advance", "for 1 of 2", before("a.Timed.Expire(t)")}},
	},
	{
		Name: "timed-return-after-expiry", Rule: "R8", By: Pure, Ablation: "B_abl_latereturn",
		Means: "a bucket takes back the tokens of a timed lease after it has expired",
		Edits: []Edit{{"core/budget.Limit.CountsAfterExpiry", Body, "return l.Memory()"}},
	},
	{
		Name: "timed-rest-returnable", Rule: "R8", By: Pure,
		Means: "what a return left out of a timed lease can be returned later",
		Edits: []Edit{{"fsm/internal/ledger.Limit.Return", "assign 3 of 6", "$1 -= n"}},
	},
	{
		Name: "report-moves-too-far", Rule: "Books", By: Pure,
		Means: "a report moves a charge twice as far as the holder said",
		Edits: []Edit{{"fsm/internal/ledger.Limit.spentUntil", "assign 1 of 2", before("early *= 2")}},
	},
	{
		Name: "last-reports-dropped", Rule: "Books", By: Tested,
		Means: "the spend reports of a closing session are ignored, so its credits return late",
		Test:  Test{"fsm", "TestScripts"},
		Edits: []Edit{{"fsm.State.returnCredits", "if 2 of 4 > condition", never}},
	},
	{
		Name: "last-reports-repeated", Rule: "Books", By: Tested,
		Means: "spend reports count without Close, so a retry makes unspent credits return early",
		Test:  Test{"fsm", "TestScripts"},
		Edits: []Edit{{"fsm.State.returnCredits", "if 2 of 4 > condition", always}},
	},
	{
		Name: "settled-in-the-past", Rule: "Books", By: Pure,
		Means: "a closed session's timed leases are charged to an instant before it closed",
		Edits: []Edit{{"fsm/internal/ledger.Limit.SettleTimed", "assign",
			"$1 := max(1, l.now().Add(-l.spec.Span()))"}},
	},
	{
		Name: "timed-table-forgotten", Rule: "Books", By: Pure,
		Means: "a window's accounts are forgotten while their timed leases still count",
		Edits: []Edit{{"fsm/internal/ledger.Limit.retainedWindowsAt", Body,
			"return l.retainedWindows()"}},
	},
	{
		Name: "replaced-limit-drops-timed", Rule: "Books", By: Pure,
		Means: "a new limit does not count the timed leases of the limit that it replaces",
		Edits: []Edit{{"core/budget.Account.ChargedAfter", "return", "return n"}},
	},
	{
		Name: "restore-ignores-timed", Rule: "R6", By: Pure,
		Means: "a restored cluster waits only for leases that end with their windows",
		Edits: []Edit{{"fsm/internal/ledger.Origin.chargesExpireAt", "if 2 of 2", drop}},
	},
	{
		Name: "charges-rounded-down", Rule: "Books", By: Tested,
		Means: "the charges of a large account are rounded to an earlier expiry",
		Test:  Test{"fsm", "TestResetFollowsRoundedCharges"},
		Edits: []Edit{{"core/budget.Rounding.Round", "return 2 of 2",
			"return max(r.Grid, t/r.Grid*r.Grid)"}},
	},
	{
		Name: "rounding-leaves-credit", Rule: "Books", By: Tested,
		Means: "a credit stays at the exact expiry of a charge that is rounded",
		Test:  Test{"fsm", "TestResetFollowsRoundedCharges"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.roundOffset", Body, "return"}},
	},
	{
		Name: "pool-outlives-tick", Rule: "R6", By: Pure, Ablation: "S_abl_anytime",
		Means: "credits from the local token pool are reported as spent when the pool was filled",
		Edits: []Edit{{"lease.limitState.poolEnd", "return 2 of 2", "return d.end"}},
	},
}
