package ledger

import (
	"iter"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/accounts"
)

// table has the accounts of one window of a limit, by key. A nil table is empty and read-only.
//
// An account that a method returns is valid until the table is next modified for another key. One
// that is returned for reading may be a copy, which does not show later writes.
type table struct {
	rows accounts.Table
	// owner is the limit that counts the table's memory. It is nil until that limit's next recount.
	owner *Limit
	// creators has the clients that created the accounts, for a sample of the keys.
	creators map[string]uint64
	// baselines has the baselines of token buckets whose keys' settings changed recently. The values
	// are immutable.
	baselines map[string]*baseline
	// timedUntil is the latest expiry of any timed charge that the table has had. It is 0 if there was
	// none, or if the table is empty.
	timedUntil budget.Instant
}

// newTable returns an empty table for the limit's accounts.
func (l *Limit) newTable() *table {
	step := budget.Instant(1)
	if l.spec.Timed() && l.spec.Span() >= time.Microsecond { // a damaged snapshot may have any span
		step = l.spec.RoundExpiry(1)
	}
	if l.ledger.readOnly {
		return &table{rows: accounts.NewReadOnlyTable(step)}
	}
	return &table{rows: accounts.NewTable(step)}
}

func (t *table) len() int {
	if t == nil {
		return 0
	}
	return t.rows.Len()
}

// windowTotal returns the sum of the accounts' window charges (Account.Used).
func (t *table) windowTotal() (used budget.Credits) {
	if t != nil {
		used, _ = t.rows.Totals()
	}
	return used
}

// timedTotal returns the sum of the accounts' timed charges.
func (t *table) timedTotal() (timed budget.Credits) {
	if t != nil {
		_, timed = t.rows.Totals()
	}
	return timed
}

// hasHolders reports whether any account may have counted a holder (Account.Askers).
func (t *table) hasHolders() bool { return t != nil && t.rows.HasHolders() }

// setHint sets the row that the next lookup tries first.
func (t *table) setHint(row int32) {
	if t != nil {
		t.rows.SetHint(row)
	}
}

// findRow returns the row of a key.
func (t *table) findRow(key string) (row int32, ok bool) {
	if t != nil {
		row, ok = t.rows.Find(key)
	}
	return row, ok
}

// get returns key's account for reading, or nil. It is inlined, so that the buffer is on the
// caller's stack.
func (t *table) get(key string) *budget.Account { return t.read(key, new(budget.Account)) }

// read is get with a buffer, which it may return.
func (t *table) read(key string, buf *budget.Account) *budget.Account {
	if row, ok := t.findRow(key); ok {
		return t.rows.Read(row, buf)
	}
	return nil
}

// writable returns key's account for writing, or nil.
func (t *table) writable(key string) *budget.Account {
	if row, ok := t.findRow(key); ok {
		t.owner.markChanged()
		return t.rows.Writable(row)
	}
	return nil
}

// put adds the account of a key that has none. The table copies the key and the account's slices,
// and takes ownership of its pointers.
func (t *table) put(key string, a budget.Account) *budget.Account {
	t.owner.markChanged()
	t.timedUntil = max(t.timedUntil, a.Timed.Last(), a.Timed.Rounding().Until)
	return t.rows.Put(key, &a)
}

// removeRow removes key's account, which is in a row.
func (t *table) removeRow(key string, row int32) {
	delete(t.creators, key)
	delete(t.baselines, key)
	if t.rows.Remove(row); t.rows.Len() == 0 {
		t.timedUntil = 0
	}
}

// all yields the accounts for reading, in row order. Each is valid until the next one is yielded.
func (t *table) all() iter.Seq2[string, *budget.Account] {
	if t == nil {
		return func(func(string, *budget.Account) bool) {}
	}
	return t.rows.All()
}

// countAccount is AddAccount before version 10, for a key that needs an account.
func (l *Limit) countAccount(key string, creator uint64) {
	l.ledger.accounts++
	l.countNewBytes(key)
	if creator != 0 {
		l.recordCreator(key, creator)
	}
}

func (l *Limit) recordCreator(key string, client uint64) {
	l.currentTable().setCreator(key, client)
	l.countCreator(client, 1)
}

// copyCreator copies the creator of key's account, which is moving here from another table.
func (t *table) copyCreator(key string, from *table) {
	if client, known := from.creators[key]; known {
		t.setCreator(key, client)
	}
}

// currentTable returns the table of the current window, and creates it if necessary.
func (l *Limit) currentTable() *table {
	if l.accounts == nil {
		l.accounts = l.newTable()
		l.markChanged()
	}
	return l.accounts
}

// countNewBytes counts the account that key is about to get.
func (l *Limit) countNewBytes(key string) {
	l.addBytes(accounts.NewAccountBytes(key))
	l.markChanged()
}
