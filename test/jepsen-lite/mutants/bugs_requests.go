package mutants

// onceMutants break the rules that a request is charged once and a lease returned once (R8), and
// that one answer closes a request (R9).
var onceMutants = []Mutant{
	{
		Name: "retry-charged-again", Rule: "R8", By: Pure, Ablation: "W_abl_viii_nodedupe",
		Means: "a request that is sent again is executed again",
		Edits: []Edit{{"fsm.State.acquire", "case 4 of 5 > compare", "$ && $2 == 0"}},
	},
	{
		Name: "older-request-charged", Rule: "R8", By: Pure, Ablation: "W_abl_viii_nodedupe",
		Means: "a late copy of an earlier request is executed again",
		Edits: []Edit{{"fsm.State.acquire", "case 3 of 5 > compare", "$ && $1 == 0"}},
	},
	{
		Name: "decision-not-kept", Rule: "R8", By: Pure, Ablation: "W_abl_viii_nodedupe",
		Means: "the number of the last decided request is not remembered",
		Edits: []Edit{{"fsm.State.acquire", "assign 14 of 14", "_, $2 = $3, $4"}},
	},
	{
		Name: "returned-twice", Rule: "R8", By: Pure, Ablation: "W_abl_v_twice",
		Means: "a lease can be returned again",
		Edits: []Edit{
			{"fsm/internal/ledger.Limit.Return", "assign 5 of 6", drop},
			{"fsm/internal/ledger.Limit.Return", "call 4 of 5", drop},
		},
	},
	{
		Name: "rest-returnable", Rule: "R8", By: Pure, Ablation: "W_abl_v_twice",
		Means: "what a return left of a lease can be returned later",
		Edits: []Edit{{"fsm/internal/ledger.Limit.Return", "assign 5 of 6", "$1 -= n"}},
	},
	{
		Name: "returned-after-roll", Rule: "R8", By: Pure, Ablation: "W_abl_v_late",
		Means: "a return that arrives after its window has ended is credited to the next window",
		Edits: []Edit{{"fsm/internal/ledger.Ledger.Returnable", "return 4 of 4 > compare 2 of 2",
			"$2 <= $1"}},
	},
	{
		Name: "return-of-others", Rule: "R8", By: Pure,
		Means: "a session may return another session's lease",
		Edits: []Edit{{"fsm.State.applyReturns", "assign 2 of 7", before(`
				for _, other := range s.sessions {
					if slices.ContainsFunc(other.Leases,
						func(held ledger.Lease) bool { return held.ID == r.Lease }) &&
						other.Budget == ss.Budget {
						ss = other
					}
				}`)}},
	},
	{
		Name: "return-of-more", Rule: "R8", By: Pure,
		Means: "more credits may be returned of a lease than were granted",
		Edits: []Edit{{"fsm.State.canReturn", "return > and 1 of 3", left}},
	},
	{
		Name: "return-of-less-than-nothing", Rule: "R8", By: Pure,
		Means: "a return may have zero or a negative number of credits",
		Edits: []Edit{
			{"fsm.State.canReturn", "return > and 2 of 3", left},
			{"core/budget.Account.Return", "if > condition", right},
		},
	},
	{
		Name: "return-under-any-window", Rule: "R8", By: Pure,
		Means: "a return may name another window than its lease's",
		Edits: []Edit{{"fsm.State.canReturn", "return > and 3 of 3", left}},
	},
	{
		Name: "spends-returned-credits", Rule: "R8", By: Pure,
		Means: "a holder goes on spending credits that it has returned",
		Edits: []Edit{
			{"lease.limitState.giveUp", "assign 1 of 5", drop},
			{"lease.limitState.giveUp", "assign 2 of 5", drop},
		},
	},
	{
		Name: "return-not-remembered", Rule: "R8", By: Pure,
		Means: "a lease keeps the credits that its holder has returned, and the holder spends them again",
		Edits: []Edit{{"lease.limitState.giveUp", "assign 2 of 5", drop}},
	},
	{
		Name: "second-answer-accepted", Rule: "R9", By: Pure, Ablation: "W_abl_xiii_closes",
		Means: "a holder accepts an answer to each attempt of a request",
		Edits: []Edit{{"lease.Holder.Accept", "if 2 of 3 > condition", right}},
	},
	{
		Name: "answer-to-old-request-accepted", Rule: "R9", By: Pure,
		Ablation: "W_abl_xiii_closes",
		Means:    "an answer to an earlier request closes the present one",
		Edits:    []Edit{{"lease.Holder.Accept", "if 2 of 3 > compare", "$1 == 0"}},
	},
}
