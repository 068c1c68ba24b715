package mutants

// clockMutants break how entries are stamped (R1, R2) and accepted (R3). The stamps are those of
// the simulation's model of a node; nodeMutants break the node's own.
var clockMutants = []Mutant{
	{
		Name: "stamp-cached", Rule: "R1", By: Pure, Ablation: "W_abl_vii_stale",
		Means: "a batch is stamped with the clock reading from when the last batch was sent",
		Edits: []Edit{{"test/jepsen-lite/sim.cluster.closeBatch", "if 2 of 3 > condition", always}},
	},
	{
		Name: "stamp-at-opening", Rule: "R1", By: Pure, Ablation: "W_abl_vii_stale",
		Means: "a batch is stamped when its first command arrives, not when it closes",
		Edits: []Edit{
			{"test/jepsen-lite/sim.cluster.closeBatch", "assign 1 of 10 > call",
				"c.early"},
			{"test/jepsen-lite/sim.cluster.propose", "assign 2 of 2", before(`
				if len(c.waiting) == 0 && c.ready {
					c.early = c.tick.at(c.w.now)
				}`)},
		},
	},
	{
		Name: "clock-ahead", Rule: "R2", By: Pure, Ablation: "C_abl_wall",
		Means: "a new leader's clock starts half a window ahead of cluster time",
		Edits: []Edit{{"test/jepsen-lite/sim.cluster.open", "if 2 of 2 > condition", always}},
	},
	{
		Name: "clock-at-wall", Rule: "R2", By: Pure, Ablation: "W_abl_iii_wall",
		Means: "a new leader's clock starts at its wall clock's value, which makes up for slow clocks",
		Edits: []Edit{{"test/jepsen-lite/sim.cluster.open", "assign 4 of 6 > call 2 of 4",
			"max($, c.w.now)"}},
	},
	{
		Name: "epoch-ignored", Rule: "R3", By: Pure, Ablation: "C_abl_anyepoch",
		Means: "an entry has an effect whatever epoch it was stamped under",
		Edits: []Edit{{"fsm.State.Apply", "assign 2 of 11 > and", right}},
	},
	{
		Name: "earlier-epoch-accepted", Rule: "R3", By: Pure, Ablation: "C_abl_anyepoch",
		Means: "an entry of an earlier epoch has an effect too",
		Edits: []Edit{
			{"fsm.State.Apply", "assign 2 of 11 > compare 1 of 2", use("<=")},
			{"fsm.State.Apply", "assign 2 of 11 > compare 2 of 2", "e.Epoch != 0"},
		},
	},
	{
		Name: "epoch-not-opened", Rule: "R3", By: Pure, Ablation: "C_abl_anyepoch_fast",
		Means: "only the first epoch command opens an epoch, so that epoch never ends",
		Edits: []Edit{{"fsm.State.Apply", "assign 7 of 11", "$1 = max(1, $1)"}},
	},
	{
		Name: "stale-entry-moves-time", Rule: "R3", By: Pure, Ablation: "C_abl_anyepoch_fast",
		Means: "the commands of an entry of another epoch are refused, but its stamp moves cluster time",
		Edits: []Edit{{"fsm.State.Apply", "assign 8 of 11", before("s.advance(e.Stamp)")}},
	},
	{
		Name: "stale-entry-half-applied", Rule: "R3", By: Pure,
		Means: "the last command of an entry of another epoch is decided before the others are refused",
		Edits: []Edit{{"fsm.State.Apply", "assign 8 of 11", before(`
				for _, c := range e.Commands[max(0, len(e.Commands)-1):] {
					s.applyCommand(c)
				}`)}},
	},
}

