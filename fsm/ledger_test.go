package fsm

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/accounts"
	"github.com/leased-io/leased/fsm/internal/accounttable"
	"github.com/leased-io/leased/fsm/internal/ledger"
)

// The tests of this package compare whole states with models, and plant faults in them. This file
// reaches the ledger's private fields by reflection, so that the ledger exports nothing for tests.

// Bounds of the ledger that the models depend on.
const (
	maxRateHistory       = 16
	maxCarriedCredits    = 100_000
	slotRetriesPerPeriod = 8
)

// accountID identifies an account by its limit's serial number and its key.
type accountID struct {
	limit uint64
	key   string
}

// accountItem and tombstoneItem restate the format of these items of a snapshot.
type (
	accountItem struct {
		Key      string         `cbor:"1,keyasint,omitempty"`
		Account  budget.Account `cbor:"2,keyasint"`
		Creator  uint64         `cbor:"3,keyasint,omitempty"`
		Baseline any            `cbor:"4,keyasint,omitempty"`
	}
	tombstoneItem struct {
		Budget string         `cbor:"1,keyasint"`
		Metric string         `cbor:"2,keyasint"`
		Until  budget.Instant `cbor:"3,keyasint"`
	}
)

// private returns the settable field at a path below root, which is a pointer or a reflect.Value.
func private(root any, path ...string) reflect.Value {
	v, ok := root.(reflect.Value)
	if !ok {
		v = reflect.ValueOf(root)
	}
	for _, name := range path {
		f := reflect.Indirect(v).FieldByName(name)
		v = reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
	}
	return v
}

// field returns a pointer to the field at a path below root.
func field[T any](root any, path ...string) *T {
	return private(root, path...).Addr().Interface().(*T)
}

// itemOf returns the snapshot item of a limit.
func itemOf(l *ledger.Limit) ledger.LimitItem {
	snap := l.Snapshot(false)
	_, item := snap.Item()
	return item
}

// closure returns a pointer to the time until which a limit is closed.
func closure(l *ledger.Limit) *budget.Instant { return field[budget.Instant](l, "closedUntil") }

func sampledAccounts(s *State) map[uint64]int {
	return *field[map[uint64]int](s.ledger, "sampledAccounts")
}

// ownedTable returns the ID and the keys of the table that a limit owns from version 10 on.
func ownedTable(l *ledger.Limit) (id uint64, keys []string) {
	if private(l, "table").IsNil() || *field[*ledger.Limit](l, "table", "owner") != l {
		return 0, nil
	}
	rows := field[accounttable.Table](l, "table", "Table")
	for row := range int32(rows.Len()) {
		keys = append(keys, rows.Key(row))
	}
	return *field[uint64](l, "table", "id"), keys
}

// tableView shows the accounts of one window, up to version 9. They are read-only.
type tableView struct {
	table      reflect.Value
	accounts   map[string]*budget.Account
	timedUntil budget.Instant
}

// tablesOf returns the table of a limit's current window, followed by those of past windows.
func tablesOf(l *ledger.Limit) []tableView {
	tables := []tableView{{table: private(l, "accounts")}}
	for _, table := range private(l, "past").Seq2() {
		tables = append(tables, tableView{table: table})
	}
	for i := range tables {
		t := &tables[i]
		if t.table.IsNil() {
			continue
		}
		t.accounts = map[string]*budget.Account{}
		t.timedUntil = *field[budget.Instant](t.table, "timedUntil")
		rows := field[accounts.Table](t.table, "rows")
		for row := range int32(rows.Len()) {
			t.accounts[rows.Key(row)] = rows.Read(row, new(budget.Account))
		}
	}
	return tables
}

// item returns the snapshot item of key's account.
func (t tableView) item(key string) accountItem {
	item := accountItem{Key: key, Account: *t.accounts[key],
		Creator: (*field[map[string]uint64](t.table, "creators"))[key]}
	if b := private(t.table, "baselines").MapIndex(reflect.ValueOf(key)); b.IsValid() {
		item.Baseline = b.Interface()
	}
	return item
}

// accountOf returns key's account in the current window for writing, or nil.
func accountOf(l *ledger.Limit, key string) *budget.Account {
	if private(l, "accounts").IsNil() {
		return nil
	}
	rows := field[accounts.Table](l, "accounts", "rows")
	if row, ok := rows.Find(key); ok {
		return rows.Writable(row)
	}
	return nil
}

// openAccount returns key's account in the current window for writing, and creates it if necessary.
func openAccount(l *ledger.Limit, key string) *budget.Account {
	l.AddAccount(key, 0)
	l.CountHolder(key, nil)
	return accountOf(l, key)
}

// timedCharges returns the number of timed charges that still count at t in a limit without keys.
func timedCharges(l *ledger.Limit, t budget.Instant) int {
	for _, table := range tablesOf(l) {
		if a := table.accounts[""]; a != nil {
			return len(l.Spec().Advance(*a, nil, never, t).Timed.List)
		}
	}
	return 0
}

// predecessorsOf returns the retired limits that l counts, and whether any has another
// key template.
func predecessorsOf(l *ledger.Limit) (all []*ledger.Limit, templateChanged bool) {
	for _, p := range private(l, "predecessors").Seq2() {
		all = append(all, *field[*ledger.Limit](p, "retirement", "limit"))
		templateChanged = templateChanged || *field[bool](p, "templateChanged")
	}
	return all, templateChanged
}

// tombstonesOf returns the tombstones by budget and metric.
func tombstonesOf(s *State) (all []tombstoneItem) {
	for name, until := range private(s.ledger, "tombstones").Seq2() {
		all = append(all, tombstoneItem{name.FieldByName("budget").String(),
			name.FieldByName("metric").String(), budget.Instant(until.Int())})
	}
	slices.SortFunc(all, func(a, b tombstoneItem) int {
		return cmp.Or(cmp.Compare(a.Budget, b.Budget), cmp.Compare(a.Metric, b.Metric))
	})
	return all
}

func addTombstone(s *State, budgetName, metric string, until budget.Instant) {
	tombstones := private(s.ledger, "tombstones")
	name := reflect.New(tombstones.Type().Key())
	*field[string](name, "budget"), *field[string](name, "metric") = budgetName, metric
	tombstones.SetMapIndex(name.Elem(), reflect.ValueOf(until))
}
