package ledger

import (
	"math"
	"slices"

	"github.com/leased-io/leased/budget"
)

// scannersV9 returns scanners for the tables that count against the limit at now, newest first,
// followed by those of its predecessors.
func (l *Limit) scannersV9(now budget.Instant) (all []Scanner) {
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

func (s Scanner) rankV9(
	from, to int, now budget.Instant,
	filter func(key string, used budget.Credits) bool, visit func(key string, used budget.Credits),
) {
	l := s.limit.viewAt(now)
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
