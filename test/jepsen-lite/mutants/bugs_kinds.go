package mutants

// slidingMutants break how a sliding limit counts earlier windows.
var slidingMutants = []Mutant{
	{
		Name: "slides-a-slot-early", Rule: "Books", By: Pure,
		Means: "a sliding limit counts one window too few",
		Edits: []Edit{{"core/budget.slidingKind.past", "return", "return $1 - 1"}},
	},
	{
		Name: "slides-a-slot-late", Rule: "Books", By: Tested,
		Means: "a sliding limit remembers one window too many",
		Test:  Test{"core/budget", "TestSpans"},
		Edits: []Edit{{"core/budget.slidingKind.past", "return", "return $1 + 1"}},
	},
	{
		Name: "last-window-not-counted", Rule: "Books", By: Pure,
		Means: "a sliding limit does not count the window just before the present one",
		Edits: []Edit{{"fsm/internal/ledger.Limit.trailingCharges", "for",
			"for $1, $2 := range $3[min(1, len($3)):] $4"}},
	},
	{
		Name: "windows-before-not-counted", Rule: "Books", By: Pure,
		Means: "a sliding limit bounds each window alone",
		Edits: []Edit{{"fsm/internal/ledger.Limit.trailingCharges", "assign 5 of 5",
			after("sum -= a.Used")}},
	},
	{
		Name: "others-windows-counted", Rule: "Books", By: Pure,
		Means: "charges of other keys in earlier windows count as well",
		Edits: []Edit{{"fsm/internal/ledger.Limit.trailingCharges", "if 3 of 3",
			"for _, a := range tbl.all() $3"}},
	},
	{
		Name: "far-roll-is-a-near-one", Rule: "R4", By: Pure,
		Means: "after a roll over several windows, the earlier windows are taken for the last ones",
		Edits: []Edit{{"fsm/internal/ledger.Limit.roll", "assign 5 of 14 > call 2 of 3", nothing}},
	},
	{
		Name: "roll-is-a-far-one", Rule: "R4", By: Pure,
		Means: "each roll moves the earlier windows back by one too many",
		Edits: []Edit{{"fsm/internal/ledger.Limit.roll", "assign 5 of 14 > sum 1 of 2", left}},
	},
	{
		Name: "roll-forgets-the-window", Rule: "R4", By: Pure,
		Means: "the window that ends with a roll is not among the earlier ones",
		Edits: []Edit{{"fsm/internal/ledger.Limit.tables", "return > literal", "$1{nil}"}},
	},
	{
		Name: "slots-without-margin", Rule: "R6", By: Pure,
		Means: "the slots of a sliding limit have no margin for a cluster clock that runs fast",
		Edits: []Edit{{"core/budget.slidingKind.span", "return > call 1 of 3", "l.Per"}},
	},
	{
		Name: "sliding-retry-too-early", Rule: "Books", By: Pure,
		Means: "a denied limiter is told to retry one slot before anything stops counting",
		Edits: []Edit{{"fsm/internal/ledger.Limit.windowChargeExpiries", "assign 6 of 7",
			"$1 := l.spec.End(l.window + budget.Window(max(0, windows-age-1)))." +
				"Add(-l.spec.AfterTick(tick))"}},
	},
	{
		Name: "told-again", Rule: "Books", By: Pure, Ablation: "S_abl_again",
		Means: "credits that were told to be spent may be told again, or returned",
		Edits: []Edit{{"fsm/internal/ledger.Limit.ApplySpent", "assign 3 of 4", "$1 -= 0 * $2"}},
	},
	{
		Name: "told-a-tick-early", Rule: "R6", By: Pure, Ablation: "S_abl_anytime",
		Means: "a holder tells that it has spent credits a tick earlier than it knows",
		Edits: []Edit{{"lease.limitState.tickOn", "assign 6 of 8 > sum", "$ + l.tick()"}},
	},
	{
		Name: "tick-counts-too-short", Rule: "Books", By: Pure,
		Means: "what was spent in a tick counts no more a tick too early",
		Edits: []Edit{{"fsm/internal/ledger.Limit.trailingCharges", "assign 3 of 5",
			"$1 = min($2+1, budget.Ticks-1)"}},
	},
	{
		Name: "late-return-to-this-window", Rule: "R8", By: Pure,
		Means: "what comes back after its window is taken from the charge of the present one",
		Edits: []Edit{{"fsm/internal/ledger.Limit.refund", "assign 4 of 7",
			"account = l.writableAccount(key, l.now())"}},
	},
	{
		Name: "tombstone-ignores-sliding", Rule: "Books", By: Pure,
		Means: "a tombstone lasts until the leases expire, not until they stop counting",
		Edits: []Edit{{"fsm/internal/ledger.Limit.chargesExpireAt", "return > call 4 of 4", nothing}},
	},
	{
		Name: "restore-without-past", Rule: "Books", By: Pure,
		Means: "a restored sliding limit or bucket does not know the earlier windows",
		Edits: []Edit{{"fsm/internal/ledger.Limit.readTables", "assign 5 of 7", before(`
				if l.spec.Kind != "window" {
					tbl = nil
				}`)}},
	},
}

