package fsm

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm/internal/audit"
	"github.com/leased-io/leased/fsm/internal/calendar"
	"github.com/leased-io/leased/fsm/internal/holds"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/lease/parts"
)

// TestInvariantsCanBreak plants a fault for each way in which an invariant can break, since a check
// that cannot fail proves nothing. The components test more faults in their own state.
func TestInvariantsCanBreak(t *testing.T) {
	account := func(s *State) *budget.Account { return accountOf(s.budgets["org"].states[0], "k") }
	tests := []struct {
		name  string
		fault func(s *State)
	}{
		{"TypeOK", func(s *State) { s.t = -1 }},
		{"TypeOK", func(s *State) { s.t = MaxStamp + 1 }},
		{"TypeOK", func(s *State) { s.epoch = s.term + 1 }},
		{"TypeOK", func(s *State) { s.entries = s.index + 1 }},
		{"TypeOK", func(s *State) { *field[int](s.ledger, "accounts")++ }},
		{"TypeOK", func(s *State) { s.budgets["chat"].Limits[0].Amount = 0 }},
		{"TypeOK", func(s *State) {
			field[budget.Limit](s.budgets["chat"].states[0], "spec").Amount++
		}},
		{"TypeOK", func(s *State) { s.budgets["chat"].states = nil }},
		{"TypeOK", func(s *State) { s.budgets["x"] = s.budgets["chat"] }},
		{"TypeOK", func(s *State) { s.bounds.accounts = 1 }},
		{"TypeOK", func(s *State) { s.bounds.budgets = 1 }},
		{"TypeOK", func(s *State) { s.bounds.tombstones = 0 }},
		{"Holds", func(s *State) { s.holds.Add(&holds.Hold{Job: &spend.JobID{}, Amount: 1}) }},
		{"LinesWhole", func(s *State) { s.budgets["chat"].hierarchy = nil }},
		{"LinesWhole", func(s *State) { s.budgets["chat"].hierarchy = s.budgets["org"].hierarchy }},
		{"LinesWhole", func(s *State) { s.budgets["org"].hierarchy.revision-- }},
		{"LinesWhole", func(s *State) { s.budgets["org"].Parent = "chat" }},
		{"LinesWhole", func(s *State) { s.budgets["org"].Parent = "nowhere" }},
		{"LinesWhole", func(s *State) { s.budgets["org"].template = budget.Template{} }},
		{"LinesWhole", func(s *State) { s.children["chat"] = []string{"org"} }},
		{"LinesWhole", func(s *State) {
			p := s.budgets["org"]
			p.Parent = "chat"
			p.hierarchy = newHierarchy([]*policy{p, s.budgets["chat"]})
		}},
		{"Overrides", func(s *State) { // a burst on a window; more in package keys
			l := overridden(s)
			table, o := s.budgets["over"].settings, l.NewOverride(nil, "k", 5, 1, 0)
			s.keys.Put(table, "k", table.Get("k").With(l.Lineage(), o))
		}},
		{"Overrides", func(s *State) { field[budget.Limit](overridden(s), "definition").Amount = 0 }},
		{"Overrides", func(s *State) { s.keys.StopTimer(overridden(s).Override()) }},
		{"Overrides", func(s *State) {
			l := overridden(s)
			for i := range MaxOverrides {
				key := fmt.Sprint(i)
				table, o := s.budgets["over"].settings, l.NewOverride(nil, key, 1, 0, 0)
				s.keys.Put(table, key, table.Get(key).With(l.Lineage(), o))
			}
		}},
		{"NoOverGrant", func(s *State) { account(s).Used = account(s).Peak + 1 }},
		{"NoOverGrant", func(s *State) { account(s).Used = -1 }},
		{"TimedCharges", func(s *State) { account(s).Timed.Sum++ }}, // more in timed_test.go
		{"TimedBooks", func(s *State) { s.sessions[2].Leases[0].Unreturned++ }},
		{"NoOverGrant", func(s *State) { account(s).Peak = budget.MaxAmount + 1 }},
		{"Books", func(s *State) { account(s).Used-- }},
		{"Books", func(s *State) { account(s).Used++ }},
		{"Books", func(s *State) { s.sessions[2].Leases[0].Amount = 0 }},
		{"Books", func(s *State) { s.sessions[2].Leases[0].Amount++ }},
		{"Audited", func(s *State) { // credits that came back twice: the books alone cannot tell
			account(s).Used--
			s.sessions[2].Leases[0].Amount--
		}},
		{"TenantsWhole", func(s *State) {
			*field[*budget.Sharing](s.budgets["org"].states[0], "sharing") = &budget.Sharing{}
		}},
		{"TenantsWhole", func(s *State) {
			a := accountOf(s.budgets["org"].states[0], "k")
			a.Tenants = &budget.Tenants{By: "team", Rows: []budget.Tenant{{Granted: a.Used + 1}}}
		}},
		{"OneWindow", func(s *State) { *field[budget.Window](s.budgets["chat"].states[1], "window")-- }},
		{"OneWindow", func(s *State) { s.sessions[2].Leases[0].Window = 9 }},
		{"OneWindow", func(s *State) { s.sessions[2].Asked[0].Window = 9 }},
		{"StartsEmpty", func(s *State) { *closure(s.budgets["chat"].states[0]) = -1 }},
		{"FencingMonotonic", func(s *State) { s.last.Revision = 2 }},
		{"FencingMonotonic", func(s *State) { s.budgets["chat"].revision = 0 }},
		{"FencingMonotonic", func(s *State) { s.last.Limit = 3 }},
		{"FencingMonotonic", func(s *State) { s.last.Session = 4 }},
		{"FencingMonotonic", func(s *State) { s.last.Lease = 3 }},
		{"FencingMonotonic", func(s *State) { s.sessions[2].ID = 1 }},
		{"FencingMonotonic", func(s *State) { s.sessions[1].Leases[1].ID = 1 }},
		{"FencingMonotonic", func(s *State) { s.sessions[1].Leases[1].ID = 4 }},
		{"SessionsBounded", func(s *State) { delete(s.sessions, 1) }},
		{"SessionsBounded", func(s *State) { s.lru.remove(s.sessions[1]) }},
		{"SessionsBounded", func(s *State) { s.lru.newest = s.lru.oldest }},
		{"SessionsBounded", func(s *State) { s.lru.newest.older = nil }},
		{"SessionsBounded", func(s *State) { s.bounds.sessions = 4 }},
		{"SessionsBounded", func(s *State) { s.sessions[1].Touched = s.t + 1 }},
		{"SessionsBounded", func(s *State) { s.sessions[1].Touched = -1 }},
		{"SessionsBounded", func(s *State) { s.lru.oldest.Touched = s.t }},
		{"SessionsBounded", func(s *State) { s.lru.oldest.Touched = s.t.Add(-SessionTTL) }},
		{"SessionsBounded", func(s *State) { s.sessions[4].Leases = manyLeases(s) }},
		{"SessionsBounded", func(s *State) { s.sessions[4].Asked = make([]limitRecord, 17) }},
		{"SessionsBounded", func(s *State) {
			s.sessions[1].pruned, s.sessions[1].Leases[0].Window = s.ledger.ExpiryEpoch(), -2
		}},
		{"DecisionsRemembered", func(s *State) { s.sessions[1].Seq = 0 }},
		{"DecisionsRemembered", func(s *State) { s.sessions[1].Decided = decision{} }},
		{"DecisionsRemembered", func(s *State) { s.sessions[1].Decided.At = never }},
		{"DecisionsRemembered", func(s *State) { s.sessions[1].Decided.Result.Code = CodeFull }},
		{"DecisionsRemembered", func(s *State) { s.sessions[1].Decided.Result.Session = 1 }},
		{"DecisionsRemembered", func(s *State) { s.sessions[1].Decided.Result.Grants[0].TTL = 0 }},
		{"DecisionsRemembered", func(s *State) { s.sessions[3].Decided.Result.Denial = &lease.Denial{} }},
		{"DecisionsRemembered", func(s *State) { s.sessions[5].Decided.Result.Denial = nil }},
		{"GravesInFuture", func(s *State) { *field[budget.Instant](s.ledger, "purgeAt") = never }},
		{"Retired", func(s *State) {
			*field[budget.Instant](retiredIn(s), "retirement", "nextGC") = s.t
		}},
		{"TakenOver", func(s *State) { s.origin = &origin{} }}, // more in backup_restore_test.go
		{"VersionKnown", func(s *State) { s.version = 0 }},     // more in version_test.go
		{"Reservations", func(s *State) { s.reservations.ofBudget["chat"]++ }},
		{"Reservations", func(s *State) {
			s.reservations.add(&reservation{Asked: *reserveOf(1, "a", 1).Reserve})
		}},
		{"Reservations", func(s *State) {
			s.reservations.add(&reservation{Session: 1, State: ReservationSettled,
				Asked: *reserveOf(1, "a", 1).Reserve})
		}},
		{"Owing", func(s *State) { *field[int](s.ledger, "debtCount")++ }},
		{"DebtsExpire", func(s *State) { // a timer without a debt
			timers := private(s.ledger, "debtTimers", "list")
			timers.Set(reflect.MakeSlice(timers.Type(), 1, 1))
		}},
		{"Credits", func(s *State) { s.receipts.add(&receipt{}) }}, // before its version
		{"RestoreHolds", func(s *State) { // only a staged restore can be in progress
			*s = *heir(t)
			s.origin.Restoring = true
		}},
		{"Usage", func(s *State) { s.usage = usage.NewStore(-1) }},             // over its bound
		{"Usage", func(s *State) { s.usage.SetClock(s.t, 1) }},                 // before its version
		{"AuditHistory", func(s *State) { s.audit.Append(audit.Resumed("")) }}, // before its version
		{"AuditHistory", func(s *State) { // a record with an unassigned ID
			s.audit.Import(backup.AuditRecord{ID: 1, Category: "key"})
		}},
		{"VirtualKeys", func(s *State) { s.createVirtualKeys(createKeys("a").CreateVirtualKeys) }},
		{"Access", func(s *State) { s.access = newAccessItem(1, nil) }}, // before its version
		{"Access", func(s *State) { s.sessions[1].Owner = "a" }},        // likewise
		{"Access", func(s *State) { s.access = newAccessItem(0, make([]access.Client, 1)) }},
		{"Access", func(s *State) { s.access = newAccessItem(0, []access.Client{{Name: "a"}}) }},
		{"ChildSessions", func(s *State) { s.sessions[1].Family = &family{} }},
		{"SessionSources", func(s *State) { s.lru.sources.retain(&Source{Host: "h"}) }},
		{"KeyChanges", func(s *State) { s.budgets["org"].changes = &keyChanges{} }},
		{"DirectBatches", func(s *State) { s.batches.Confirm(99, 2, nil) }},
		{"Parts", func(s *State) {
			field[parts.Table](s.budgets["chat"].states[0], "parts").
				AssumeLeased(parts.Terms{Max: 1, Period: 1, TTL: 1}, s.t)
		}},
		{"Memory", func(s *State) { *field[int64](s.ledger, "bytes")++ }},
		{"Makers", func(s *State) { sampledAccounts(s)[7]++ }},
		{"CalendarOK", func(s *State) { // more in package calendar
			_ = s.calendar.Restore(&calendar.Item{Off: 1})
		}},
	}
	broken := map[string]bool{}
	for i, tt := range tests {
		s := busy(t)
		if err := Check(s); err != nil {
			t.Fatal(err)
		}
		tt.fault(s)
		err := Check(s)
		if err == nil || !strings.HasPrefix(err.Error(), "invariant "+tt.name+" is broken: ") {
			t.Errorf("fault %d: got %v, want %s broken", i, err, tt.name)
		}
		broken[tt.name] = true
	}
	for _, inv := range Invariants {
		if !broken[inv.Name] {
			t.Errorf("no fault breaks %s", inv.Name)
		}
	}
}

