package twin

// reading is an instant on one of the run's clocks.
type reading struct {
	clock int
	at    int64
}

// entry is the log entry that is being applied, and how far.
type entry struct {
	at  Located
	cut bool // its last events may be missing

	begun     bool // a command was met: the calendar and the limits' rolls come before
	rollEnd   int64
	rollLimit uint64   // of the last roll
	aligned   bool     // an aligned limit has rolled
	replaying *session // a retry is being answered, and was not told all leases
	granting  *session // the event before was a grant to it
	unowed    []unowed
	removed   []*limit
	batch     batchEntry

	// proposal is when its leader had read its stamp and not yet appended it; Line 0: not
	// recorded. skipped is the oldest proposal before it that became no entry.
	proposal Located
	skipped  string    // where that stands, if there is one
	proposer *input    // the file of proposal
	applied  []reading // the first of the replicas' applies, on each clock
	moment   *moment   // made when first asked for

	stalled, unverifiedUntil int64 // as in moment
	// releasedDebts are the debts and overruns that the successor of a limit may inherit.
	releasedDebts map[accountOf]int64
}

// moment says when a log entry was appended, as far as recorders' clocks tell.
type moment struct {
	entry Located
	// before: the append came after these readings. Only the leader's own is one.
	before []reading
	// after: the append came before these; or, of a proposal, the entry's stamp was read
	// before, which bounds the same admissions: they were over when it was read.
	after []reading
	// t is the entry's cluster time. stalled and unverifiedUntil are model.stalled and
	// model.unverified.until at the entry.
	t, stalled, unverifiedUntil int64
}

// begin makes the entry of g the one that is being applied. It reports whether a leader may have
// proposed it.
func (m *model) begin(g *group) (proposed bool) {
	m.entry = entry{at: g.entry, cut: g.cut, applied: append(m.entry.applied[:0], g.applied...)}
	n := &m.entry
	n.stalled, n.unverifiedUntil = m.stalled, m.unverified.until
	n.proposal, n.skipped, n.proposer, proposed = m.proposalOf(&g.entry.Event)
	return proposed
}

// now returns the moment of the entry that is being applied.
func (n *entry) now() *moment {
	if n.moment != nil {
		return n.moment
	}
	n.moment = &moment{entry: n.at, after: append([]reading(nil), n.applied...),
		t: n.at.Event.T, stalled: n.stalled, unverifiedUntil: n.unverifiedUntil}
	if n.proposal.Line > 0 {
		proposed := reading{n.proposer.clock, n.proposal.Event.At}
		n.moment.before = []reading{proposed}
		n.moment.after = earliest(n.moment.after, proposed)
	}
	return n.moment
}

func earliest(list []reading, r reading) []reading {
	for i := range list {
		if list[i].clock == r.clock {
			list[i].at = min(list[i].at, r.at)
			return list
		}
	}
	return append(list, r)
}

// on returns the reading of clock in list.
func on(list []reading, clock int) (int64, bool) {
	for _, r := range list {
		if r.clock == clock {
			return r.at, true
		}
	}
	return 0, false
}
