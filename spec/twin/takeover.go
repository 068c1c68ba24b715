package twin

import "github.com/leased-io/leased/trace"

// successor is what is known of a cluster that took the place of one that was lost: from when on
// that one's leases are counted, for how long they may be out of limits that it had removed, and
// the last session that is not its own.
type successor struct {
	is      bool
	t       int64
	removed map[grave]int64 // that without a name stands for any limit
	timed   bool            // the old cluster may have granted timed leases
	// restoring: a staged restore keeps every limit empty.
	restoring bool
	// resumed has the budgets whose long limits do not wait. The empty name stands for all.
	resumed map[string]bool
	limit   uint64 // the last one that is not its own
	session uint64
	// debts has the accounts whose current debt includes that of the backup.
	debts map[accountOf]bool
}

// A successor leaves numberJump numbers to the old cluster, which handed out others after it was
// backed up. No number may reach mostNumber.
const (
	numberJump = 1 << 44
	mostNumber = 1 << 53
)

// over returns when the old cluster's last leases of such a limit are over and count no more; 0
// without an old cluster. A lease is used for ttl/phi of real time at most, as long as this
// cluster's clock takes at least to run for ttl (docs/internals/decisions/0009).
func (h *successor) over(l *limit, amount int64) int64 {
	if !h.is || h.resumes(l, amount) {
		return 0
	}
	longest := max(l.kind.longest(amount), h.removed[grave{l.budget, l.metric}], h.removed[grave{}])
	if k, timed := l.kind.(timedKind); timed && h.timed {
		longest = max(longest, rounded(k.maxTTL(amount)))
	}
	return h.t + longest + l.kind.memory(amount)
}

// takeOver makes this cluster another one's successor, while it has no limits. Then it
// says which limits that one had removed.
func (m *model) takeOver(at *Located) *Violation {
	e := &at.Event
	if e.TTL != 0 {
		return m.removedBefore(e)
	}
	least, most := min(e.Session, e.Limit, e.Lease), max(e.Session, e.Limit, e.Lease)
	switch {
	case m.successor.is || !e.Blocked && (m.lastSession > 0 || m.lastLimit > 0 || m.lastLease > 0),
		len(m.inForce) > 0, e.Session < m.lastSession, e.Limit < m.lastLimit, e.Lease < m.lastLease:
		return refuse("TakeOver", "New", "a cluster that is not new takes another one's place")
	case e.T != m.T:
		return refuse("TakeOver", "Now", "the old cluster's leases are counted from %d; it is %d", e.T,
			m.T)
	case least < numberJump || most > mostNumber:
		return refuse("TakeOver", "Jump", "the numbers go on after %d to %d, which must be in %d..%d: "+
			"others may have been handed out since the backup", least, most, int64(numberJump),
			int64(mostNumber))
	case e.Hash == "":
		return refuse("TakeOver", "Backup", "another one's place is taken without its backup")
	}
	// An entry that raises the version may restore under the old one, unless the restore is staged.
	timed := m.version >= timedLeases && (m.entry.at.Event.Version == 0 || e.Blocked)
	m.successor = successor{is: true, t: e.T, removed: map[grave]int64{}, session: e.Session,
		timed: timed, restoring: e.Blocked, limit: e.Limit, debts: map[accountOf]bool{}}
	m.lastSession, m.lastLimit, m.lastLease = e.Session, e.Limit, e.Lease
	m.counts.step(takesOver)
	return nil
}

// removedBefore notes for how long leases may be out of a limit that the old cluster had removed.
func (m *model) removedBefore(e *trace.Event) *Violation {
	g := grave{e.Budget, e.Metric}
	if !m.successor.is || e.T != m.successor.t || m.lastLimit > m.successor.limit ||
		e.TTL < 0 || m.successor.removed[g] > 0 {
		return refuse("TakeOver", "Removed", "leases of the old cluster's %s %s, which it had removed, "+
			"are said to be out for %d ns from %d on; that is said once, at the take-over", e.Budget,
			e.Metric, e.TTL, e.T)
	}
	m.successor.removed[g] = e.TTL
	return nil
}

// elsewhere reports whether a session is another cluster's: of a process that lived on when one
// took the place of another. No cluster's numbers reach a jump beyond where they began. Those of a
// second restore of the same backup are closer, so only that cluster's files identify them.
func (m *model) elsewhere(session uint64) bool {
	if session == 0 || m.lastLimit == 0 {
		return false // no session's, or the log has not begun
	}
	base := m.sessionBase()
	return session <= base || session-base >= numberJump ||
		session > m.lastSession && m.exemptions.successor.floorOf(session, m.lastSession) > 0
}

// sessionBase returns the highest session ID that an earlier cluster may have assigned. A recovery
// records no take-over, but advances the IDs by numberJump or more, which checkpoints show.
func (m *model) sessionBase() uint64 {
	base := m.successor.session
	recoveries := (max(base, m.lastSession) - base) / numberJump
	return base + recoveries*numberJump
}

// isLog reports whether a kind of event comes from applying an entry, and follows it.
func isLog(k trace.Kind) bool {
	switch k {
	case trace.KindEpoch, trace.KindLimit, trace.KindBudget, trace.KindRoll, trace.KindSession,
		trace.KindSessionEnd, trace.KindGrant, trace.KindReplay, trace.KindDeny,
		trace.KindReturn, trace.KindSpent, trace.KindSettle, trace.KindTakeOver,
		trace.KindLeap, trace.KindSlow, trace.KindZone,
		trace.KindCredit, trace.KindPlan, trace.KindKey, trace.KindCarry, trace.KindResume,
		trace.KindRound,
		trace.KindBatch, trace.KindUnused, trace.KindConfirm, trace.KindBatchReplay,
		trace.KindDecision, trace.KindCharge, trace.KindReject, trace.KindParts, trace.KindPartsCooldown:
		return true
	}
	return false
}