// retiredIn returns a limit that has just retired.
func retiredIn(s *State) *ledger.Limit {
	s.setVersion(version3)
	s.cluster = strings.Repeat("c", ClusterIDLen)
	s.putBudget(&PutBudget{Budget: budget.Budget{Name: "typo",
		Limits: []budget.Limit{{Metric: "m", Amount: 9, Per: time.Hour}}}})
	l := s.budgets["typo"].states[0]
	s.deleteBudget(&DeleteBudget{Name: "typo"})
	return l
}

// overridden returns the limit of a new budget, with an override for all keys and one for key k.
func overridden(s *State) *ledger.Limit {
	s.putBudget(&PutBudget{Budget: budget.Budget{Name: "over", Keyed: true,
		Limits: []budget.Limit{{Metric: "m", Amount: 9, Per: time.Minute}}}})
	for _, of := range []string{"", "k"} {
		s.setLimit(&SetLimit{Budget: "over", Metric: "m", Amount: 5, Key: of, For: time.Hour})
	}
	return s.budgets["over"].states[0]
}

// manyLeases returns more leases than a session may hold, of a limit that does not exist.
func manyLeases(s *State) (leases []ledger.Lease) {
	for range MaxSessionLeases + 1 {
		s.last.Lease++
		leases = append(leases, ledger.Lease{ID: s.last.Lease, Limit: 1, Amount: 1})
	}
	return leases
}

