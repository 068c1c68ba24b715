package ledger

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/lease"
)

// A restore imports a backup while every limit is closed. What it imports ages like other charges,
// and matters only after Resume. Records that the ledger already has are skipped, so an import can
// be repeated. The caller has checked that each record fits its budget.

// ImportUsage charges a backup's usage to the limits of a budget. It changes nothing and returns
// false if the accounts might exceed their maximum number, which only versions before 9 have.
func (ld *Ledger) ImportUsage(name string, usage []budget.CarriedUsage) bool {
	limits, added := ld.byBudget[name], 0
	for _, u := range usage {
		if a, _ := limits[u.Limit].findAccount(u.Key); a == nil || a.Used == 0 {
			added += len(u.Charges)
		}
	}
	if ld.accounts+added > ld.maxAccounts() {
		return false
	}
	for _, u := range usage {
		switch l := limits[u.Limit]; {
		case !l.spec.Long() || l.spec.Align != "" && l.calendarWindow() != u.Window:
		case l.spec.Lasts():
			l.importBucketOrSlots(u.Key, u.Charges[0])
		case l.spec.FirstHit:
			l.importFirstHitWindow(u.Key, u.Charges[0])
		default:
			l.moveWindowEnd(u.Charges[0].For)
			l.importWindows(u)
		}
	}
	return true
}

// importBucketOrSlots restores the usage of a token bucket or a concurrency limit.
func (l *Limit) importBucketOrSlots(key string, c budget.CarriedCharge) {
	if l.NeedsAccount(key) {
		l.ledger.accounts++
	}
	spec, a := l.ForKey(key), l.writableAccount(key, l.now())
	spec.Blocked = false
	if !l.spec.Refills() {
		if n := min(c.N, a.Left(spec, 0)); a.Used == 0 && a.Charge(spec, 0, n) {
			l.counters.granted += n
		}
		return
	}
	// The deficit is at most what the bucket refills in c.For.
	empty := budget.Account{}
	refill := spec.Advance(empty, nil, 0, budget.Instant(c.For)).Tokens + 1
	if tokens := max(0, spec.Capacity()-min(c.N, refill)); tokens < a.Tokens {
		a.Tokens, a.Parts = tokens, 0
	}
}

// importWindows restores the usage of a fixed or sliding window. Each charge goes to the earliest
// window that counts for as long as the charge does, or else to the current one.
func (l *Limit) importWindows(u budget.CarriedUsage) {
	trailing := l.spec.TrailingWindows()
	if l.accounts.get(u.Key).UsedIn(budget.Ticks-1) > 0 || l.trailingCharges(u.Key, l.now()) > 0 {
		return
	}
	var byWindow [budget.MaxCarried]budget.Credits
	total := budget.Credits(0)
	for _, c := range u.Charges {
		age := l.ageCountingUntil(l.now().Add(c.For))
		n := min(c.N, budget.MaxAmount-total)
		byWindow[age], total = byWindow[age]+n, total+n
	}
	for age, n := range byWindow[:trailing+1] {
		if n == 0 {
			continue
		}
		a := l.addToWindow(u.Key, age, n)
		a.Peak = max(a.Peak, total)
		l.counters.granted += n
	}
}

// ageCountingUntil returns the age of the earliest window whose charges count until end, or else 0.
func (l *Limit) ageCountingUntil(end budget.Instant) int {
	trailing := l.spec.TrailingWindows()
	if trailing == 0 {
		return 0
	}
	return max(0, trailing-int(l.windowAt(end-1)-l.window))
}

// addToWindow adds spent credits to key's account in the window of some age, and returns it.
func (l *Limit) addToWindow(key string, age int, n budget.Credits) *budget.Account {
	t := l.tableAtAge(age)
	a := t.writable(key)
	if a == nil {
		a = t.put(key, budget.Account{})
		l.ledger.accounts++
	}
	a.Used += n
	if age == 0 {
		l.writtenOff += n
	}
	return a
}

// tableAtAge returns the table that is age windows older than the current one, for writing.
func (l *Limit) tableAtAge(age int) *table {
	if age == 0 {
		return l.currentTable()
	}
	for len(l.past) < age {
		l.past = append(l.past, nil)
	}
	if l.past[age-1] == nil {
		l.past[age-1] = l.newTable()
		l.markChanged()
	}
	return l.past[age-1]
}

// CountsAfterImport returns the Counts with the offsets and debts that ImportBalances may add.
func (ld *Ledger) CountsAfterImport(credits, debts []backup.Balance) Counts {
	n := ld.Counts()
	for _, c := range credits {
		if ld.byBudget[c.Budget][c.Limit].acceptsCredit(c) {
			n.Offsets++
		}
	}
	for _, d := range debts {
		if ld.byBudget[d.Budget][d.Limit].acceptsDebt(d) {
			n.Debts++
		}
	}
	return n
}

// ImportBalances adds a backup's credits and debts. For each new debt it calls openSession, as
// AddDebt does, with the labels of the key. A debt expires no later than a new one would.
func (ld *Ledger) ImportBalances(credits, debts []backup.Balance, openSession SessionOpener) {
	for _, c := range credits {
		if l := ld.byBudget[c.Budget][c.Limit]; l.acceptsCredit(c) {
			l.addExtra(c.Key, c.N)
		}
	}
	for _, b := range debts {
		l := ld.byBudget[b.Budget][b.Limit]
		labels, ok := l.keyspec.template.Match(b.Key)
		if !l.acceptsDebt(b) || !ok && b.Key != "" { // no request can have a key that does not match
			continue
		}
		l.importDebt(b, func() lease.SessionID { return openSession(l, b.Key, labels) })
	}
}

// importDebt adds a backup's debt to the overspend that was reported during the restore, if any.
func (l *Limit) importDebt(b backup.Balance, openSession func() lease.SessionID) {
	ld := l.ledger
	d, hasDebt := l.debts[b.Key]
	d.N, d.Expires = b.N-b.Overspend, ld.now.Add(min(b.For, l.debtExpiry().Sub(ld.now)))
	if l.spec.Align != "" && l.calendarWindow() != b.Window {
		b.Overspend = 0
	}
	if d.N+b.Overspend == 0 {
		return
	}
	if !hasDebt {
		d.Session = openSession()
		ld.debtCount++
	}
	if n := l.overspendOf(d) + b.Overspend; n > 0 {
		d.Imported = true
		l.storeOverspend(b.Key, d, n)
		return
	}
	ld.debtTimers.set(l, b.Key, d)
	l.setDebt(b.Key, d)
}

// acceptsCredit reports whether a credit belongs to the limit's window, and is not imported yet.
func (l *Limit) acceptsCredit(c backup.Balance) bool {
	return l.spec.Long() && l.spec.Independent() && !l.spec.Concurrent() &&
		(l.spec.Align == "" || l.calendarWindow() == c.Window) && l.offsetOf(c.Key) == nil
}

// acceptsDebt reports whether the limit can have a debt, and it is not imported yet.
func (l *Limit) acceptsDebt(d backup.Balance) bool {
	return l.spec.Long() && !l.spec.Concurrent() && l.debts[d.Key].N == 0 && !l.debts[d.Key].Imported
}
