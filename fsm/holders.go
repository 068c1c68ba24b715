package fsm

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// Holder is a session, and what it was leased and may still spend.
type Holder struct {
	Session  lease.SessionID
	Budget   string
	Labels   budget.Labels
	Touched  budget.Instant // when its last command took effect
	Accounts []AccountKey   // those with keys that it draws on
	Holdings []Holding      // at most one for each limit
	// Client is the name that the process authenticated with. Program and Host are those of its
	// Source. Each is empty if it is not known.
	Client, Program, Host string
}

// Holding is what a session has of one account.
type Holding struct {
	AccountKey
	Limit  budget.Limit
	Amount budget.Credits
	Until  budget.Instant // when the last of its leases ends

	serial uint64
}

// AccountKey names the accounts that a budget has for a key, which is empty if it has no keys.
type AccountKey struct{ Budget, Key string }

// RecentSessions returns the sessions that were active last, the latest first, at most most.
func (s *State) RecentSessions(most int) []lease.SessionID {
	ids := make([]lease.SessionID, 0, min(most, len(s.sessions)))
	for ss := s.lru.newest; ss != nil && len(ids) < most; ss = ss.older {
		ids = append(ids, ss.ID)
	}
	return ids
}

// SessionsAmong returns those of the sessions at places from to from+most-1 that are wanted. Their
// places are below the number of all, in no order that means anything. A session that ends leaves
// its place to another one. Wanted must not keep the labels.
func (s *State) SessionsAmong(
	from, most int, wanted func(of string, labels budget.Labels) bool,
) (ids []lease.SessionID) {
	key := budget.Labels{{Name: "key"}} // of whichever session has only that
	for at := from; at < min(from+most, s.lru.list.Len()); at++ {
		ss, labels := *s.lru.list.Get(at), key
		if key[0].Value = ss.Key; ss.Key == "" {
			labels = ss.Labels
		}
		if wanted(ss.Budget, labels) {
			ids = append(ids, ss.ID)
		}
	}
	return ids
}

// Holder returns what a session has at now, or false if there is no such session.
func (s *State) Holder(id lease.SessionID, now budget.Instant) (h Holder, ok bool) {
	ss := s.sessions[id]
	if ss == nil || ss.expires() <= now {
		return Holder{}, false
	}
	h = Holder{Session: id, Budget: ss.Budget, Labels: slices.Clone(ss.labels()), Touched: ss.Touched,
		Holdings: s.holdings(ss, now)}
	s.identify(&h, ss)
	if p := s.budgets[ss.Budget]; p != nil {
		for _, up := range p.hierarchy.policies {
			if key, err := ss.keyIn(up); err == nil && key != "" {
				h.Accounts = append(h.Accounts, AccountKey{up.Name, key})
			}
		}
	}
	return h, true
}

// holdings returns what a session's leases come to that are good at now.
func (s *State) holdings(ss *session, now budget.Instant) (all []Holding) {
	for _, h := range ss.Leases {
		until := s.ledger.SpendableUntil(h)
		if until == 0 || until <= now || h.Amount == 0 {
			continue
		}
		l := s.ledger.Limit(h.Limit)
		i := slices.IndexFunc(all, func(o Holding) bool { return o.serial == l.Serial() })
		if i < 0 {
			key, err := ss.KeyFor(l)
			if err != nil {
				continue // the session ends with its next command
			}
			i = len(all)
			all = append(all, Holding{AccountKey: AccountKey{l.Budget(), key}, Limit: l.ForKey(key),
				serial: l.Serial()})
		}
		all[i].Amount += h.Amount
		all[i].Until = max(all[i].Until, until)
	}
	return all
}
