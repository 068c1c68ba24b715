package ledger

import (
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/cow"
	"github.com/leased-io/leased/lease"
)

// accountID identifies an account by its limit's serial number and its key.
type accountID struct {
	limit uint64
	key   string
}

// findAccount returns key's account, or nil, and its age: the number of windows since it was last
// used. The age is 0 unless the account outlives its window or has timed charges.
func (l *Limit) findAccount(key string) (a *budget.Account, age int) {
	return l.readLatest(key, new(budget.Account)) // inlined, like table.get
}

// readLatest is findAccount with a buffer, which it may return.
func (l *Limit) readLatest(key string, buf *budget.Account) (a *budget.Account, age int) {
	if at := l.locate(key); at.table != nil {
		return at.table.rows.Read(at.row, buf), at.age
	}
	return nil, 0
}

// location is where an account is stored. It is valid until its table is next modified. The zero
// value means that there is no account.
type location struct {
	table *table
	row   int32
	age   int
}

// locate returns the location of the account that findAccount returns. Unless accounts outlive
// their window, it searches only those past windows that have had timed charges. The result does
// not depend on what is charged, so that a return never makes a request need a new account after
// its spent reports were taken.
func (l *Limit) locate(key string) location {
	if row, ok := l.accounts.findRow(key); ok {
		return location{l.accounts, row, 0}
	}
	if len(l.past) == 0 {
		return location{}
	}
	lasts, hash := l.spec.Lasts(), cow.HashOf(key)
	probe := hash.Probe()
	for i, tbl := range l.past {
		if tbl == nil || !lasts && tbl.timedUntil == 0 || !tbl.rows.MayHave(probe) {
			continue
		}
		if row, ok := tbl.rows.FindHashed(key, hash); ok {
			return location{tbl, row, i + 1}
		}
	}
	return location{}
}

// migrates reports whether an account that findAccount returned from a past window moves to the
// current one when it is used. A sliding limit's account stays if it has window charges, which
// count there.
func (l *Limit) migrates(a *budget.Account) bool { return l.spec.Lasts() || a.Used == 0 }

func (l *Limit) needsAccountV9(key string) bool {
	if _, ok := l.accounts.findRow(key); ok {
		return false
	}
	a, _ := l.findAccount(key)
	return a == nil || !l.migrates(a)
}

// accountAt returns a copy of key's account, advanced to t. It returns an unused account if key has
// none.
func (l *Limit) accountAt(key string, t budget.Instant) budget.Account {
	a, age := l.findAccount(key)
	return l.advanceAccount(key, a, age, t)
}

// advanceAccount returns the account that findAccount returned, advanced to t.
func (l *Limit) advanceAccount(
	key string, a *budget.Account, age int, t budget.Instant,
) budget.Account {
	switch {
	case l.rates.Fill > 0:
		return l.advanceAtKeyRate(key, a, age, t)
	case len(l.rateHistory) > 0 || a != nil && a.Size != nil || a == nil && l.mayInheritBucket():
		return l.advanceBucketAt(key, &l.spec, a, l.spec.End(l.window-budget.Window(age)), t)
	case a == nil:
		return l.spec.NewAccount(l.effectiveRates(key), t)
	case l.spec.Lasts():
		return l.spec.Advance(*a, l.effectiveRates(key), l.spec.End(l.window-budget.Window(age)), t)
	case age > 0:
		return l.spec.Advance(budget.Account{Peak: a.Peak, Timed: a.Timed, At: a.At, Parts: a.Parts},
			nil, never, t)
	case len(a.Timed.List) > 0:
		return l.spec.Advance(*a, nil, never, t)
	default:
		return *a
	}
}

// writableAccount returns key's account in the current window, advanced to t, for writing. It
// creates the account, or moves it there from an earlier window. The caller counts a new account.
func (l *Limit) writableAccount(key string, t budget.Instant) *budget.Account {
	if a := l.accounts.writable(key); a != nil {
		l.counters.dropped += a.Charged()
		*a = l.advanceAccount(key, a, 0, t)
		l.counters.dropped -= a.Charged()
		return a
	}
	var a *budget.Account
	at := l.locate(key)
	if at.table != nil {
		a = at.table.rows.Read(at.row, new(budget.Account))
	}
	return l.createAccount(key, a, at, l.advanceAccount(key, a, at.age, t), t)
}