// bucketMutants break how a bucket is refilled, charged and changed.
var bucketMutants = []Mutant{
	{
		Name: "bucket-refills-twice", Rule: "Books", By: Pure,
		Means: "a bucket is refilled at twice its rate",
		Edits: []Edit{{"core/budget.Account.refill", "assign 9 of 10 > call", twice}},
	},
	{
		Name: "bucket-loses-parts", Rule: "Books", By: Pure,
		Means: "the fraction of a credit that has been refilled is lost at each look",
		Edits: []Edit{{"core/budget.Account.refill", "assign 9 of 10", "$1, $2 = $3, 0*$4"}},
	},
	{
		Name: "bucket-rounds-up", Rule: "Books", By: Pure,
		Means: "a fraction of a credit counts as a whole one",
		Edits: []Edit{{"core/budget.Account.refill", "assign 9 of 10 > sum",
			"$+Credits(min(1, rest))"}},
	},
	{
		Name: "bucket-without-margin", Rule: "R6", By: Pure,
		Means: "a bucket's refill has no margin for a cluster clock that runs fast",
		Edits: []Edit{{"core/budget.Account.refill", "assign 4 of 10 > call 2 of 2", "l.Per"}},
	},
	{
		Name: "bucket-holds-one-more", Rule: "Books", By: Pure,
		Means: "a bucket holds one credit more than its burst",
		Edits: []Edit{
			{"core/budget.bucketKind.left", "return > call 1 of 3", right},
			{"core/budget.Account.refill", "assign 3 of 10 > sum", oneMore},
		},
	},
	{
		Name: "bucket-fills-beside-leases", Rule: "Books", By: Pure,
		Means: "a bucket is refilled to its burst, whatever is out on leases",
		Edits: []Edit{
			{"core/budget.Account.refill", "assign 3 of 10 > sum", left},
			{"core/budget.bucketKind.left", "return > call 1 of 3", right},
		},
	},
	{
		Name: "bucket-forgets-leases-first", Rule: "Books", By: Pure,
		Means: "credits of expired leases make room in a bucket for the time before they expired",
		Edits: []Edit{{"core/budget.bucketKind.advance", "for 1 of 2", before(`
				if t >= end {
					a.Used = 0
				}`)}},
	},
	{
		Name: "bucket-does-not-stop", Rule: "Books", By: Pure,
		Means: "expired leases make no room in a bucket until it is next looked at",
		Edits: []Edit{{"core/budget.bucketKind.advance", "assign 5 of 9 > call", "$1($2, max($2, $3))"}},
	},
	{
		Name: "bucket-leases-never-expire", Rule: "Books", By: Pure,
		Means: "credits that are out on leases of a bucket stay out for ever",
		Edits: []Edit{{"core/budget.bucketKind.advance", "assign 8 of 9", "$1 += 0"}},
	},
	{
		Name: "bucket-charge-leaves-tokens", Rule: "Books", By: Pure,
		Means: "granted credits stay in the bucket",
		Edits: []Edit{{"core/budget.bucketKind.charge", "assign", drop}},
	},
	{
		Name: "bucket-return-lost", Rule: "Books", By: Pure,
		Means: "returned credits do not go back into the bucket",
		Edits: []Edit{{"core/budget.bucketKind.refund", "assign", drop}},
	},
	{
		Name: "bucket-return-twice", Rule: "Books", By: Pure,
		Means: "returned credits go back into the bucket twice",
		Edits: []Edit{{"core/budget.bucketKind.refund", "assign", "$1 += 2 * $2"}},
	},
	{
		Name: "bucket-changed-from-before", Rule: "Books", By: Pure,
		Means: "a changed bucket is refilled at the new rate from when it was last looked at",
		Edits: []Edit{{"fsm/internal/ledger.Limit.setSpec", "assign 1 of 3", "_ = t"}},
	},
	{
		Name: "bucket-of-many-changes-is-fast", Rule: "Books", By: Pure,
		Means: "of more changes than are remembered, the oldest two merge into one with the higher rate",
		Edits: []Edit{{"fsm/internal/ledger.mergeOldest", "assign 2 of 5 > call", toMore}},
	},
	{
		Name: "bucket-of-many-changes-is-large", Rule: "Books", By: Pure,
		Means: "of more changes than are remembered, the oldest two merge into one with the larger burst",
		Edits: []Edit{{"fsm/internal/ledger.mergeOldest", "assign 3 of 5 > call", toMore}},
	},
	{
		Name: "bucket-changes-forgotten", Rule: "Books", By: Pure,
		Means: "with each roll a bucket forgets the rates that it had before it was changed",
		Edits: []Edit{{"fsm/internal/ledger.Limit.roll", "assign 13 of 14",
			"$1 = ratesAfter(l.rateHistory, max(cutoff, t))"}},
	},
	{
		Name: "bucket-fresh-is-full", Rule: "Books", By: Pure,
		Means: "a bucket that was just made larger is full for a key that has never asked",
		Edits: []Edit{{"core/budget.bucketKind.newAccount", "if > condition", "$1 >= 0"}},
	},
	{
		Name: "bucket-forgotten-early", Rule: "Books", By: Pure,
		Means: "an account is dropped, and so counts as full, before its bucket is full",
		Edits: []Edit{{"core/budget.bucketKind.past", "return > sum 1 of 3", "$1 / 2"}},
	},
	{
		Name: "bucket-found-too-young", Rule: "Books", By: Pure,
		Means: "leases of an account from earlier windows are believed to expire one window later",
		Edits: []Edit{{"fsm/internal/ledger.Limit.advanceAccount", "return 4 of 7 > call 4 of 4",
			"$1(max(0, $2-1))"}},
	},
	{
		Name: "bucket-account-stays-behind", Rule: "Books", By: Pure,
		Means: "an account that moves to the new window stays in the old one as well",
		Edits: []Edit{{"fsm/internal/ledger.Limit.createAccount", "call 4 of 4", drop}},
	},
	{
		Name: "bucket-cuts-other-windows", Rule: "Books", By: Pure,
		Means: "a bucket is changed in place although the length of its windows changes",
		Edits: []Edit{{"core/budget.Limit.Same", "return > and 2 of 7", left}},
	},
	{
		Name: "bucket-retry-too-late", Rule: "Books", By: Pure,
		Means: "a denied limiter is told to retry one nanosecond after there is enough",
		Edits: []Edit{{"core/budget.Account.refilledAt", "return 5 of 5 > sum", oneMore}},
	},
	{
		Name: "snapshot-without-bucket-changes", Rule: "Books", By: Pure,
		Means: "a restored bucket does not know the rates that it had before it was changed",
		Edits: []Edit{{"fsm/internal/ledger.Limit.Snapshot", "assign 2 of 10 > call 3 of 3",
			"$1($2[:0])"}},
	},
}

