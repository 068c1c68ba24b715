package fsm

import (
	"fmt"
	"maps"
	"slices"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// What a reservation used beyond its cost is owed by the accounts that it was charged to, at most
// one whole limit each. It is charged as soon as credits are left, before anybody is granted any.
// So the first windows in which somebody asks repay it. A limit that is replaced or removed
// forgives it, and from version 7 on it expires if the account stays idle: see debt_expiry.go.

// owed is what one account owes.
type owed struct {
	N budget.Credits `cbor:"1,keyasint"`
	// Session is in whose name it is charged, and Seq the number of charges so far.
	Session lease.SessionID `cbor:"2,keyasint"`
	Seq     uint64          `cbor:"3,keyasint,omitempty"`
	// Expires is when the debt is dropped if it is still there. It is 0 before version 7.
	Expires budget.Instant `cbor:"4,keyasint,omitempty"`
}

type owedItem struct {
	Key  string `cbor:"1,keyasint,omitempty"`
	Owed owed   `cbor:"2,keyasint"`
}

// maxOwing bounds the accounts that owe something before version 7, which forgives all others.
const maxOwing = 100_000

// owe notes that the account of a session owes n more credits of a limit, and charges what it can.
func (s *State) owe(ss *session, l *limit, n budget.Credits) {
	if l == nil || l.gone != nil {
		return
	}
	key := s.keyOf(ss, l)
	o, owes := l.owed[key]
	if !owes {
		if !s.version.has(featureDebtExpiry) && s.owing >= maxOwing {
			return
		}
		s.owing++
		o.Session = s.openDebtor(ss, l, key)
	}
	o.N = min(o.N+n, budget.MaxAmount)
	if s.version.has(featureDebtExpiry) {
		o.N, o.Expires = min(o.N, l.forKey(key).Bound()), l.debtExpiry()
		s.debtTimers.set(l, key, o)
	}
	l.setOwed(key, o)
	s.repay(l, key)
}

// openDebtor gives the debt of an account a session, by which a trace tells of its charges.
func (s *State) openDebtor(ss *session, l *limit, key string) lease.SessionID {
	s.last.Session++
	p := s.budgets[l.budget]
	debtor := &session{ID: s.last.Session, Budget: l.budget}
	for _, label := range ss.labels() {
		if slices.Contains(p.template.Labels(), label.Name) {
			debtor.Labels = append(debtor.Labels, label)
		}
	}
	if _, only := debtor.Labels.Key(); only {
		debtor.Labels = nil
	}
	at := &scope{hierarchy: p.hierarchy, keys: [budget.MaxLevels]string{key}}
	s.emitSession(debtor, at, 0, l)
	return debtor.ID
}

// repay charges what an account owes, as far as credits are left.
func (s *State) repay(l *limit, key string) {
	o, owes := l.owed[key]
	if !owes {
		return
	}
	if o.Expires > 0 && o.Expires <= s.t {
		s.endDebt(l, key, false)
		return
	}
	if l.addsAccount(key) {
		if s.accounts >= s.maxAccounts() {
			return
		}
		s.accounts++
	}
	account := l.writable(key, s.t)
	o.N = min(o.N, l.forKey(key).Bound())
	n := min(o.N, l.left(account, key, s.t))
	if n > 0 {
		s.charge(l, key, account, n, 0)
		l.writtenOff += n
		s.last.Lease++
		o.N, o.Seq = o.N-n, o.Seq+1
		s.emitGrant(&session{ID: o.Session}, o.Seq, l, key, lease.Grant{Lease: s.last.Lease,
			Window: l.window, Amount: n, TTL: l.Until(s.t).Sub(s.t)}, heldLease{})
	}
	if o.N == 0 {
		s.endDebt(l, key, true)
		return
	}
	l.setOwed(key, o)
}

// endDebt removes the debt of an account. Closed is false if the debt has expired.
func (s *State) endDebt(l *limit, key string, closed bool) {
	id := l.owed[key].Session
	l.setOwed(key, owed{})
	s.owing--
	s.debtTimers.stop(id)
	s.emitSessionEnd(&session{ID: id}, closed)
}

// setOwed notes what an account owes, perhaps nothing.
func (l *limit) setOwed(key string, o owed) {
	if l.owedShared {
		l.owed, l.owedShared = maps.Clone(l.owed), false
	}
	if l.owed == nil {
		l.owed = map[string]owed{}
	}
	l.owed[key] = o
	if o.N == 0 {
		delete(l.owed, key)
	}
}

// forgive forgets what the accounts of a limit owe.
func (s *State) forgive(l *limit) {
	for _, key := range slices.Sorted(maps.Keys(l.owed)) {
		s.endDebt(l, key, true)
	}
	l.owed = nil
}

func owedItems(all map[string]owed) (items []owedItem) {
	for _, key := range slices.Sorted(maps.Keys(all)) {
		items = append(items, owedItem{key, all[key]})
	}
	return items
}

func (s *State) readOwed(l *limit, items []owedItem) {
	for _, item := range items {
		l.setOwed(item.Key, item.Owed)
		s.debtTimers.set(l, item.Key, item.Owed)
	}
	s.owing += len(l.owed)
}

// owingOK: what is owed is counted, and no more than a limit can have.
func owingOK(s *State) error {
	owing := 0
	for _, l := range s.limits {
		owing += len(l.owed)
		for key, o := range l.owed {
			if o.N < 1 || o.N > budget.MaxAmount || o.Session > s.last.Session || l.gone != nil {
				return fmt.Errorf("limit %d key %q owes %+v", l.serial, key, o)
			}
		}
	}
	if owing != s.owing || owing > s.mostDebts() {
		return fmt.Errorf("%d accounts owe something, and %d are counted", owing, s.owing)
	}
	return nil
}