// timeMutants break how an entry moves cluster time (R4), and the duration in an answer (R5).
var timeMutants = []Mutant{
	{
		Name: "time-goes-back", Rule: "R4", By: Pure, Ablation: "W_abl_xi_back",
		Means: "cluster time is set to the stamp of each entry, also of another epoch, so it may go back",
		Edits: []Edit{
			{"fsm.State.Apply", "assign 2 of 11 > and", right},
			{"fsm.State.advance", "assign 2 of 3 > call", "$3"},
		},
	},
	{
		Name: "no-roll", Rule: "R4", By: Pure,
		Means: "a limit never rolls",
		Edits: []Edit{{"fsm/internal/ledger.Ledger.Roll", "for > compare 2 of 2", "$1 <= $2-$2"}},
	},
	{
		Name: "rolls-a-window-late", Rule: "R4", By: Pure,
		Means: "a limit rolls one window too late",
		Edits: []Edit{{"fsm/internal/ledger.Ledger.Roll", "for > call 2 of 2",
			"ld.unaligned[0].spec.End(ld.unaligned[0].window+1)"}},
	},
	{
		Name: "rolls-one-limit", Rule: "R4", By: Pure,
		Means: "an entry rolls one limit, although the windows of two have ended",
		Edits: []Edit{{"fsm/internal/ledger.Ledger.Roll", "for", "if $1 $2"}},
	},
	{
		Name: "roll-keeps-accounts", Rule: "R4", By: Pure,
		Means: "a limit that rolls keeps the accounts of its last window",
		Edits: []Edit{{"fsm/internal/ledger.Limit.roll", "assign 9 of 14", "_, $2, $3 = $4, 0, $6"}},
	},
	{
		Name: "roll-keeps-forgotten", Rule: "R4", By: Pure,
		Means: "credits of forgotten leases of the last window still count in the next one",
		Edits: []Edit{{"fsm/internal/ledger.Limit.roll", "assign 9 of 14", "$1, $3 = $4, $6"}},
	},
	{
		Name: "roll-at-every-entry", Rule: "R4", By: Pure,
		Means: "every entry that moves time empties the accounts of all limits",
		Edits: []Edit{{"fsm/internal/ledger.Ledger.Expire", "if", before(`
				for _, l := range ld.limits {
					l.releaseAccounts(l.roll(ld.now))
				}`)}},
	},
	{
		Name: "retry-told-first-ttl", Rule: "R5", By: Pure, Ablation: "W_abl_vi_rearm",
		Means: "the answer to a retry repeats the duration of the first answer",
		Edits: []Edit{{"fsm.decision.answer", "assign 5 of 11", "$1 -= 0 * $2"}},
	},
	{
		Name: "ttl-one-too-long", Rule: "R5", By: Pure,
		Means: "the duration of a lease is one nanosecond longer than the rest of its window",
		Edits: []Edit{{"fsm/internal/ledger.Limit.Grant", "assign 10 of 14 > call 1 of 2", oneMore}},
	},
	{
		Name: "ttl-of-next-window", Rule: "R5", By: Pure,
		Means: "the duration of a lease reaches to the end of the next window",
		Edits: []Edit{{"fsm/internal/ledger.Limit.Grant", "assign 10 of 14 > call 2 of 2",
			"l.spec.End(l.window + 1)"}},
	},
	{
		Name: "ttl-of-whole-window", Rule: "R5", By: Pure,
		Means: "the duration of a lease is a whole window, whenever the lease was granted",
		Edits: []Edit{{"fsm/internal/ledger.Limit.Grant", "assign 10 of 14 > call 1 of 2",
			"l.spec.Per"}},
	},
	{
		Name: "retry-loses-time-twice", Rule: "R5", By: Pure,
		Means: "a remembered decision has no time, so the answer to a retry is too short",
		Edits: []Edit{{"fsm.State.newDecision", "assign 1 of 2 > element 1 of 2", drop}},
	},
}

// lifeMutants break how a holder measures a lease's duration (R6, R7).
var lifeMutants = []Mutant{
	{
		Name: "no-margin", Rule: "R6", By: Pure, Ablation: "W_abl_iv_nomargin",
		Means: "a holder uses a lease for its whole duration, without the margin for clock drift",
		Edits: []Edit{{"lease.Life", "assign 2 of 2 > sum", "1_000_000-$2"}},
	},
	{
		Name: "half-margin", Rule: "R6", By: Pure, Ablation: "W_abl_iv_nomargin",
		Means: "the margin allows for a slow holder, but not for a fast leader",
		Edits: []Edit{{"lease.Life", "assign 2 of 2 > sum", "1_000_000"}},
	},
	{
		Name: "rounds-up", Rule: "R6", By: Pure,
		Means: "a holder rounds the duration of a lease up",
		Edits: []Edit{{"lease.Life", "return 2 of 2 > call", "$1($2 + 1)"}},
	},
	{
		Name: "smaller-drift", Rule: "R6", By: Pure, Ablation: "W_abl_iv_nomargin",
		Means: "the smaller of the holder's and the cluster's drift bounds counts, not the larger",
		Edits: []Edit{{"lease.Holder.acceptGrants", "assign 1 of 4 > call", toLess}},
	},
	{
		Name: "monotonic-only", Rule: "R6", By: Pure,
		Means: "a holder ignores its wall clock, so it misses a suspend, which stops the monotonic clock",
		Edits: []Edit{{"lease.Reading.before", "return > and", left}},
	},
	{
		Name: "wall-only", Rule: "R6", By: Pure, Ablation: "W_abl_i_absolute",
		Means: "a holder measures the duration of a lease by its wall clock alone",
		Edits: []Edit{{"lease.Reading.before", "return > and", right}},
	},
	{
		Name: "expires-by-both-clocks", Rule: "R6", By: Pure,
		Means: "a lease expires when both clocks say so, not when one of them does",
		Edits: []Edit{{"lease.Reading.before", "return > and", use("||")}},
	},
	{
		Name: "good-at-its-end", Rule: "R6", By: Pure,
		Means: "a lease is still good at the instant at which it ends",
		Edits: []Edit{
			{"lease.Reading.before", "return > compare 1 of 2", use("<=")},
			{"lease.Reading.before", "return > compare 2 of 2", use("<=")},
		},
	},
	{
		Name: "timed-from-receipt", Rule: "R7", By: Pure, Ablation: "W_abl_ii_receipt",
		Means: "the duration of a lease counts from the arrival of the answer",
		Edits: []Edit{{"lease.Holder.acceptGrant", "assign 6 of 14 > call 1 of 2", "now.plus($2)"}},
	},
	{
		Name: "timed-from-last-send", Rule: "R7", By: Pure, Ablation: "W_abl_vi_lastsend",
		Means: "the duration counts from the latest attempt, though the answer is to an earlier one",
		Edits: []Edit{{"lease.Holder.acceptGrant", "assign 6 of 14 > call 1 of 2",
			"h.request.attempts[(h.request.lastAttempt-1)%MaxAttempts].start.plus($2)"}},
	},
	{
		Name: "timed-from-another-attempt", Rule: "R7", By: Pure,
		Ablation: "W_abl_vi_lastsend",
		Means: "an answer to a forgotten attempt is timed from the attempt that took its place in the " +
			"list",
		Edits: []Edit{{"lease.Holder.Accept", "if 1 of 3 > compare 2 of 2", use(">=")}},
	},
}

