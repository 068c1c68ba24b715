package mutants

// leaseMutants break what the state machine knows of leases and sessions.
var leaseMutants = []Mutant{
	{
		Name: "grants-more-than-charged", Rule: "Books", By: Pure,
		Means: "a lease has one credit more than was charged",
		Edits: []Edit{{"fsm/internal/ledger.Limit.Grant", "assign 10 of 14 > sum", oneMore}},
	},
	{
		Name: "held-for-more", Rule: "Books", By: Pure,
		Means: "a session may return one credit more than it was granted",
		Edits: []Edit{{"fsm/internal/ledger.Limit.Grant", "assign 11 of 14 > element 4 of 4",
			"$1: $2 + 1"}},
	},
	{
		Name: "grants-when-refused", Rule: "Books", By: Pure,
		Means: "a need that cannot be met is granted anyway",
		Edits: []Edit{
			{"core/budget.Account.Charge", "if > condition", left},
			{"core/budget.Account.Share", "if", drop},
			{"fsm.State.checkLimits", "case 1 of 3 > compare", "$1 < 0"},
		},
	},
	{
		Name: "lease-number-reused", Rule: "Books", By: Pure,
		Means: "leases get the log's index as their number, so two leases of one entry share it",
		Edits: []Edit{{"fsm.State.grant", "assign 3 of 9",
			before("s.last.Lease = lease.ID(s.index) - 1")}},
	},
	{
		Name: "session-number-reused", Rule: "Books", By: Pure,
		Means: "sessions are numbered by their count, so the number of an ended one is used again",
		Edits: []Edit{{"fsm.State.openSession", "assign 3 of 6",
			"$1 = lease.SessionID(len(s.sessions)) + 1"}},
	},
	{
		Name: "limit-number-reused", Rule: "Books", By: Pure,
		Means: "limits are numbered by their count, so a new limit may be mistaken for a removed one",
		Edits: []Edit{{"fsm/internal/ledger.Ledger.createLimit", "assign 1 of 5",
			"$1 = uint64(len(ld.limits)) + 1"}},
	},
	{
		Name: "forgotten-lease-not-counted", Rule: "Books", By: Pure,
		Means: "a lease that makes room for another one is not counted as spent",
		Edits: []Edit{{"fsm.State.addLease", "call", drop}},
	},
	{
		Name: "leases-without-bound", Rule: "Books", By: Pure,
		Means: "a session may have any number of leases",
		Edits: []Edit{{"fsm.State.addLease", "assign 3 of 4", drop}},
	},
	{
		Name: "rest-not-counted", Rule: "Books", By: Pure,
		Means: "what a return leaves of a lease is not counted as spent",
		Edits: []Edit{{"fsm/internal/ledger.Limit.Return", "call 4 of 5", drop}},
	},
	{
		Name: "returned-part-counted", Rule: "Books", By: Pure,
		Means: "returned credits count as spent too",
		Edits: []Edit{{"fsm/internal/ledger.Limit.Return", "assign 6 of 6 > sum", right}},
	},
	{
		Name: "rest-returned-too", Rule: "Books", By: Pure,
		Means: "a return of a part gives back what the session has spent of the lease",
		Edits: []Edit{
			{"fsm/internal/ledger.Limit.Return", "if 1 of 2 > call", "$1(key, holder, *ls, ls.Amount)"},
			{"fsm/internal/ledger.Limit.Return", "assign 6 of 6", "spent.Amount = 0"},
		},
	},
	{
		Name: "forgotten-of-any-window", Rule: "Books", By: Pure,
		Means: "a forgotten lease of an earlier window counts in the present one",
		Edits: []Edit{{"fsm/internal/ledger.Limit.writeOff", "case 4 of 4 > and", right}},
	},
	{
		Name: "session-end-forgets-nothing", Rule: "Books", By: Pure,
		Means: "the leases of an ended session are neither returnable nor counted as spent",
		Edits: []Edit{{"fsm.State.endSession", "call 2 of 8", "_ = h"}},
	},
	{
		Name: "session-end-frees-leases", Rule: "Books", By: Pure,
		Means: "the leases of an ended session are returned, though its holder may still spend them",
		Edits: []Edit{{"fsm.State.endSession", "call 2 of 8", `
				if s.ledger.Returnable(h) {
					new(ledger.DryRun).Return(s.ledger.Limit(h.Limit), ss.Key, ss, h)
				}`}},
	},
	{
		Name: "session-never-expires", Rule: "Books", By: Pure,
		Means: "a silent session stays for ever",
		Edits: []Edit{{"fsm.State.expireSessions", "for > compare 2 of 2", never}},
	},
	{
		Name: "session-expires-in-use", Rule: "Books", By: Pure,
		Means: "a session expires although it sends requests",
		Edits: []Edit{
			{"fsm.State.touch", "assign 2 of 2", drop},
			{"fsm.State.touch", "call", drop},
		},
	},
	{
		Name: "session-of-other-key", Rule: "Books", By: Pure,
		Means: "a session opens or stays with a key that does not fit its budget",
		Edits: []Edit{{"fsm.session.fits", Body, "return true"}},
	},
	{
		Name: "expired-leases-kept", Rule: "Books", By: Tested,
		Means: "expired leases of short windows take the room of a lease that may still be returned",
		Test:  Test{"fsm", "TestLeasesThatAreOverMakeRoom"},
		Edits: []Edit{{"fsm.State.grant", "call 1 of 7", drop}},
	},
	{
		Name: "roll-ends-no-lease", Rule: "Books", By: Pure,
		Means: "a roll does not count as an ending, so sessions keep leases of windows that are over",
		Edits: []Edit{{"fsm/internal/ledger.Ledger.Roll", "assign 4 of 4", drop}},
	},
	{
		Name: "session-of-any-key", Rule: "Books", By: Pure,
		Means: "a session may have a key on a budget without keys",
		Edits: []Edit{{"fsm.session.fits", "return 1 of 2 > compare 1 of 2", "!$1 || $2"}},
	},
	{
		Name: "opened-with-any-key", Rule: "Books", By: Tested,
		Means: "a session that names a key for a budget without keys is opened without one",
		Test:  Test{"fsm", "TestScripts"},
		Edits: []Edit{{"fsm.State.resolve", "case 2 of 4 > unary", "$ && p.Keyed"}},
	},
}