// TestBrokenBooksStop: Apply panics when it finds the books broken, since the damage would spread.
func TestBrokenBooksStop(t *testing.T) {
	s := busy(t)
	h := s.sessions[2].Leases[0]
	accountOf(s.ledger.Limit(h.Limit), "k").Used = 0
	got := panicOf(func() {
		s.Apply(s.index+1, s.term, Entry{Epoch: s.epoch, Commands: []Command{{Return: &Return{
			Session: 2, Returns: []lease.Return{{Lease: h.ID, Window: h.Window, Amount: 1}}}}}})
	})
	if !strings.Contains(got, "Books is broken at index 4 term 2: lease 4") {
		t.Errorf("got panic %q, want Books", got)
	}
}

func TestApplyRefusesADisorderedLog(t *testing.T) {
	s := New(nil)
	s.Apply(5, 2, Entry{Open: true})
	for _, tt := range []struct{ index, term uint64 }{{5, 2}, {4, 2}, {6, 1}} {
		got := panicOf(func() { s.Apply(tt.index, tt.term, Entry{}) })
		if !strings.HasPrefix(got, "fsm: LogOrder is broken at index ") ||
			!strings.HasSuffix(got, "the last entry was index 5 term 2") {
			t.Errorf("index %d term %d after index 5 term 2: got panic %q", tt.index, tt.term, got)
		}
	}
	if s.Index() != 5 || s.Epoch() != 2 {
		t.Errorf("a refused entry did something: index %d epoch %d", s.Index(), s.Epoch())
	}
}

