package ledger

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
)

// A backup has the usage, credits and debts of long limits. It reads them in pages, and the ledger
// may change between pages. Rows are read from the last to the first, because a removal moves the
// last row.

// UsageCursor is a position in the accounts of a budget. The zero value is the beginning.
type UsageCursor struct {
	Limit int // the index in Budget.Limits
	// Serial and Window name a table, of that limit or of a retired one whose charges it counts.
	Serial uint64
	Window budget.Window
	// Row is the last row of that table that was read. Rows are read from the last to the first,
	// because a removal moves the last row.
	Row int
}

// usageTable is a table, and its place in the order in which a backup reads.
type usageTable struct {
	*table
	serial uint64
	window budget.Window
}

func (t usageTable) compare(serial uint64, window budget.Window) int {
	return cmp.Or(cmp.Compare(t.serial, serial), cmp.Compare(t.window, window))
}

// ExportUsage returns the usage of a budget's long limits at now, for at most rows accounts
// starting at cursor. More is false after the last page. An account only moves to tables that are
// read later, so none is missed. It may be returned twice, and the later value is the newer one.
func (ld *Ledger) ExportUsage(
	name string, cursor UsageCursor, rows int, now budget.Instant,
) (page []budget.CarriedUsage, next UsageCursor, more bool) {
	limits := ld.byBudget[name]
	if cursor.Limit < 0 {
		return nil, UsageCursor{}, false
	}
	for ; cursor.Limit < len(limits); cursor = (UsageCursor{Limit: cursor.Limit + 1}) {
		if !limits[cursor.Limit].spec.Long() {
			continue
		}
		l := limits[cursor.Limit].fastViewAt(now)
		for _, t := range l.usageTables() {
			switch t.compare(cursor.Serial, cursor.Window) {
			case -1:
				continue
			case 1:
				cursor.Serial, cursor.Window, cursor.Row = t.serial, t.window, t.len()
			}
			for cursor.Row = min(cursor.Row, t.len()); cursor.Row > 0; cursor.Row-- {
				if rows--; rows < 0 {
					return page, cursor, true
				}
				if u := l.exportKeyUsage(t.rows.Key(int32(cursor.Row-1)), now); len(u.Charges) > 0 {
					u.Limit = cursor.Limit
					page = append(page, u)
				}
			}
		}
	}
	return page, UsageCursor{}, false
}

// usageTables returns the tables of all keys that may have usage, the oldest first. Where every key
// inherits the usage of all earlier keys (templateChanged), a backup cannot list them all, and has
// only those with an account.
func (l *Limit) usageTables() (all []usageTable) {
	add := func(owner *Limit, tables []*table) {
		for age, t := range tables {
			if t.len() > 0 {
				all = append(all, usageTable{t, owner.serial, owner.window - budget.Window(age)})
			}
		}
	}
	addOnlyKey := func(owner *Limit) {
		only := l.newTable()
		only.put("", budget.Account{})
		add(owner, []*table{only})
	}
	for _, p := range l.predecessors {
		switch {
		case !p.templateChanged:
			add(p.limit, p.limit.tables())
		case !l.keyspec.keyed: // its only key inherits the charges of all keys, even without an account
			addOnlyKey(p.limit)
		}
	}
	if l.spec.Independent() {
		add(l, []*table{l.accounts})
	} else {
		add(l, l.tables())
	}
	if len(all) == 0 && l.load != nil && !l.keyspec.keyed { // parts need no account
		addOnlyKey(l)
	}
	slices.SortFunc(all, func(a, b usageTable) int { return a.compare(b.serial, b.window) })
	return all
}

// exportKeyUsage returns the usage of key at now. Leased credits count as used.
func (l *Limit) exportKeyUsage(key string, now budget.Instant) budget.CarriedUsage {
	u, spec, a := budget.CarriedUsage{Key: key}, l.ForKey(key), l.accountAt(key, now)
	add := func(n budget.Credits, until budget.Instant) {
		if n > 0 && until > now {
			u.Charges = append(u.Charges, budget.CarriedCharge{N: min(n, budget.MaxAmount),
				For: min(until.Sub(now), budget.MaxCarriedFor)})
		}
	}
	used := spec.Used(a, l.externalCharges(&a, key, now))
	switch {
	case l.spec.Refills():
		add(used, max(spec.FullAt(a, l.windowEnd()), now.Add(spec.RefillTime(max(0, used)))))
	case l.spec.Concurrent():
		add(used, l.leaseExpiry(now))
	case l.spec.FirstHit:
		add(used, l.firstHitWindowEnd(&a, key, now))
	case l.spec.TrailingWindows() > 0:
		byWindow := l.slidingUsage(a, key, used, now)
		for i, n := range byWindow[:l.spec.TrailingWindows()+1] {
			add(n, l.spec.End(l.window+budget.Window(i)))
		}
	default:
		add(used, l.windowEnd())
		if l.spec.Align != "" {
			u.Window = l.calendarWindow()
		}
	}
	return u
}

