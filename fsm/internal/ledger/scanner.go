package ledger

import (
	"math"
	"slices"

	"github.com/leased-io/leased/budget"
)

// Scanner reads the accounts of one window that count against a limit. It stays valid
// while the ledger changes, so a caller can scan it in steps and release its lock in between. A
// removal moves the last row to a lower index, so a scan from the last row to the first misses no
// account.
type Scanner struct {
	limit *Limit
	table *table
}

// Scanners returns scanners for the tables that count against the limit at now, newest first,
// followed by those of its predecessors. A retired limit has none.
func (l *Limit) Scanners(now budget.Instant) (all []Scanner) {
	if l.retirement != nil {
		return nil
	}
	if l.table != nil {
		return []Scanner{{limit: l}}
	}
	tables := l.viewAt(now).activeTables()
	for _, old := range l.predecessors {
		if !old.templateChanged {
			tables = append(tables, old.limit.activeTables()...)
		}
	}
	for _, t := range tables {
		all = append(all, Scanner{l, t})
	}
	return all
}

// Len returns the number of rows. It is 0 once the limit has retired.
func (s Scanner) Len() int {
	switch {
	case s.limit.retirement != nil, s.table != nil && s.limit.table != nil: // it was converted
		return 0
	case s.table == nil:
		return s.limit.table.Len()
	}
	return s.table.len()
}

// Key returns the key of a row.
func (s Scanner) Key(row int) string {
	if s.table == nil {
		return s.limit.table.Key(int32(row))
	}
	return s.table.rows.Key(int32(row))
}

// Rank calls visit with the usage at now of the keys in the rows from..to-1. It skips a key if
// filter rejects an upper bound of its usage, which is cheaper to compute. A key may be visited
// from several tables, and the largest of its values is its usage.
func (s Scanner) Rank(
	from, to int, now budget.Instant,
	filter func(key string, used budget.Credits) bool, visit func(key string, used budget.Credits),
) {
	l := s.limit.viewAt(now)
	if s.table == nil {
		var v view
		for i := from; i < to; i++ {
			v.loadRow(l, s.Key(i), int32(i), 0, max(now, l.now()))
			if used := v.used(); filter(v.key, used) {
				visit(v.key, used)
			}
		}
		return
	}
	age := slices.Index(l.tables(), s.table)
	for i := from; i < to; i++ {
		var a, buf budget.Account
		key, stored := s.Key(i), s.table.rows.Read(int32(i), &buf)
		switch inherits := age < 0 || len(l.predecessors) > 0 || l.load != nil; {
		case inherits && filter(key, math.MaxInt64):
			a = l.accountAt(key, now)
		case !inherits && filter(key, l.usageUpperBound(key, stored, now)):
			a = l.advanceAccount(key, stored, age, now)
		default:
			continue
		}
		visit(key, l.reportedUsage(&a, key, now))
	}
}

// usageUpperBound bounds the usage of an account at now, without advancing the account.
func (l *Limit) usageUpperBound(key string, a *budget.Account, now budget.Instant) budget.Credits {
	if !l.spec.Refills() {
		return a.Charged() + l.trailingCharges(key, now)
	}
	burst := l.ForKey(key).Capacity()
	if l.missedDrain(a) {
		return burst
	}
	// Since its last use, the bucket has lost the tokens that did not fit into its smallest burst.
	smallest := burst
	for _, p := range ratesAfter(l.keyRateHistory(key), a.At) {
		smallest = min(smallest, p.Burst)
	}
	return burst - min(a.Tokens, smallest-a.Charged())
}

// Visit calls visit with the usage at now and the positive bound of each matching key in the rows
// from..to-1, last row first. It skips unused accounts, and keys that have a newer row.
func (s Scanner) Visit(
	from, to int, now budget.Instant,
	match func(key string) bool, visit func(key string, used, bound budget.Credits),
) {
	l := s.limit.viewAt(now)
	var v view
	for i := to - 1; i >= from; i-- {
		switch key := s.Key(i); {
		case !match(key):
		case s.table != nil:
			l.visitRow(s.table, int32(i), key, now, visit)
		default:
			v.loadRow(l, key, int32(i), 0, max(now, l.now()))
			if used := v.used(); used > 0 {
				limit := accountLimit(&v.spec, v.row.RequestAmount)
				visit(key, used, limit.Capacity())
			}
		}
	}
}

// visitRow visits the account of a row, unless it is unused or its key has a newer row.
func (l *Limit) visitRow(
	tbl *table, row int32, key string, now budget.Instant,
	visit func(key string, used, bound budget.Credits),
) {
	var latest *budget.Account
	age := 0
	if tbl == l.accounts {
		latest = tbl.rows.Read(row, new(budget.Account))
	} else if latest, age = l.findAccount(key); latest != nil && (age == 0 || l.past[age-1] != tbl) {
		return
	}
	a, spec := l.advanceAccount(key, latest, age, now), l.ForKey(key)
	if used := l.reportedUsage(&a, key, now); used > 0 {
		if n := a.RequestAmount(); n > 0 && !spec.Lasts() {
			spec.Amount = min(spec.Amount, n)
		}
		visit(key, used, max(1, spec.Capacity()))
	}
}
