package ledger

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/accounts"
	"github.com/leased-io/leased/fsm/internal/cow"
)

// directV9 is the memory of a Direct before version 10.
type directV9 struct {
	// scratch and timed are the memory of afterConfirmation.
	scratch budget.Account
	timed   []budget.Out
	cached  cachedAccount
}

func (d *directV9) release() {
	if d != nil {
		*d = directV9{timed: d.timed}
	}
}

// cachedAccount is the account that a Direct has read last. The steps of a decision share it, so
// that they look the account up, unpack it and advance it once.
type cachedAccount struct {
	// The other fields describe key if valid is set, and the limit's directWrites equals writes. Two
	// sessions of a batch may charge the same limit, each through its own Direct.
	key    string
	valid  bool
	writes uint64

	at     location
	stored *budget.Account // what is stored there, or nil
	spec   budget.Limit    // ForKey(key)
	// account is stored, advanced to the time of the decisions. Left is what it can grant after it has
	// repaid its debt.
	account budget.Account
	left    budget.Credits
	buf     accounts.Buffer
}

// load returns key's account. The result is valid until the next call.
func (d *Direct) load(key string) *cachedAccount {
	c := &d.v9.cached
	if c.valid && c.writes == d.directWrites && c.key == key {
		return c
	}
	c.key, c.valid, c.writes = key, true, d.directWrites
	if c.at, c.stored = d.locate(key), nil; c.at.table != nil {
		c.stored = c.at.table.rows.ReadInto(c.at.row, &c.buf)
	}
	c.spec = d.ForKey(key)
	c.account = d.advanceAccount(key, c.stored, c.at.age, d.at)
	c.left = max(0, d.remaining(&c.account, key, d.at)-d.debtAt(key, d.at))
	return c
}

// writable is writableAccount for a result of load.
func (d *Direct) writable(c *cachedAccount) *budget.Account {
	if c.at.table == nil || c.at.age > 0 {
		a := d.createAccount(c.key, c.stored, c.at, c.account, d.at)
		c.at = location{table: d.accounts, row: int32(d.accounts.len() - 1)}
		return a
	}
	d.accounts.rows.Writable(c.at.row)
	return d.writableAccount(c.key, d.at)
}

// recordCharge updates the cache after a, a result of writable, was charged n credits.
func (d *Direct) recordCharge(c *cachedAccount, a *budget.Account, n budget.Credits) {
	d.directWrites++
	c.writes, c.stored, c.account, c.left = d.directWrites, a, *a, c.left-n
}

func (l *Limit) prefetchV9(keys *cow.Prefetcher) {
	if l.accounts != nil {
		l.accounts.rows.Prefetch(keys, true)
	}
	independent := l.spec.Independent()
	for _, tbl := range l.past {
		if tbl != nil && (!independent || tbl.hasHolders()) {
			tbl.rows.Prefetch(keys, false)
		}
	}
}
