package mutants

// reservationMutants break what reservations give back and what they owe.
var reservationMutants = []Mutant{
	{
		Name: "refunded-twice", Rule: "Books", By: Pure,
		Means: "what a reservation did not use goes back to its lease twice",
		Edits: []Edit{{"lease.Holder.refund", "call 4 of 5", after("l.refund(now, d, part, &h.rec)")}},
	},
	{
		Name: "refunded-to-another-window", Rule: "R10", By: Pure,
		Means: "what a reservation of a past window did not use goes to a lease of the present one",
		Edits: []Edit{{"lease.Holder.refund", "if 3 of 4", `
				if d == nil {
					if l = &h.states[i]; len(l.leases) == 0 {
						continue
					}
					d = &l.leases[0]
				}`}},
	},
	{
		Name: "reservation-not-closed", Rule: "Books", By: Tested,
		Means: "a reservation can be settled again, and gives back what the next one took",
		Test:  Test{"client", "TestReservationsShareNoHolding"},
		Edits: []Edit{{"client.reservations.free", "assign 2 of 4", "h.of = nil"}},
	},
	{
		Name: "refunds-kept", Rule: "Books", By: Tested,
		Means: "what reservations did not use is not returned before the limit is idle",
		Test:  Test{"lease", "TestRefundsReturnTogether"},
		Edits: []Edit{{"lease.Holder.surplus", "case 4 of 4 > and", left}},
	},
	{
		Name: "debt-forgotten", Rule: "Books", By: Pure,
		Means: "what was used beyond a reservation is forgotten with the next lease",
		Edits: []Edit{{"lease.limitState.repay", "call 1 of 4", drop}},
	},
	{
		Name: "nothing-ahead-of-debits", Rule: "Books", By: Tested,
		Means: "streams that are debited afterwards have nothing paid for ahead, so that each of a " +
			"fleet passes the budget",
		Test:  Test{"client/internal/scenarios", "TestOverThreeNodes"},
		Edits: []Edit{{"client.Meter.Debit", "if 4 of 4 > condition", never}},
	},
	{
		Name: "written-off-and-refunded", Rule: "R8", By: Tested,
		Means: "a reservation refunds credits that were reported as spent, and that the bucket refills",
		Test:  Test{"lease", "TestWrittenOffCreditsAreNotRefunded"},
		Edits: []Edit{{"lease.heldLease.release", "assign 1 of 6", "$1 = unused"}},
	},
	{
		Name: "reserved-again", Rule: "Books", By: Tested,
		Means: "a reservation whose answer was lost is charged a second time",
		Test:  Test{"fsm", "TestRandomReservations"},
		Edits: []Edit{{"fsm.State.reserve", "if 2 of 13 > condition", never}},
	},
	{
		Name: "settled-again", Rule: "Books", By: Tested,
		Means: "a reservation that was settled can be settled as something else",
		Test:  Test{"fsm", "TestRandomReservations"},
		Edits: []Edit{{"fsm.State.settleReservation", "case 2 of 4 > compare", never}},
	},
	{
		Name: "replaced-and-kept", Rule: "Books", By: Tested,
		Means: "a reservation that takes the place of another one leaves that charged",
		Test:  Test{"fsm", "TestAReservationTakesTheRoomOfAnother"},
		Edits: []Edit{{"fsm.State.cancelReservation", "if", drop}},
	},
	{
		Name: "reservations-not-restored", Rule: "Books", By: Tested,
		Means: "a snapshot that is read has no reservations",
		Test:  Test{"fsm", "TestSettlingTwiceCreditsOnce"},
		Edits: []Edit{{"fsm.State.readLeaseHolders", "call 2 of 2", drop}},
	},
	{
		Name: "settled-into-another-window", Rule: "R10", By: Pure,
		Means: "what a reservation did not use goes to the present window, whenever it is settled",
		Edits: []Edit{{"fsm.State.settleReservation", "assign 5 of 13", before(`
				h = ss.Leases[i]
				if l := s.ledger.Limit(h.Limit); l != nil {
					h.Window = l.Window()
					ss.Leases[i] = h
				}`)}},
	},
	{
		Name: "reservation-expired-early", Rule: "Books", By: Pure,
		Means: "a reservation cannot be settled any more once what it is for may not begin any more",
		Edits: []Edit{{"fsm.State.expireReservations", "case 1 of 3 > compare 2 of 2",
			"t.open[0].Begin <= s.t"}},
	},
	{
		Name: "debt-not-restored", Rule: "Books", By: Tested,
		Means: "a snapshot that is read has forgotten what accounts owe",
		Test:  Test{"fsm", "TestWhatIsOwedIsRestored"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.restoreDebts", "for", drop}},
	},
	{
		Name: "others-before-debts", Rule: "Books", By: Pure,
		Means: "an account that owes something grants credits to others first",
		Edits: []Edit{{"fsm.State.prepareAccounts", "call 3 of 3", drop}},
	},
	{
		Name: "refused-replacement-cancels", Rule: "Books", By: Tested,
		Means: "a replacement that is refused cancels the old reservation",
		Test:  Test{"fsm", "TestRefusedReplacementKeepsTheReservation"},
		Edits: []Edit{{"fsm.State.reservationToReplace", "if 3 of 3 > condition", always}},
	},
	{
		Name: "dry-run-not-rolled-back", Rule: "Books", By: Tested,
		Means: "the dry run of a replacement leaves its refund in the accounts",
		Test:  Test{"fsm", "TestRefusedReplacementKeepsTheReservation"},
		Edits: []Edit{{"fsm/internal/ledger.DryRun.Rollback", "for", drop}},
	},
	{
		Name: "debts-never-expire", Rule: "Books", By: Tested,
		Means: "the debt of an idle account stays in the table",
		Test:  Test{"fsm", "TestIdleDebtsExpire"},
		Edits: []Edit{{"fsm/internal/ledger.Ledger.expireDebts", "for", drop}},
	},
	{
		Name: "debt-timer-not-restored", Rule: "Books", By: Tested,
		Means: "a debt that is read from a snapshot has no timer",
		Test:  Test{"fsm", "TestIdleDebtsExpire"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.restoreDebts", "call 2 of 2", drop}},
	},
	{
		Name: "full-debt-table-forgives", Rule: "Books", By: Tested,
		Means: "an overrun is free once 100,000 accounts are in debt",
		Test:  Test{"fsm", "TestManyDebtsMakeNoOverrunFree"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.AddDebt", "if 3 of 4 > condition",
			"ld.debtCount >= MaxLegacyDebts"}},
	},
	{
		Name: "overrun-drains-parent", Rule: "Books", By: Tested,
		Means: "a settlement in the log charges a parent whatever it reports",
		Test:  Test{"fsm", "TestOverrunsTakeLittleOfAnAncestor"},
		Edits: []Edit{{"fsm.State.settlementCharges", "call 2 of 2", drop}},
	},
	{
		Name: "limiter-overrun-drains-parent", Rule: "Books", By: Tested,
		Means: "a limiter owes a parent whatever a settlement reports",
		Test:  Test{"lease", "TestOverrunsOweLittleOfTheParent"},
		Edits: []Edit{{"lease.capOverruns", "call", drop}},
	},
}