// TestFarFuture: no arithmetic overflows at the last instant.
func TestFarFuture(t *testing.T) {
	r := openReplicas(t)
	l := budget.Limit{Metric: "m", Amount: 5, Per: budget.MaxPer}
	short := budget.Limit{Metric: "n", Amount: 5, Per: 7 * time.Second}
	other := l
	other.Per--
	got := r.at(t, MaxStamp, put("b", l, short), sessionOn("b", ""),
		Command{Acquire: &lease.Request{Session: 1, Seq: 1, Revision: 1,
			Asks: []lease.Ask{{Limit: 0, Need: 5, Want: 5}, {Limit: 1, Need: 5, Want: 5}}}},
		put("b", other),
		Command{Acquire: &lease.Request{Session: 1, Seq: 2, Revision: 2,
			Asks: []lease.Ask{{Limit: 0, Need: 5, Want: 5}}}})
	for _, g := range got[2].Grants {
		if g.TTL <= 0 || g.TTL > budget.MaxPer {
			t.Errorf("got %+v, want a lease of up to %v", g, budget.MaxPer)
		}
	}
	if d := got[4].Denial; d == nil || d.RetryAfter <= 0 || d.RetryAfter > 2*budget.MaxPer {
		t.Errorf("got %+v, want a denial for up to twice %v", got[4], budget.MaxPer)
	}
}