// slotMutants break how slots are leased, kept by heartbeats, and freed.
var slotMutants = []Mutant{
	{
		Name: "slots-free-early", Rule: "Books", By: Pure,
		Means: "slots are free a little before their lease expires",
		Edits: []Edit{{"core/budget.slotsKind.advance", "for > compare 2 of 2", "$1-$2/64 <= $2"}},
	},
	{
		Name: "slots-never-free", Rule: "Books", By: Pure,
		Means: "slots of a crashed holder never become free",
		Edits: []Edit{{"core/budget.slotsKind.advance", "for > compare 2 of 2", never}},
	},
	{
		Name: "heartbeat-extends-nothing", Rule: "Books", By: Pure,
		Means: "slots that a heartbeat keeps become free when the lease before it would have expired",
		Edits: []Edit{{"core/budget.Account.Extend", "call > call", "$1(min($2, until), $3)"}},
	},
	{
		Name: "slots-not-in-snapshots", Rule: "Books", By: Pure,
		Means: "a restored account does not know which of its slots are leased",
		Edits: []Edit{{"fsm/internal/ledger.appendAccount", "if 3 of 4 > condition", never}},
	},
	{
		Name: "slots-tombstone-too-short", Rule: "Books", By: Pure,
		Means: "the tombstone of slots lasts until their window ends, not until their leases expire",
		Edits: []Edit{{"core/budget.slotsKind.memory", "return", "return 0"}},
	},
	{
		Name: "heartbeat-of-any-lease", Rule: "R8", By: Pure,
		Means: "a heartbeat may name any lease, and keeps one that its session has",
		Edits: []Edit{{"fsm.State.leaseToRenew", "return 2 of 4 > and 2 of 2", right}},
	},
	{
		Name: "heartbeat-keeps-more", Rule: "R8", By: Pure,
		Means: "a heartbeat keeps more slots than its lease had",
		Edits: []Edit{{"fsm.State.leaseToRenew", "if 2 of 2 > compare 2 of 2", "$1+1 >= $2"}},
	},
	{
		Name: "replaced-lease-stays", Rule: "R8", By: Pure,
		Means: "a lease that a heartbeat has replaced may be kept or returned again",
		Edits: []Edit{{"fsm.State.grant", "return 1 of 2 > compare", "$1 == 0"}},
	},
	{
		Name: "heartbeat-frees-nothing", Rule: "Books", By: Pure,
		Means: "slots that a heartbeat gives up become free only when their lease expires",
		Edits: []Edit{{"fsm/internal/ledger.Limit.renewSlots", "if 2 of 3 > compare", "$ && $1 < 0"}},
	},
	{
		Name: "late-heartbeat-needs-no-room", Rule: "R8", By: Pure,
		Means: "slots that a late heartbeat takes again are not charged",
		Edits: []Edit{{"fsm.State.grant", "var 2 of 2", before(`
				if renewing == nil && r.Asks[0].Keep > 0 {
					lr.Keep = r.Asks[0].Keep
					g.Amount, held.Amount = g.Amount+lr.Keep, held.Amount+lr.Keep
				}`)}},
	},
	{
		Name: "loss-not-reported", Rule: "R6", By: Pure,
		Means: "a holder does not report that it has lost slots in use",
		Edits: []Edit{{"lease.recorder.expired", "assign 1 of 3", "$1 += 0"}},
	},
	{
		Name: "released-slots-stay-in-use", Rule: "R8", By: Pure,
		Means: "a released slot counts both as in use and as idle",
		Edits: []Edit{{"lease.limitState.release", "assign 4 of 6", drop}},
	},
	{
		Name: "given-up-slots-are-used", Rule: "R8", By: Pure,
		Means: "a holder goes on with slots that its heartbeat gives up",
		Edits: []Edit{
			{"lease.Holder.giveUpUnkept", "assign 4 of 5", drop},
			{"lease.Holder.giveUpUnkept", "assign 5 of 5", drop},
		},
	},
	{
		Name: "heartbeat-drops-slots-in-use", Rule: "R8", By: Pure,
		Means: "a heartbeat keeps one slot less than are in use",
		Edits: []Edit{{"lease.Holder.planSlots", "assign 6 of 7 > sum 1 of 2", "max(min(1, $), $-1)"}},
	},
	{
		Name: "slots-in-use-never-expire", Rule: "R6", By: Pure,
		Means: "a holder goes on with slots in use after their lease has expired",
		Edits: []Edit{
			{"lease.heldLease.remaining", "return > call",
				"max($, time.Duration(min(1, d.inUse)))"},
			{"lease.limitState.expire", "if > condition", "$ && l.leases[i].inUse == 0"},
			{"lease.limitState.expire", "return 1 of 2 > unary", "$ && d.inUse == 0"},
		},
	},
	{
		Name: "checker-loses-reacquired-slots", Rule: "Books", By: Tested,
		Means: "the trace checker forgets the slots in use when a heartbeat is granted as new",
		Test:  Test{"spec/twin", "TestReacquiredSlots"},
		Edits: []Edit{{"spec/twin.lease.reacquiredAs", "if 1 of 3 > condition", "$ || true"}},
	},
	{
		Name: "checker-counts-lost-refunds", Rule: "Books", By: Tested,
		Means: "the trace checker counts a reservation whose refund is missing from an unfinished file",
		Test:  Test{"spec/twin", "TestOpenReservationsOfAnUnfinishedFile"},
		Edits: []Edit{{"spec/twin.model.discountOpenReservations", Body, "return nil"}},
	},
	{
		Name: "checker-moves-uncovered-slots", Rule: "Books", By: Tested,
		Means: "the trace checker lets more slots move to a lease than it has room for",
		Test:  Test{"spec/twin", "TestReacquiredSlots"},
		Edits: []Edit{{"spec/twin.lease.mostInUse", "return > call 1 of 2", "$2"}},
	},
}
