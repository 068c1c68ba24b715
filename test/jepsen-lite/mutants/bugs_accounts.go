package mutants

// accountMutants break the books of one account.
var accountMutants = []Mutant{
	{
		Name: "guessed-index-trusted", Rule: "Books", By: Pure,
		Means: "the remembered index of a session's account is used without a check",
		Edits: []Edit{{"fsm/internal/accounts.Table.Find", "if 2 of 2 > condition", left}},
	},
	{
		Name: "charge-not-counted", Rule: "Books", By: Pure,
		Means: "a charge does not add to the used credits",
		Edits: []Edit{{"core/budget.Account.Charge", "assign 1 of 2", "$1 += 0 * $2"}},
	},
	{
		Name: "charge-one-short", Rule: "Books", By: Pure,
		Means: "a charge of several credits adds one too few",
		Edits: []Edit{{"core/budget.Account.Charge", "assign 1 of 2", "$1 += max(1, $2-1)"}},
	},
	{
		Name: "charge-unbounded", Rule: "Books", By: Pure,
		Means: "neither the share nor the charge is limited to what is left",
		Edits: []Edit{
			{"core/budget.Account.Charge", "if > condition", left},
			{"core/budget.Account.Share", "return 2 of 2 > call 1 of 2",
				"$1($2, want, $3)"},
		},
	},
	{
		Name: "charge-one-over", Rule: "Books", By: Pure,
		Means: "an account may be charged one credit more than its limit",
		Edits: []Edit{{"core/budget.windowKind.left", "return > sum 1 of 2", oneMore}},
	},
	{
		Name: "share-unbounded", Rule: "Books", By: Pure,
		Means: "a share may be larger than what is left",
		Edits: []Edit{{"core/budget.Account.Share", "return 2 of 2 > call 1 of 2",
			"$1($2, want, share)"}},
	},
	{
		Name: "peak-not-kept", Rule: "Books", By: Pure,
		Means: "the largest limit that was in force is not remembered",
		Edits: []Edit{{"core/budget.Account.Charge", "assign 2 of 2", drop}},
	},
	{
		Name: "lowered-amount-ignored", Rule: "Books", By: Pure,
		Means: "a window goes on granting under the largest amount that it has had",
		Edits: []Edit{{"core/budget.windowKind.left", "return > sum 2 of 2",
			"max($1, a.Peak)-$2"}},
	},
	{
		Name: "left-in-debt", Rule: "Books", By: Tested,
		Test:  Test{"core/budget", "TestFreeAt"},
		Means: "after a limit was lowered below the used credits, what is left is negative",
		Edits: []Edit{{"core/budget.Account.Left", "return 2 of 2 > call 1 of 2", "$3"}},
	},
	{
		Name: "return-not-counted", Rule: "Books", By: Pure,
		Means: "an accepted return does not lower the used credits",
		Edits: []Edit{{"core/budget.Account.Return", "assign 2 of 2", "$1 -= 0 * $2"}},
	},
	{
		Name: "return-frees-all", Rule: "Books", By: Pure,
		Means: "a return empties its account",
		Edits: []Edit{{"core/budget.Account.Return", "assign 2 of 2", "$1 = 0"}},
	},
	{
		Name: "return-counted-twice", Rule: "Books", By: Pure,
		Means: "a return lowers the used credits by twice its amount",
		Edits: []Edit{{"core/budget.Account.Return", "assign 2 of 2", "$1 -= min($1, 2*$2)"}},
	},
	{
		Name: "accounts-for-one-client", Rule: "Books", By: Tested,
		Means: "a client that makes up keys may have all accounts that there are",
		Test:  Test{"fsm", "TestMadeUpKeysLeaveRoom"},
		Edits: []Edit{{"fsm.State.checkAccountQuota", "case 2 of 2 > compare", never}},
	},
	{
		Name: "ended-accounts-counted", Rule: "Books", By: Pure,
		Means: "accounts that bind nothing any more still count for the clients that made them",
		Edits: []Edit{{"fsm/internal/ledger.Limit.releaseAccounts", "for 2 of 2", drop}},
	},
	{
		Name: "full-budget-forgets-keys", Rule: "Books", By: Tested,
		Means: "a full budget rejects a known key that needs an account in another limit",
		Test:  Test{"fsm", "TestFullBudgetStopsOnlyItsNewKeys"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.budgetKnows", Body, "return l.stores(key)"}},
	},
	{
		Name: "account-growth-not-counted", Rule: "Books", By: Tested,
		Means: "the memory of a budget omits what its accounts have grown by",
		Test:  Test{"fsm", "TestEveryBudgetHasRoom"},
		Edits: []Edit{{"fsm/internal/ledger.table.adopt", "assign", drop}},
	},
	{
		Name: "sweep-drops-counted-accounts", Rule: "Books", By: Tested,
		Means: "reclaiming memory drops accounts that an active limit still counts",
		Test:  Test{"fsm", "TestReclaimingChangesNoLiveLimit"},
		Edits: []Edit{{"fsm/internal/ledger.retirement.isCounted", Body, "return false"}},
	},
	{
		Name: "sweep-forgets-usage", Rule: "Books", By: Tested,
		Means: "a limit that is created again ignores the usage of reclaimed accounts",
		Test:  Test{"fsm", "TestReclaimingChangesNoLiveLimit"},
		Edits: []Edit{{"fsm/internal/ledger.predecessor.residualFor", Body, "return budget.Out{}"}},
	},
}

// sharedMutants break how tenants divide an account. None of them grants more than is left, so the
// bound holds in all.
var sharedMutants = []Mutant{
	{
		Name: "withheld-ignored", Rule: "Books", By: Tested,
		Means: "nothing is kept back for other tenants, so the first one takes all",
		Test:  Test{"fsm", "TestWithheldDenial"},
		Edits: []Edit{{"core/budget.Division.May", "assign 7 of 7", drop}},
	},
	{
		Name: "guarantee-not-kept", Rule: "Books", By: Tested,
		Means: "late in a window, other tenants may take what is guaranteed to one",
		Test:  Test{"fsm", "TestGuarantee"},
		Edits: []Edit{{"core/budget.claim.withheld", "return > call 1 of 3", right}},
	},
	{
		Name: "reserve-for-all", Rule: "Books", By: Tested,
		Means: "requests of normal priority take what is reserved for high priority",
		Test:  Test{"fsm", "TestGuarantee"},
		Edits: []Edit{{"core/budget.Sharing.Divide", "assign 4 of 14", "$1 -= 0 * $2"}},
	},
	{
		Name: "weights-ignored", Rule: "Books", By: Tested,
		Means: "all tenants have the same weight",
		Test:  Test{"fsm", "TestFairness"},
		Edits: []Edit{{"core/budget.Sharing.claim", "assign 3 of 6", "$1 = min($2, 1)"}},
	},
	{
		Name: "tenant-not-debited", Rule: "Books", By: Tested,
		Means: "credits that a tenant has returned still count as its own",
		Test:  Test{"fsm", "TestTenantsReplayed"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.refund", "call 1 of 4", drop}},
	},
	{
		Name: "part-free-at-the-end", Rule: "Books", By: Tested,
		Means: "late in a window whoever asks for all that is left gets what others go on using",
		Test:  Test{"fsm", "TestBesideAHoarder"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.Divide", "assign 6 of 11 > and", never}},
	},
	{
		Name: "partial-window-as-whole", Rule: "Books", By: Tested,
		Means: "a tenant that starts late in a window has too little reserved in the next one",
		Test:  Test{"fsm", "TestDemandOfFirstPeriod"},
		Edits: []Edit{{"core/budget.Tenant.next", "if 2 of 4 > condition", "$ && false"}},
	},
	{
		Name: "periodic-job-twice", Rule: "Books", By: Tested,
		Means: "a job that runs early in its second window has two runs reserved",
		Test:  Test{"fsm", "TestPeriodicJobCountsOnce"},
		Edits: []Edit{{"core/budget.Tenant.TrackFirstPeriod", "assign 4 of 4",
			"r.NextAskBy = now.Add(l.Per)"}},
	},
	{
		Name: "demand-not-smoothed", Rule: "Books", By: Tested,
		Means: "a tenant is denied after each window in which it requested less than usual",
		Test:  Test{"fsm", "TestVaryingDemandBesideAHoarder"},
		Edits: []Edit{{"core/budget.Tenant.smoothDemand", "assign 2 of 2", "_ = fall"}},
	},
}

// familyMutants break the rules for budgets with a parent, for keys and for weights.
var familyMutants = []Mutant{
	{
		Name: "parent-not-drawn-on", Rule: "Books", By: Pure,
		Means: "a session takes credits of its own budget alone, not of the parent",
		Edits: []Edit{{"fsm.State.rebuildHierarchies", "assign 5 of 7", drop}},
	},
	{
		Name: "parent-not-charged", Rule: "Books", By: Pure,
		Means: "a grant is not charged to the parent's account",
		Edits: []Edit{
			{"fsm/internal/ledger.Limit.Grant", "call 1 of 4", `
				if holder.(interface{ OwnBudget() string }).OwnBudget() == l.budget {
					$
				}`},
			{"fsm.session.Tenant", Whole,
				after("func (ss *session) OwnBudget() string { return ss.Budget }")},
		},
	},
	{
		Name: "parent-by-the-childs-key", Rule: "Books", By: Pure,
		Means: "the account in the parent has the child's key",
		Edits: []Edit{
			{"fsm.session.scope", "assign 2 of 2 > call", "$1(p)"},
			{"fsm.session.scope", "if 2 of 2 > condition", "$ || ancestor == nil"},
		},
	},
	{
		Name: "keys-not-escaped", Rule: "Books", By: Pure,
		Means: "different labels with separators in them make the same key",
		Edits: []Edit{{"core/budget.Template.Key", "if 6 of 7 > condition", use("&&")}},
	},
	{
		Name: "weight-ignored", Rule: "Books", By: Pure,
		Means: "each unit of a cost takes one credit, whatever its weight",
		Edits: []Edit{{"core/budget.Weight.Of", "assign > call 3 of 3", "1"}},
	},
	{
		Name: "child-granted-alone", Rule: "Books", By: Pure,
		Means: "a request that the parent refuses is granted in the child",
		Edits: []Edit{{"fsm.State.decide", "assign 3 of 3", before(`
				if half := *r; denial.Limit != r.Asks[0].Limit {
					half.Asks = half.Asks[:1]
					s.grant(ss, sc, &half)
				}`)}},
	},
	{
		Name: "parent-not-spent", Rule: "R10", By: Pure,
		Means: "an admission spends nothing of the parent's limits",
		Edits: []Edit{{"lease.Holder.admit", "if 9 of 10 > condition",
			"$ && h.states[i].parent == \"\""}},
	},
	{
		Name: "parents-change-not-notified", Rule: "Books", By: Pure,
		Means: "a limiter is not notified that the parent of its budget has changed",
		Edits: []Edit{{"fsm.newHierarchy", "assign 7 of 12", drop}},
	},
	{
		Name: "parent-deleted", Rule: "Books", By: Pure,
		Means: "a budget may be deleted although it is another one's parent",
		Edits: []Edit{{"fsm.State.deleteBudget", "if > condition", "$ && c.Name == \"\""}},
	},
}
