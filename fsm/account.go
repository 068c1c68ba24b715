package fsm

import (
	"slices"

	"github.com/leased-io/leased/core/budget"
)

// This file finds the account of a key in a limit, and asks what it has left.

// find returns key's account, and how many windows ago it was last asked. That is 0 unless the
// account outlives its window, or has timed charges. It returns nil if there is none.
func (l *limit) find(key string) (a *budget.Account, ago int) {
	if a := l.accounts.get(key); a != nil {
		return a, 0
	}
	if !l.Lasts() {
		return l.findTimed(key)
	}
	for i, window := range l.past {
		if a := window.get(key); a != nil {
			return a, i + 1
		}
	}
	return nil, 0
}

// moves reports whether an account of a past window that find returned leaves that window when it
// is asked again. That of a sliding limit stays if it has window leases, which count there.
func (l *limit) moves(a *budget.Account) bool { return l.Lasts() || a.Used == 0 }

// addsAccount reports whether asking for key adds an account to the limit.
func (l *limit) addsAccount(key string) bool {
	a, ago := l.find(key)
	return a == nil || ago > 0 && !l.moves(a)
}

// present returns a copy of key's account, as it is at t. A key that has none gets an unused one.
func (l *limit) present(key string, t budget.Instant) budget.Account {
	a, ago := l.find(key)
	return l.advanced(key, a, ago, t)
}

// advanced returns key's account, which find returned, as it is at t.
func (l *limit) advanced(key string, a *budget.Account, ago int, t budget.Instant) budget.Account {
	switch {
	case l.rates.Fill > 0:
		return l.advancedAtKeyRate(key, a, ago, t)
	case a == nil:
		return l.NewAccount(l.pacesOf(key), t)
	case l.Lasts():
		return l.Advance(*a, l.pacesOf(key), l.End(l.window-budget.Window(ago)), t)
	case ago > 0:
		return l.Advance(budget.Account{Peak: a.Peak, Timed: a.Timed}, nil, never, t)
	case len(a.Timed.List) > 0:
		return l.Advance(*a, nil, never, t)
	default:
		return *a
	}
}

// writable returns key's account in the current window, advanced to t, for writing. It creates the
// account, or moves it there from an earlier window.
func (l *limit) writable(key string, t budget.Instant) *budget.Account {
	if a := l.accounts.writable(key); a != nil {
		l.tally.over += a.Charged()
		*a = l.advanced(key, a, 0, t)
		l.tally.over -= a.Charged()
		return a
	}
	a, ago := l.find(key)
	now := l.advanced(key, a, ago, t)
	moves := a != nil && l.moves(a)
	if moves {
		l.tally.over += a.Charged() - now.Charged()
	} else if a != nil {
		l.tally.over += a.Timed.Sum - now.Timed.Sum
		l.past[ago-1].writable(key).Timed = budget.Charges{}
	}
	now.Out, now.Timed = slices.Clone(now.Out), now.Timed.Clone()
	if len(l.past) > 0 {
		if p := l.past[0].get(key); p != nil {
			now.PrevAskers = p.Askers
		}
	}
	now.Tenants = l.carryTenants(key)
	if moves {
		l.current().takeMaker(key, l.past[ago-1])
		l.moveBaseline(key, l.past[ago-1], t)
		l.past[ago-1].remove(key)
	}
	return l.current().put(key, now)
}

// newest returns the latest account of a key for writing, without advancing it, or nil.
func (l *limit) newest(key string) *budget.Account {
	if a := l.accounts.writable(key); a != nil {
		return a
	}
	for _, window := range l.past {
		if a := window.writable(key); a != nil {
			return a
		}
	}
	return nil
}

// current returns the table of the current window, for writing.
func (l *limit) current() *table {
	if l.accounts == nil {
		l.accounts = &table{}
	}
	return l.accounts
}

// left returns what the limit may still grant at t from key's account a, which was advanced to
// then.
func (l *limit) left(a *budget.Account, key string, t budget.Instant) budget.Credits {
	if l.empty() {
		return 0
	}
	return a.Left(l.forKey(key), l.chargedBefore(a, key, t))
}

// chargedBefore returns what counts against key at t beside what is charged to its account a, which
// was advanced to then: charges of earlier windows and of retired limits, less what was credited.
// It may be negative.
func (l *limit) chargedBefore(a *budget.Account, key string, t budget.Instant) budget.Credits {
	sum := l.trailing(key, t) - l.credited(key, t)
	if len(l.replaced) > 0 {
		sum += l.inherited(a, key)
	}
	return sum
}

// opensAt returns when the limit may have need credits for key, whose account a was advanced to t.
// That is at the end of the window, unless the limit's kind says otherwise. A limit that is empty
// opens with its first window that is not.
func (l *limit) opensAt(
	a *budget.Account, key string, need budget.Credits, t budget.Instant,
) budget.Instant {
	need = max(1, need)
	switch {
	case l.Align != "" && (l.empty() || len(l.replaced) == 0):
		return l.alignedOpensAt()
	case l.empty():
		return l.End(l.WindowAt(l.emptyUntil - 1))
	case l.offsetsAt(key, t):
		return l.creditedOpensAt(a, key, need, t)
	case len(l.replaced) > 0:
		return l.correctedOpensAt(a, key, need, t)
	case l.TrailingWindows() > 0:
		return l.trailingOpensAt(a, key, need, t)
	default:
		return l.forKey(key).ReadyAt(*a, need, l.end())
	}
}

// tables returns the accounts of the current window, and then those of the windows before it.
func (l *limit) tables() []*table {
	return append([]*table{l.accounts}, l.past...)
}

// counted returns the tables whose accounts bind something. Those of past windows do not if windows
// are independent: they only tell how many sessions asked.
func (l *limit) counted() []*table {
	all := l.tables()
	if l.Independent() {
		all = all[:1]
	}
	return slices.DeleteFunc(all, func(t *table) bool { return t == nil })
}

// countedAccounts returns how many accounts bind something.
func (l *limit) countedAccounts() (n int) {
	for _, t := range l.counted() {
		n += t.len()
	}
	return n
}
