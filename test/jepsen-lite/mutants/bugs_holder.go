package mutants

// admitMutants break how a holder spends its leases (R10).
var admitMutants = []Mutant{
	{
		Name: "clock-goes-back", Rule: "R10", By: Pure,
		Means: "a holder uses a clock reading that is older than one it has seen",
		Edits: []Edit{
			{"lease.Holder.observe", "assign 1 of 3", drop},
			{"lease.Holder.observeAfterGap", "assign 2 of 2", drop},
		},
	},
	{
		Name: "expiry-not-checked", Rule: "R10", By: Pure, Ablation: "W_abl_xii_noclock",
		Means: "a holder spends credits without ending expired leases first",
		Edits: []Edit{{"lease.Holder.admit", "call 2 of 7", drop}},
	},
	{
		Name: "carries-over", Rule: "R10", By: Pure,
		Means: "the rest of a window's leases is added to the first lease of the next window",
		Edits: []Edit{{"lease.limitState.addLease", "if 1 of 2", before(`
				for i := range l.leases {
					if o := &l.leases[i]; !o.timed && o.window < d.window {
						d.left += o.left
						l.live -= o.left
						o.left = 0
					}
				}`)}},
	},
	{
		Name: "merged-in-one-window", Rule: "R10", By: Pure,
		Means: "older leases of a window get the expiry time of the newest one",
		Edits: []Edit{{"lease.limitState.addLease", "call 3 of 4", before(`
				for i := range l.leases {
					l.leases[i].end = windowEnd
				}`)}},
	},
	{
		Name: "spends-more-than-left", Rule: "R10", By: Pure,
		Means: "a holder takes a whole cost from the first lease, whatever that lease has left",
		Edits: []Edit{{"lease.limitState.spend", "assign 8 of 12 > call", right}},
	},
	{
		Name: "spending-not-counted", Rule: "R10", By: Pure,
		Means: "spending does not reduce a lease",
		Edits: []Edit{
			{"lease.limitState.spend", "assign 3 of 12", drop},
			{"lease.limitState.spend", "assign 10 of 12", drop},
		},
	},
	{
		Name: "live-not-counted", Rule: "R10", By: Pure,
		Means: "a limit's total of live credits does not fall when a lease ends",
		Edits: []Edit{{"lease.limitState.finish", "assign 1 of 2", drop}},
	},
	{
		Name: "accepts-more", Rule: "R10", By: Pure,
		Means: "a holder has one credit more than it was granted",
		Edits: []Edit{{"lease.Holder.acceptGrant", "assign 6 of 14 > element 3 of 9", "$1: $2 + 1"}},
	},
	{
		Name: "changed-limit-shares-leases", Rule: "R10", By: Pure,
		Means: "after a limit has changed, its old and its new state at the holder " +
			"both have the leases",
		Edits: []Edit{{"lease.limitState.inherit", "assign 1 of 10", use("=")}},
	},
	{
		Name: "pool-outlives-lease", Rule: "R6", By: Pure,
		Means: "credits in the local token pool may be spent after their lease has expired",
		Edits: []Edit{
			{"lease.Holder.CheckOut", "assign 11 of 13", drop},
			{"lease.Holder.CheckOut", "assign 12 of 13", "_ = end"},
		},
	},
	{
		Name: "pool-ignores-suspends", Rule: "R6", By: Pure,
		Means: "credits in the local token pool expire by the monotonic clock alone",
		Edits: []Edit{{"lease.Holder.CheckOut", "assign 12 of 13", drop}},
	},
	{
		Name: "pool-stays-open", Rule: "R10", By: Pure,
		Means: "credits may be spent from the local token pool after they were reclaimed",
		Edits: []Edit{{"lease.shard.drain", "if > call", "$1($2, $2)"}},
	},
	{
		Name: "pool-pays-in-part", Rule: "R10", By: Pure,
		Means: "an admission that needs several limits takes credits from a pool " +
			"that cannot pay for all",
		Edits: []Edit{
			{"lease.shard.spendOthers", "if 1 of 2 > unary", "i > len(s.others)"},
			{"lease.shard.spendOthers", "if 2 of 2 > condition",
				"$ && s.others[i].covers($1)"},
		},
	},
	{
		Name: "pool-spending-not-counted", Rule: "R10", By: Pure,
		Means: "credits that were spent from the local token pool stay in the lease",
		Edits: []Edit{
			{"lease.Holder.recordSpent", "assign 4 of 11", drop},
			{"lease.Holder.recordSpent", "assign 7 of 11", drop},
		},
	},
}
