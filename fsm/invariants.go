package fsm

import (
	"fmt"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
)

// Invariant is a property of every state that Apply can reach.
type Invariant struct {
	// Name matches the invariant's name in the TLA+ modules, if they define it.
	Name string
	// Check returns an error that describes the violation, or nil. It takes time proportional to the
	// size of the state, and does not modify it.
	Check func(*State) error
}

// Invariants lists all invariants. Each may assume that the preceding ones hold.
var Invariants = []Invariant{
	withLedger("TypeOK", checkTypes),
	{"LinesWhole", checkHierarchies},
	withLedger("OneWindow", checkWindows),
	{"FencingMonotonic", checkFencing},
	{"SessionsBounded", checkSessions},
	{"SessionSources", sessionSourcesOK},
	{"Overrides", checkOverrides},
	withLedger("Credits", checkCredits),
	withLedger("TimedCharges", nil),
	withLedger("Parts", nil),
	withLedger("NoOverGrant", nil),
	withLedger("Books", nil),
	withLedger("TimedBooks", nil),
	withLedger("Audited", nil),
	withLedger("TenantsWhole", checkSharing),
	withLedger("StartsEmpty", nil),
	{"DecisionsRemembered", checkDecisions},
	withLedger("GravesInFuture", nil),
	withLedger("Retired", nil),
	withLedger("TakenOver", checkTakeOver),
	{"RestoreHolds", checkStagedRestore},
	withLedger("CalendarOK", nil),
	{"VersionKnown", versionKnown},
	{"Reservations", reservationsOK},
	{"Holds", checkHolds},
	{"Usage", checkUsage},
	withLedger("Owing", checkDebtCount),
	withLedger("DebtsExpire", nil),
	{"Access", accessOK},
	{"VirtualKeys", checkVirtualKeys},
	{"AuditHistory", checkAudit},
	withLedger("Makers", nil),
	{"ChildSessions", childSessionsOK},
	{"DirectBatches", checkBatches},
	{"KeyChanges", keyChangesOK},
	withLedger("Memory", nil),
}

// withLedger returns an invariant that runs check, if it is not nil, and then the ledger's check of
// the same name.
func withLedger(name string, check func(*State) error) Invariant {
	return Invariant{name, func(s *State) error {
		if check != nil {
			if err := check(s); err != nil {
				return err
			}
		}
		return s.ledger.Check(name, s.leases, s.last.Session)
	}}
}

// Check returns an error that names the first invariant that s violates, or nil.
func Check(s *State) error {
	for _, inv := range Invariants {
		if err := inv.Check(s); err != nil {
			return fmt.Errorf("invariant %s is broken: %w", inv.Name, err)
		}
	}
	return nil
}

// checkTypes checks that every value is in range, every table is within its bounds, and the tables
// are consistent.
func checkTypes(s *State) error {
	limits := 0
	for name, p := range s.budgets {
		// Plans are relative to the limits without overrides, so checkOverrides validates them.
		// The same holds for Regional: an override may be too small for any part.
		inForce := p.Budget
		inForce.Plans, inForce.Regional = nil, budget.Regional{}
		if err := inForce.Validate(); err != nil {
			return err
		}
		if p.Name != name || !p.Canonical().Equal(p.Budget) || len(p.states) != len(p.Limits) {
			return fmt.Errorf("budget %q is filed as %q, or not canonical: %v", p.Name, name, p.Limits)
		}
		for i, l := range p.states {
			if l.Spec() != p.Limits[i] || l.Budget() != name || s.ledger.Limit(l.Serial()) != l {
				return fmt.Errorf("limit %d of budget %q is filed wrongly: %+v", i, name, *l)
			}
			limits++
		}
	}
	counts, b := s.Counts(), s.bounds
	switch {
	case s.t < 0 || s.t > MaxStamp:
		return fmt.Errorf("T is %d", s.t)
	case s.term < s.epoch || s.index < s.entries:
		return fmt.Errorf("epoch %d in term %d, %d entries at index %d",
			s.epoch, s.term, s.entries, s.index)
	case limits != counts.Limits:
		return fmt.Errorf("%d limits are counted as %+v", limits, counts)
	case counts.Budgets > b.budgets || counts.Accounts > s.maxAccounts() ||
		counts.Graves > b.tombstones+s.legacyTombstones():
		return fmt.Errorf("the tables hold %+v, more than %+v", counts, b)
	}
	return nil
}

