package ledger

import (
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

// Scanners returns the scanners of the limit's accounts at now. A retired limit has none.
func (l *Limit) Scanners(now budget.Instant) []Scanner {
	switch {
	case l.retirement != nil:
		return nil
	case l.table == nil:
		return l.scannersV9(now)
	}
	return []Scanner{{limit: l}}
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
	if s.table != nil {
		s.rankV9(from, to, now, filter, visit)
		return
	}
	l := s.limit.viewAt(now)
	var v view
	for i := from; i < to; i++ {
		v.loadRow(l, s.Key(i), int32(i), 0, max(now, l.now()))
		if used := v.used(); filter(v.key, used) {
			visit(v.key, used)
		}
	}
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
