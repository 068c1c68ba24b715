package mutants

// harmlessMutants are edits of lines that the bound seems to depend on. They break nothing, because
// another line makes up for each. They are judged too: one that is caught is a bug after all.
var harmlessMutants = []Mutant{
	{
		Name: "time-follows-stamp", Rule: "R4", By: Pure, Ablation: "W_abl_xi_back",
		Means: "cluster time is set to the stamp of each entry that has an effect",
		Harmless: "R3 lets only entries of the open epoch take effect. Their stamps are in order and " +
			"of one clock, which started at T. Without R3 as well: time-goes-back.",
		Edits: []Edit{{"fsm.State.advance", "assign 2 of 3 > call", "$3"}},
	},
	{
		Name: "timed-by-stamp", Rule: "R5", By: Pure,
		Means: "a lease's duration counts from its entry's stamp, not from its effect",
		Harmless: "by R3 the stamp of an entry that has an effect is T. Without R3 as well: " +
			"timed-by-stale-stamp.",
		Edits: timedByStamp,
	},
	{
		Name: "lost-session-spends-on", Rule: "R8", By: Pure,
		Means: "a holder goes on spending the leases of a session that the cluster has ended",
		Harmless: "those leases count as spent until their windows end. The holder ends them only to " +
			"keep its books simple.",
		Edits: []Edit{{"lease.Holder.applyAnswer", "call 17 of 20", drop}},
	},
	{
		Name: "live-lease-accepted-again", Rule: "R9", By: Pure,
		Means: "a holder accepts a grant of a lease that it already has",
		Harmless: "such a grant is a second answer, which R9 has dropped before. Without that: " +
			"second-answer-taken.",
		Edits: []Edit{{"lease.Holder.acceptGrants", "if > or 3 of 3", left}},
	},
	{
		Name: "older-windows-kept", Rule: "R10", By: Pure,
		Means: "a lease of a newer window does not end the older ones",
		Harmless: "they are over by then: by R6 each ends before the roll that the newer one was " +
			"granted after. Merged with it: carries-over.",
		Edits: []Edit{{"lease.limitState.enterWindow", "call 2 of 2", drop}},
	},
	{
		Name: "read-before-lock", Rule: "R10", By: Cluster,
		Means: "a limiter reads its clock before it takes the lock on its leases",
		Harmless: "a holder ignores a reading from before one that it has seen. Without that as " +
			"well: clock-goes-back.",
		Edits: readBeforeLock,
	},
	{
		Name: "charge-unchecked", Rule: "Books", By: Pure,
		Means: "a charge does not look at what is left",
		Harmless: "a share is never more than what is left. Without that as well: " +
			"charge-unbounded.",
		Edits: []Edit{{"core/budget.Account.Charge", "if > condition", left}},
	},
	{
		Name: "return-unchecked", Rule: "Books", By: Pure,
		Means: "a return does not look at what is used",
		Harmless: "no more may be returned of a lease than was charged. Without that: " +
			"return-of-more.",
		Edits: []Edit{{"core/budget.Account.Return", "if > condition", left}},
	},
}