// legacyTombstones returns by how much the records of removed limits may exceed their bound. A
// closed limit leaves a retired limit and a tombstone, but versions 3 to 6 checked for room for
// only one of them. So their last removal may overfill the table, and an upgrade inherits that.
func (s *State) legacyTombstones() int {
	if !s.version.has(featureRetiredLimits) {
		return 0
	}
	return min(s.ledger.Counts().Tombstones, budget.MaxLimits)
}

// checkWindows checks that no lease or limit record is from a later window than its limit.
func checkWindows(s *State) error {
	for ss := range s.holders() {
		for _, held := range ss.Leases {
			if l := s.ledger.Limit(held.Limit); l != nil && held.Window > l.Window() {
				return fmt.Errorf("session %d holds %+v, and the window is %d", ss.ID, held, l.Window())
			}
		}
		for _, rec := range ss.Asked {
			if l := s.ledger.Limit(rec.Limit); l != nil && rec.Window > l.Window() {
				return fmt.Errorf("session %d asked %+v, and the window is %d", ss.ID, rec, l.Window())
			}
		}
	}
	return nil
}

// checkFencing checks that no serial number exceeds its counter, and that no lease is held twice.
func checkFencing(s *State) error {
	for _, p := range s.budgets {
		if p.revision < 1 || p.revision > s.last.Revision {
			return fmt.Errorf("budget %q has revision %d of %d", p.Name, p.revision, s.last.Revision)
		}
		for _, l := range p.states {
			if l.Serial() < 1 || l.Serial() > s.last.Limit {
				return fmt.Errorf("limit %d of %d", l.Serial(), s.last.Limit)
			}
		}
	}
	holder := map[lease.ID]lease.SessionID{}
	for id, ss := range s.sessions {
		if ss.ID != id || id < 1 || id > s.last.Session {
			return fmt.Errorf("session %d of %d is filed as %d", ss.ID, s.last.Session, id)
		}
	}
	for ss := range s.holders() {
		var prev lease.ID
		for _, held := range ss.Leases {
			if held.ID <= prev || held.ID > s.last.Lease || held.Limit > s.last.Limit {
				return fmt.Errorf("session %d holds %+v after lease %d", ss.ID, held, prev)
			}
			if other, dup := holder[held.ID]; dup {
				return fmt.Errorf("lease %d is held by sessions %d and %d", held.ID, other, ss.ID)
			}
			// The renewal of a reservation's slots replaces their lease in its place.
			if holder[held.ID] = ss.ID; held.Until == 0 || s.sessions[ss.ID] == ss {
				prev = held.ID
			}
		}
	}
	return nil
}

// checkSessions checks the session table, its LRU list and their bounds. No session may hold a
// lease that should have been pruned, or be expired unless there is an expiry backlog.
func checkSessions(s *State) error {
	n, clients := 0, map[uint64]int{}
	var prev *session
	for ss := s.lru.oldest; ss != nil; prev, ss = ss, ss.newer {
		n++
		if ss.Client != 0 {
			clients[ss.Client]++
		}
		switch {
		case s.sessions[ss.ID] != ss || ss.older != prev:
			return fmt.Errorf("session %d is listed wrongly", ss.ID)
		case ss.Touched < 0 || ss.Touched > s.t || ss.expires() <= s.t && !s.expiryBacklog ||
			prev != nil && ss.Touched < prev.Touched:
			return fmt.Errorf("session %d was touched at %d, T is %d", ss.ID, ss.Touched, s.t)
		case len(ss.Leases) > MaxSessionLeases || len(ss.Asked) > budget.MaxLimits:
			return fmt.Errorf("session %d holds %d leases, asked %d limits",
				ss.ID, len(ss.Leases), len(ss.Asked))
		case ss.pruned == s.ledger.ExpiryEpoch() && slices.ContainsFunc(ss.Leases, s.ledger.Obsolete):
			return fmt.Errorf("session %d holds what cannot be returned, and was pruned since", ss.ID)
		}
	}
	if n != len(s.sessions) || n > s.bounds.sessions || s.lru.newest != prev {
		return fmt.Errorf("%d sessions are listed, %d filed, %d allowed",
			n, len(s.sessions), s.bounds.sessions)
	}
	if !maps.Equal(clients, s.clients) {
		return fmt.Errorf("%d clients have sessions, and %d are counted", len(clients), len(s.clients))
	}
	return nil
}