// slidingUsage splits what a key has used by the window in which it stops counting, from the
// current one on. What is inherited or leased beyond the current window goes to the last one.
func (l *Limit) slidingUsage(
	a budget.Account, key string, used budget.Credits, now budget.Instant,
) (byWindow [budget.MaxCarried]budget.Credits) {
	last := l.spec.TrailingWindows()
	for until, n := range l.chargeExpiries(a, key) {
		if n = min(n, used); until > now && n > 0 {
			byWindow[min(last, int(l.windowAt(until-1)-l.window))] += n
			used -= n
		}
	}
	byWindow[last] += max(0, used)
	return byWindow
}

// ExportDebts returns the debts in at most n rows before a row, and the row for the next call. Row
// is 0 before the first page and after the last one. The order differs between replicas.
func (ld *Ledger) ExportDebts(row, n int, now budget.Instant) (page []backup.Balance, next int) {
	return exportPage(len(ld.debtTimers.list), row, n, func(i int) backup.Balance {
		t := ld.debtTimers.list[i]
		return t.limit.exportBalance(t.key, now, (*Limit).exportDebt)
	})
}

// ExportCredits is ExportDebts for the unspent credits of fixed windows.
func (ld *Ledger) ExportCredits(row, n int, now budget.Instant) (page []backup.Balance, next int) {
	return exportPage(ld.offsets.list.Len(), row, n, func(i int) backup.Balance {
		o := *ld.offsets.list.Get(i)
		return ld.limits[o.Limit].exportBalance(o.Key, now, (*Limit).exportCredit)
	})
}

// exportPage returns the positive balances of one page of a list.
func exportPage(
	length, row, n int, read func(i int) backup.Balance,
) (page []backup.Balance, next int) {
	if row > 0 {
		length = min(length, row)
	}
	next = max(0, length-n)
	for i := length - 1; i >= next; i-- {
		if b := read(i); b.N > 0 {
			page = append(page, b)
		}
	}
	return page, next
}

// ExportKey appends one key's usage, credits and debts in a budget to a page, even if they are 0.
func (ld *Ledger) ExportKey(page *backup.Page, name, key string, now budget.Instant) {
	for i, l := range ld.byBudget[name] {
		if !l.spec.Long() {
			continue
		}
		u, records := l.fastViewAt(now).exportKeyUsage(key, now), &page.Ledger
		u.Limit = i
		page.Usage = append(page.Usage, backup.Usage{Budget: name, CarriedUsage: u})
		records.Credits = append(records.Credits, l.exportBalance(key, now, (*Limit).exportCredit))
		records.Debts = append(records.Debts, l.exportBalance(key, now, (*Limit).exportDebt))
	}
}

// exportBalance returns a balance of key's account. It is 0 unless l is an active long limit.
func (l *Limit) exportBalance(
	key string, now budget.Instant, read func(*Limit, string, budget.Instant) backup.Balance,
) backup.Balance {
	if l == nil || l.retirement != nil || !l.spec.Long() {
		return backup.Balance{}
	}
	b := read(l.fastViewAt(now), key, now)
	b.Budget, b.Limit, b.Key = l.budget, slices.Index(l.ledger.byBudget[l.budget], l), key
	return b
}

// exportDebt returns the debt of key's account at now.
func (l *Limit) exportDebt(key string, now budget.Instant) backup.Balance {
	b := backup.Balance{N: min(l.debtAt(key, now), budget.MaxAmount),
		For: max(1, l.debts[key].Expires.Sub(now))}
	return l.exportOverspend(b, key, now)
}

// exportCredit returns by how much the credits of key's fixed window exceed its charges at now.
func (l *Limit) exportCredit(key string, now budget.Instant) (b backup.Balance) {
	if !l.spec.Independent() || l.offsetOf(key) == nil {
		return b
	}
	a := l.accountAt(key, now)
	b.N = max(0, -l.spec.Used(a, l.externalCharges(&a, key, now)))
	if b.For = max(1, l.windowEnd().Sub(now)); l.spec.Align != "" {
		b.Window = l.calendarWindow()
	}
	return b
}
