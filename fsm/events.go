package fsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// The events of an entry wait until its digest is known, since its KindEntry has the digest and
// comes first. Without a sink, no event is built. Package trace says what each event means.

// flush passes on the events of the entry that was just applied.
func (s *State) flush(e Entry, effective bool) {
	if s.sink == nil {
		return
	}
	entry := trace.Event{Kind: trace.KindEntry, Index: s.index, Term: s.term, Epoch: e.Epoch,
		Stamp: int64(e.Stamp), T: int64(s.t), Hash: s.Digest(), OK: effective}
	if s.upgraded {
		entry.Version = int(s.version)
	}
	s.sink(entry)
	for i := range s.events {
		s.sink(s.events[i])
	}
	s.events = s.events[:0]
	if s.entries%StateHashEvery == 0 {
		s.emitState(s.Hash)
	}
}

func (s *State) emit(ev trace.Event) { s.events = append(s.events, ev) }

// newEvent emits an event for the caller to fill in before the next one. It saves the frequent
// events a copy of 600 bytes.
func (s *State) newEvent(kind trace.Kind) *trace.Event {
	s.events = append(s.events, make([]trace.Event, 1)...)
	ev := &s.events[len(s.events)-1]
	ev.Kind = kind
	return ev
}

// StateHashEvery is the number of entries between two hashes of the whole state in a trace.
const StateHashEvery = 4096

// maxHashed bounds the accounts, sessions, tombstones and reservations of a state that is hashed
// while entries wait, which takes some milliseconds.
const maxHashed = 1 << 14

// emitState reports the hash of the whole state or, if the state is too large to be hashed now, how
// large it is. It follows an entry, and so it does not wait.
func (s *State) emitState(hash func() string) {
	if s.sink == nil {
		return
	}
	ev := trace.Event{Kind: trace.KindState, Index: s.index}
	counts := s.ledger.Counts()
	n := counts.Accounts + counts.Tombstones + len(s.sessions) + len(s.reservations.byID) +
		s.holds.Len()
	if n > s.bounds.hashed {
		ev.N = int64(n)
	} else {
		ev.Hash = hash()
	}
	s.sink(ev)
}

// emitRestore reports that the state was read from a snapshot with a hash, or else from a backup.
func (s *State) emitRestore(hash string) {
	if s.sink == nil {
		return
	}
	ev := trace.Event{Kind: trace.KindRestore, Index: s.index, Hash: hash,
		T: int64(s.t), Epoch: s.epoch, OK: hash == ""}
	if s.version.has(featureVersioning) {
		ev.Version = int(s.version)
	}
	s.sink(ev)
}

func (s *State) emitEpoch() {
	if s.sink != nil {
		s.emit(trace.Event{Kind: trace.KindEpoch, Epoch: s.epoch, T: int64(s.t)})
	}
}

// emitTakeOver reports that this cluster took the place of another one, which numbers it leaves
// out, and for how long leases of removed limits may be out.
func (s *State) emitTakeOver() {
	if s.sink == nil {
		return
	}
	s.emit(trace.Event{Kind: trace.KindTakeOver, T: int64(s.t), Hash: s.origin.Backup,
		Session: uint64(s.last.Session), Limit: s.last.Limit, Lease: uint64(s.last.Lease),
		Blocked: s.origin.Staged, Phase: int64(s.origin.Phase)})
	for _, r := range s.origin.Removed {
		s.emit(trace.Event{Kind: trace.KindTakeOver, T: int64(s.t), Budget: r.Budget,
			Metric: r.Metric, TTL: int64(r.Out)})
	}
}

// emitHierarchy reports how each budget of a hierarchy makes its keys, from the root down. It may
// repeat what was reported before.
func (s *State) emitHierarchy(h *hierarchy) {
	if s.sink == nil {
		return
	}
	for _, p := range slices.Backward(h.policies) {
		s.emit(p.budgetEvent())
	}
}

func (p *policy) budgetEvent() trace.Event {
	return trace.Event{Kind: trace.KindBudget, Budget: p.Name, Template: p.template.String(),
		Parent: p.Parent, Weights: weightText(p.Weights)}
}

// emitCluster reports the cluster's id, by which a check tells the files of two clusters apart.
func (s *State) emitCluster() {
	if s.sink != nil {
		s.emit(s.clusterEvent())
	}
}

func (s *State) clusterEvent() trace.Event {
	return trace.Event{Kind: trace.KindCluster, Index: s.index, Hash: s.cluster}
}

// emitMode reports that a budget enters or leaves shadow mode.
func (s *State) emitMode(name string, old, mode budget.Mode) {
	if shadow := mode == budget.ModeShadow; s.sink != nil && shadow != (old == budget.ModeShadow) {
		s.emit(trace.Event{Kind: trace.KindMode, Index: s.index, Budget: name, OK: shadow})
	}
}

// needsBudgetEvent reports whether there is more to say of a budget than its limits.
func (p *policy) needsBudgetEvent() bool {
	return p.Template != "" || p.Parent != "" || len(p.Weights) > 0
}

func weightText(weights []budget.Weight) string {
	parts := make([]string, len(weights))
	for i, w := range weights {
		parts[i] = fmt.Sprintf("%s:%s*%d", w.Metric, w.Cost, w.Times)
	}
	return strings.Join(parts, ",")
}