// createAccount stores cur as key's account in the current window, which has none. It is the result
// of advancing a to t. That is key's account at a location in an earlier window, or nil.
func (l *Limit) createAccount(
	key string, a *budget.Account, at location, cur budget.Account, t budget.Instant,
) *budget.Account {
	migrates := a != nil && l.migrates(a)
	if migrates {
		l.counters.dropped += a.Charged() - cur.Charged()
	} else if a != nil {
		l.counters.dropped += a.Timed.Sum - cur.Timed.Sum
		cur.Timed = cur.Timed.Clone()
		at.table.rows.Writable(at.row).Timed = budget.Charges{}
	}
	if at.age == 1 {
		cur.PrevAskers = a.Askers // the holder count of the previous window
	} else if len(l.past) > 0 && l.past[0].hasHolders() {
		if p := l.past[0].get(key); p != nil {
			cur.PrevAskers = p.Askers
		}
	}
	cur.Tenants = l.carryTenants(key)
	stored := l.currentTable().put(key, cur)
	if l.spec.FirstHit {
		l.retainTimed(cur.At) // its window may have no charges
	}
	if migrates {
		l.accounts.copyCreator(key, at.table)
		l.moveBaseline(key, at.table, t)
		at.table.removeRow(key, at.row)
	}
	return stored
}

// latestAccount returns key's latest account for writing, without advancing it, or nil.
func (l *Limit) latestAccount(key string) *budget.Account {
	if a := l.accounts.writable(key); a != nil {
		return a
	}
	for _, tbl := range l.past {
		if a := tbl.writable(key); a != nil {
			return a
		}
	}
	return nil
}

// accountInWindow returns key's account in a window that still counts, for writing.
func (l *Limit) accountInWindow(w budget.Window, key string) *budget.Account {
	if w == l.window {
		return l.accounts.writable(key)
	}
	return l.past[l.window-w-1].writable(key)
}

// remaining returns what key's account a, which was advanced to t, can grant at t.
func (l *Limit) remaining(a *budget.Account, key string, t budget.Instant) budget.Credits {
	if l.Closed() || l.isStale(t) {
		return 0
	}
	if l.load != nil {
		return max(0, a.Left(l.ForKey(key), l.externalCharges(a, key, t))-l.load.At(t).Reserved)
	}
	return a.Left(l.ForKey(key), l.ordinaryCharges(a, key, t))
}

// externalCharges returns the charges against key at t that are stored outside its account a: those
// of earlier windows, retired limits and parts, minus credit offsets. The account must be advanced
// to t. The result may be negative.
func (l *Limit) externalCharges(a *budget.Account, key string, t budget.Instant) budget.Credits {
	return l.ordinaryCharges(a, key, t) + l.partsCharged(t)
}

// ordinaryCharges is externalCharges without parts.
func (l *Limit) ordinaryCharges(a *budget.Account, key string, t budget.Instant) budget.Credits {
	sum := l.trailingCharges(key, t) - l.offsetAmount(key, t)
	if len(l.predecessors) > 0 {
		sum += l.inheritedTotal(a, key)
	}
	return sum
}

// carryTenants removes the tenants of key's account from the latest past window that has any, and
// returns them advanced to the current window.
func (l *Limit) carryTenants(key string) (tenants *budget.Tenants) {
	if l.sharing == nil {
		return nil
	}
	for age, tbl := range l.past {
		if prev := tbl.get(key); prev == nil || prev.Tenants == nil {
			continue
		}
		prev := tbl.writable(key)
		tenants, prev.Tenants = prev.Tenants, nil
		if l.ledger.rules.SmoothedDemand {
			tenants.SmoothDemand(l.spec)
		}
		for range age + 1 {
			if tenants = tenants.Next(l.spec); tenants == nil {
				return nil
			}
		}
		return tenants
	}
	return nil
}

// recordAmount records the amount of a request that charges a, or 0 if the request has none.
func (l *Limit) recordAmount(a *budget.Account, amount budget.Credits) {
	if l.ledger.rules.RecordedAmounts && !l.spec.Lasts() {
		a.SetRequestAmount(amount)
	}
}

// drain limits key's account to what its bucket has refilled since keyRates.DrainedAt.
func (l *Limit) drain(key string, a *budget.Account) {
	drained := budget.Account{At: l.rates.DrainedAt}
	ceiling := l.ForKey(key).Advance(drained, l.effectiveRates(key), 0, a.At)
	if ceiling.Tokens < a.Tokens || ceiling.Tokens == a.Tokens && ceiling.Parts < a.Parts {
		a.Tokens, a.Parts = ceiling.Tokens, ceiling.Parts
	}
}

// missingChargeMessage returns the panic message for n credits of a lease that its account lacks.
func (l *Limit) missingChargeMessage(id lease.ID, n budget.Credits) string {
	return l.ledger.violation("Books",
		fmt.Sprintf("lease %d of %d is not charged to limit %d", id, n, l.serial))
}
