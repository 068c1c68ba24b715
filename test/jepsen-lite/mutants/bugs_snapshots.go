package mutants

// without returns the edit that writes a copy of each session that lacks something.
func without(what string) []Edit {
	return []Edit{{"fsm.Image.writeItems", "if 8 of 10", `
		part := *ss
		` + what + `
		if err := writeSession(out, &part); $2 $3`}}
}

// snapshotMutants leave something out of a snapshot, or read it wrongly.
var snapshotMutants = []Mutant{
	{
		Name: "snapshot-shares-accounts", Rule: "Books", By: Pure,
		Means: "an entry changes accounts in a snapshot that is still being written",
		Edits: []Edit{{"fsm/internal/cow.List.writablePage", "if > condition", use(">")}},
	},
	{
		Name: "snapshot-shares-sessions", Rule: "R8", By: Pure,
		Means: "an entry changes sessions in a snapshot that is still being written",
		Edits: []Edit{{"fsm.sessionLRU.writable", "assign 2 of 5", before(`
				if at != nil {
					return ss
				}`)}},
	},
	{
		Name: "snapshot-without-time", Rule: "Books", By: Pure,
		Means: "a restored replica does not know the cluster time",
		Edits: []Edit{{"fsm.State.image", "assign 2 of 17 > element 5 of 25", "$1: 0 * $2"}},
	},
	{
		Name: "snapshot-without-epoch", Rule: "R3", By: Pure,
		Means: "a restored replica has no epoch",
		Edits: []Edit{{"fsm.State.image", "assign 2 of 17 > element 6 of 25", "$1: 0 * $2"}},
	},
	{
		Name: "snapshot-without-leases", Rule: "Books", By: Pure,
		Means: "a restored session has no leases",
		Edits: without("part.Leases = nil"),
	},
	{
		Name: "snapshot-without-decisions", Rule: "R8", By: Pure,
		Ablation: "W_abl_viii_nodedupe",
		Means:    "a restored session does not remember decisions, so a retry is charged again",
		Edits:    without("part.Seq, part.Decided = 0, decision{}"),
	},
	{
		Name: "checkpoint-without-tombstones", Rule: "Books", By: Tested,
		Means: "a checkpoint omits the tombstones of removed limits",
		Test:  Test{"test/jepsen-lite/sim", "TestFound"},
		Edits: []Edit{{"fsm/internal/ledger.Ledger.DescribeAccounts", "for 1 of 7", drop}},
	},
	{
		Name: "snapshot-without-tombstones", Rule: "Books", By: Pure,
		Means: "a restored replica has no tombstones of removed limits",
		Edits: []Edit{
			{"fsm.State.image", "assign 2 of 17 > element 13 of 25", "$1: 0 * $2"},
			{"fsm/internal/ledger.Ledger.tombstoneItems", "assign 2 of 2",
				"_ = tombstoneItem{name.budget, name.metric, until}"},
		},
	},
	{
		Name: "snapshot-without-emptiness", Rule: "Books", By: Pure,
		Means: "a restored limit does not know that it has to stay empty for now",
		Edits: []Edit{{"fsm/internal/ledger.Limit.Snapshot", "assign 2 of 10 > element 6 of 13",
			"$1: 0 * $2"}},
	},
	{
		Name: "snapshot-without-counters", Rule: "Books", By: Pure,
		Means: "a restored replica numbers new leases after the largest number that is still held",
		Edits: []Edit{
			{"fsm.State.image", "assign 2 of 17 > element 11 of 25", "$1: last"},
			{"fsm.State.image", "assign 2 of 17", before(`
				last := s.last
				last.Lease = 0
				for _, ss := range s.sessions {
					for _, h := range ss.Leases {
						last.Lease = max(last.Lease, h.ID)
					}
					for _, g := range ss.Decided.Result.Grants {
						last.Lease = max(last.Lease, g.Lease)
					}
				}`)},
		},
	},
	{
		Name: "snapshot-without-forgotten", Rule: "Books", By: Pure,
		Means: "a restored limit does not count the credits of forgotten leases",
		Edits: []Edit{{"fsm/internal/ledger.Limit.Snapshot", "assign 2 of 10 > element 8 of 13", drop}},
	},
	{
		Name: "restore-without-purge", Rule: "Books", By: Pure,
		Means: "a restored replica never purges its tombstones",
		Edits: []Edit{{"fsm/internal/ledger.Ledger.ReadSnapshot", "assign 3 of 7", drop}},
	},
	{
		Name: "restore-without-accounts", Rule: "Books", By: Pure,
		Means: "a restored replica does not count its accounts toward their bound",
		Edits: []Edit{{"fsm/internal/ledger.Ledger.ReadLimits", "call 2 of 3", drop}},
	},
	{
		Name: "restore-without-prev", Rule: "Books", By: Pure,
		Means: "a restored limit does not know who asked in the last window, and grants other shares",
		Edits: []Edit{{"fsm/internal/ledger.Limit.readTables", "assign 5 of 7", before(`
				if l.spec.Kind == "window" {
					tbl = nil
				}`)}},
	},
}