// emitSession reports a new session. Until is when it ends if it stands for a reservation, and 0
// otherwise.
func (s *State) emitSession(ss *session, at *scope, until budget.Instant) {
	if s.sink != nil {
		s.emit(trace.Event{Kind: trace.KindSession, Session: uint64(ss.ID), Budget: ss.Budget,
			Key: at.keys[0], Until: int64(until)})
	}
}

func (s *State) emitSessionEnd(ss *session, closed bool) {
	if s.sink != nil {
		s.emit(trace.Event{Kind: trace.KindSessionEnd, Session: uint64(ss.ID), OK: closed})
	}
}

// emitGrant reports a grant that was just charged. A grant of slots may keep some of those of the
// lease that it renews.
func (s *State) emitGrant(
	ss *session, seq uint64, l *ledger.Limit, key string, g lease.Grant,
	renewed lease.ID, kept, own budget.Credits,
) {
	if s.sink == nil {
		return
	}
	ev := s.newEvent(trace.KindGrant)
	ev.Session, ev.Seq, ev.Lease, ev.Durable = uint64(ss.ID), seq, uint64(g.Lease), ss.reserves
	ev.Limit, ev.Key, ev.Window = l.Serial(), key, int64(g.Window)
	ev.Amount, ev.TTL, ev.Timed = int64(g.Amount), int64(g.TTL), g.Timed
	ev.From, ev.Kept = uint64(renewed), int64(kept)
	if ss.Budget != l.Budget() {
		ev.Budget = ss.Budget
	}
	stateTerms(ev, l.Terms(key), own)
}

// stateTerms adds an account's terms to the event of a charge. Own is the amount that the request
// has brought along, or 0.
func stateTerms(ev *trace.Event, t ledger.Terms, own budget.Credits) {
	if own > 0 && t.Rate == 0 {
		t.Cap = min(t.Cap, own)
	}
	ev.Cap, ev.Rate, ev.Gift = int64(t.Cap), int64(t.Rate), int64(t.Gift)
	ev.Used, ev.Until = max(0, int64(t.Used)-ev.Amount), int64(t.WindowEnd)
}

// emitOverrun reports that a durable reservation has used n credits beyond its grants.
func (s *State) emitOverrun(l *ledger.Limit, key string, n budget.Credits) {
	if s.sink != nil && n > 0 {
		s.emit(trace.Event{Kind: trace.KindOverrun, Limit: l.Serial(), Key: key, N: int64(n)})
	}
}

func (s *State) emitReplay(ss *session, grants []lease.Grant) {
	if s.sink == nil {
		return
	}
	for _, g := range grants {
		s.emit(trace.Event{Kind: trace.KindReplay, Session: uint64(ss.ID), Seq: ss.Seq,
			Lease: uint64(g.Lease), Window: int64(g.Window), Amount: int64(g.Amount),
			TTL: int64(g.TTL)})
	}
}

func (s *State) emitDeny(
	ss *session, r *lease.Request, l *ledger.Limit, key string, d lease.Denial, own budget.Credits,
) {
	if s.sink == nil {
		return
	}
	a := r.Asks[slices.IndexFunc(r.Asks, func(a lease.Ask) bool { return a.Limit == d.Limit })]
	s.emit(trace.Event{Kind: trace.KindDeny, Session: uint64(ss.ID), Seq: r.Seq, Limit: l.Serial(),
		Key: key, Amount: int64(d.Left), TTL: int64(d.RetryAfter), Kept: int64(a.Reserved),
		Timed: l.Spec().Timed() && a.TTL > 0 || l.HasTimedLeases(), Own: int64(own)})
}

// emitReturn reports a return, and whether it was accepted. At is the index of its lease in
// ss.Leases, or negative if the session has no such lease.
func (s *State) emitReturn(ss *session, r lease.Return, at int, ok bool) {
	if s.sink == nil {
		return
	}
	ev := trace.Event{Kind: trace.KindReturn, Session: uint64(ss.ID), Lease: uint64(r.Lease),
		Window: int64(r.Window), Amount: int64(r.Amount), OK: ok}
	if at >= 0 {
		ev.Kept = int64(s.retainedAmount(ss.Leases[at], r))
		ev.Limit, ev.Key = ss.Leases[at].Limit, ss.Key
		if l := s.ledger.Limit(ev.Limit); l != nil {
			ev.Key = s.accountKey(ss, l)
		}
	}
	s.emit(ev)
}

// emitSpent reports a session's report of spent credits, and whether it was accepted. At is as for
// emitReturn, and until is the new end of a timed charge.
func (s *State) emitSpent(ss *session, sp lease.Spent, at int, until budget.Instant, ok bool) {
	if s.sink == nil {
		return
	}
	ev := trace.Event{Kind: trace.KindSpent, Session: uint64(ss.ID), Lease: uint64(sp.Lease),
		Window: int64(sp.Window), Tick: int64(sp.Tick), Early: int64(sp.Early),
		Amount: int64(sp.Amount), Until: int64(until), OK: ok}
	if at >= 0 {
		ev.Limit, ev.Key = ss.Leases[at].Limit, ss.Key
		if l := s.ledger.Limit(ev.Limit); l != nil {
			ev.Key = s.accountKey(ss, l)
		}
	}
	s.emit(ev)
}

// emitSettle reports that a session spends no lease of a limit any more.
func (s *State) emitSettle(ss *session, l *ledger.Limit, closed bool) {
	if s.sink != nil {
		s.emit(trace.Event{Kind: trace.KindSettle, Session: uint64(ss.ID), Limit: l.Serial(), OK: closed})
	}
}