// checkDecisions checks that each session's cached decision is complete and has a cacheable code.
func checkDecisions(s *State) error {
	for _, ss := range s.sessions {
		d := ss.Decided
		ok := d.At >= 0 && d.At <= ss.Touched && d.Result.Session == 0
		switch r := d.Result; r.Code {
		case 0:
			ok = ok && ss.Seq == 0 && d.At == 0
		case CodeDone:
			ok = ok && ss.Seq > 0 && len(r.Grants) <= budget.MaxLimits &&
				(r.Denial == nil || r.Denial.RetryAfter > 0 && len(r.Grants) > 0)
			for _, g := range r.Grants {
				ok = ok && g.Lease <= s.last.Lease && g.TTL > 0 && g.TTL <= ledger.MaxMemory
			}
		case CodeDenied:
			ok = ok && ss.Seq > 0 && r.Grants == nil && r.Denial != nil && r.Denial.RetryAfter > 0
		case CodeTooLarge, CodeChanged:
			ok = ok && ss.Seq > 0 && r.Grants == nil && r.Denial == nil
		default:
			ok = false
		}
		if !ok {
			return fmt.Errorf("session %d seq %d: %+v", ss.ID, ss.Seq, d)
		}
	}
	return nil
}

// checkHierarchies checks that each budget's hierarchy lists its current ancestors, and that the
// budget is compatible with them.
func checkHierarchies(s *State) error {
	for name, p := range s.budgets {
		if reason := s.hierarchyConflict(p.Budget); reason != "" {
			return fmt.Errorf("budget %q: %s", name, reason)
		}
		if p.hierarchy == nil || p.hierarchy.policies[0] != p ||
			p.template.String() != p.KeyTemplate().String() {
			return fmt.Errorf("budget %q has no line of its own", name)
		}
		for i, ancestor := range p.hierarchy.policies {
			last := i+1 == len(p.hierarchy.policies)
			if s.budgets[ancestor.Name] != ancestor || last != (ancestor.Parent == "") ||
				!last && p.hierarchy.policies[i+1].Name != ancestor.Parent ||
				ancestor.revision > p.hierarchy.revision {
				return fmt.Errorf("the line of budget %q is broken at %q", name, ancestor.Name)
			}
		}
		if p.Parent != "" && !slices.Contains(s.children[p.Parent], name) {
			return fmt.Errorf("budget %q is no child of %q", name, p.Parent)
		}
	}
	for parent, children := range s.children {
		for _, name := range children {
			if p := s.budgets[name]; p == nil || p.Parent != parent || !slices.IsSorted(children) {
				return fmt.Errorf("%q is a child of %q: %v", name, parent, children)
			}
		}
	}
	return nil
}

// checkSharing checks that every limit has the sharing configuration of its budget.
func checkSharing(s *State) error {
	for _, p := range s.budgets {
		for _, l := range p.states {
			if l.Sharing() != p.Sharing {
				return fmt.Errorf("limit %d is shared by %+v, and budget %q by %+v",
					l.Serial(), l.Sharing(), p.Name, p.Sharing)
			}
		}
	}
	return nil
}

// checkDebtCount checks that the number of debts is within its bound.
func checkDebtCount(s *State) error {
	if n := s.ledger.Counts().Debts; n > s.debtCapacity() {
		return fmt.Errorf("%d accounts owe something, and at most %d may", n, s.debtCapacity())
	}
	return nil
}
