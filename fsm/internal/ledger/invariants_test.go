package ledger

import (
	"reflect"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// TestInvariantsCanBreak plants faults in the ledger's own state. Package fsm plants those that
// involve sessions.
func TestInvariantsCanBreak(t *testing.T) {
	type state struct {
		*fixture
		window, sliding *Limit // with a lease each; that of sliding is timed
		retired         *retirement
	}
	tests := []struct {
		invariant string
		fault     func(s state)
	}{
		{"TypeOK", func(s state) { s.unaligned = append(s.unaligned, s.window) }},
		{"TypeOK", func(s state) { s.limits[99] = s.window }},
		{"TypeOK", func(s state) { delete(s.limits, s.window.serial) }},
		{"TypeOK", func(s state) { s.window.heapIndex = 99 }},
		{"TypeOK", func(s state) { s.window.accounts.put("", budget.Account{}) }},
		{"TypeOK", func(s state) { s.window.tableAtAge(1).put("\n", budget.Account{}) }},
		{"OneWindow", func(s state) { s.window.window++ }},
		{"Overrides", func(s state) {
			s.window.setDefaultOverride(s.window.spec, s.window.NewOverride(nil, "", 0, 0, 0))
		}},
		{"Credits", func(s state) { s.offsets.byExpiry = append(s.offsets.byExpiry, nil) }},
		{"TimedCharges", func(s state) { s.sliding.timedUntil-- }},
		{"TimedCharges", func(s state) { s.sliding.accounts.timedUntil-- }},
		{"TimedCharges", func(s state) { s.sliding.timedUntil *= 99 }},
		{"TimedCharges", func(s state) { // a later account hides the charge
			s.sliding.past, s.sliding.accounts = []*table{s.sliding.accounts}, nil
			s.sliding.currentTable().put("k", budget.Account{})
			s.accounts++
		}},
		{"Books", func(s state) { s.window.writtenOff++ }},
		{"Books", func(s state) { s.window.writtenOff-- }},
		{"Books", func(s state) {
			s.window.accounts.removeKey("k")
			s.accounts--
		}},
		{"TimedBooks", func(s state) { s.sliding.counters = counters{} }},
		{"Audited", func(s state) { addToField(s.window.accounts, "usedSum") }},
		{"Audited", func(s state) { addToField(s.sliding.accounts, "timedSum") }},
		{"StartsEmpty", func(s state) { s.sliding.closedUntil = never }},
		{"StartsEmpty", func(s state) { s.window.closedUntil = s.window.windowEnd() }},
		{"GravesInFuture", func(s state) { s.tombstones[limitName{"b", "m"}] = s.now }},
		{"GravesInFuture", func(s state) {
			s.tombstones[limitName{"b", "m"}], s.purgeAt = s.now.Add(MaxMemory+1), 0
		}},
		{"Retired", func(s state) { s.retired.leaseExpiry = s.now }},
		{"Retired", func(s state) { s.retired.lastSerial = 0 }},
		{"Retired", func(s state) {
			s.retiredByName[limitName{"deleted", "m"}] = []*Limit{s.retired.limit, s.window}
		}},
		{"Retired", func(s state) { s.retired.limit.retirement = &retirement{} }},
		{"Retired", func(s state) { s.retired.limit.latestAccount("k").Settle(9, 9, 9) }},
		{"Retired", func(s state) { s.retired.total = &budget.Account{Used: 9} }},
		{"Owing", func(s state) { s.window.restoreDebts([]debtItem{{"k", debt{N: -1}}}) }},
		{"DebtsExpire", func(s state) { s.debtTimers.set(nil, "", debt{Expires: 1}) }},
		{"DebtsExpire", func(s state) {
			s.rules.DebtExpiry = false
			s.window.restoreDebts([]debtItem{{"k", debt{N: 1, Expires: 1}}})
		}},
		{"Makers", func(s state) {
			s.rules.AccountQuotas = false
			s.window.recordCreator("k", 7)
		}},
	}
	for i, tt := range tests {
		f := newFixture(t)
		s := state{fixture: f, window: f.put("b", budget.KindWindow, time.Minute),
			sliding: f.put("sliding", budget.KindSliding, time.Minute)}
		f.grant(s.window, 10, 0)
		f.grant(s.sliding, 60, time.Hour)
		old := f.put("deleted", budget.KindWindow, time.Hour)
		old.AddAccount("k", 0)
		old.CountHolder("k", nil)
		f.Delete("deleted")
		s.retired = old.retirement
		f.wantAvailable("before the fault", s.window, 90)

		tt.fault(s)
		if got, err := f.broken(); got != tt.invariant {
			t.Errorf("fault %d: got %q (%v), want %s broken", i, got, err, tt.invariant)
		}
	}
}

// addToField adds 1 to a private running sum of a table's rows.
func addToField(t *table, name string) {
	*(*budget.Credits)(reflect.ValueOf(&t.rows).Elem().FieldByName(name).Addr().UnsafePointer())++
}