// calendarMutants break K1 to K6, the rules of CalendarLeap in the specification. Rule names the
// general rule that each of them follows from.
var calendarMutants = []Mutant{
	{
		Name: "calendar-lease-across-leap", Rule: "R5", By: Pure, Ablation: "K_abl_nocap",
		Means: "a lease that is granted after a leap was announced may outlast the leap",
		Edits: []Edit{{"fsm/internal/ledger.Limit.leaseExpiry", "if 2 of 2 > condition", "$1 < 0"}},
	},
	{
		Name: "calendar-lease-too-long", Rule: "R5", By: Pure, Ablation: "K_abl_toolong",
		Means: "a lease lasts three times as long as a leap is announced ahead",
		Edits: []Edit{{"fsm/internal/ledger.Limit.leaseExpiry", "assign 1 of 3 > call 3 of 3",
			"$1($2*3)"}},
	},
	{
		Name: "calendar-leap-too-near", Rule: "R4", By: Pure, Ablation: "K_abl_notice",
		Means: "a leap is announced only half of the longest lease ahead",
		Edits: []Edit{{"fsm/internal/calendar.Calendar.Correct", "assign 6 of 6 > call", "$1($2 / 2)"}},
	},
	{
		Name: "calendar-leap-brought-nearer", Rule: "R4", By: Pure, Ablation: "K_abl_nearer",
		Means: "a second announcement replaces the first one, and its leap comes earlier",
		Edits: []Edit{
			{"fsm/internal/calendar.Calendar.Correct", "case 2 of 8 > compare 1 of 2", "$1 < 0"},
			{"fsm/internal/calendar.Calendar.Correct", "assign 6 of 6 > call",
				"$1($2 / max(1, min(2, c.leap.By)))"},
		},
	},
	{
		Name: "calendar-goes-back", Rule: "R4", By: Pure, Ablation: "K_abl_back_calendar",
		Means: "calendar time that is ahead is set back at once",
		Edits: []Edit{{"fsm/internal/calendar.Calendar.Advance", "assign 4 of 7 > call 1 of 2", toMore}},
	},
	{
		Name: "calendar-day-off-by-one", Rule: "R4", By: Pure,
		Means: "a day's window ends one day late",
		Edits: []Edit{{"core/budget.nextOf", "return 3 of 3 > sum", "$1 + 2"}},
	},
	{
		Name: "calendar-hour-off-by-one", Rule: "R4", By: Pure,
		Means: "the last instant of an hour counts as the first of the next",
		Edits: []Edit{{"core/budget.Zone.fullAfter", "assign 2 of 4 > sum 1 of 2", oneLess}},
	},
	{
		Name: "calendar-no-median", Rule: "R2", By: Calendar, Ablation: "K_abl_wall_ahead",
		Means: "a leader corrects the calendar by its own wall clock alone",
		Edits: []Edit{{"node.Node.readClocks", "return",
			before("v.median = medianOf([]time.Duration{0}, 1)")}},
	},
	{
		Name: "calendar-furthest-clock", Rule: "R2", By: Calendar, Ablation: "K_abl_wall_ahead",
		Means: "a leader corrects the calendar by the wall clock that is furthest ahead",
		Edits: []Edit{{"node.medianOf", "assign 4 of 6 > index", "$1[len($1)-1]"}},
	},
}
