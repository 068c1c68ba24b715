package fsm

import (
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// The methods in this file describe an account at T or later, as a command at that time would find
// it. They change nothing, so the leader can call them under a read lock. The limit must be in
// force, and sharing is ignored.

// limitAt returns the limit as it is at t, which is not before T. It is a copy if it has changed.
func (s *State) limitAt(l *limit, t budget.Instant) *limit {
	next := s.NextExpiry()
	if t <= s.t || l.Align == "" && t < l.end() && (next == 0 || t < next) {
		return l
	}
	return l.at(t)
}

// availableAt returns what key's account can grant at t, after it has repaid its debt.
func (s *State) availableAt(l *limit, key string, t budget.Instant) budget.Credits {
	t = max(t, s.t)
	l = s.limitAt(l, t)
	a := l.present(key, t)
	return max(0, l.left(&a, key, t)-l.debtAt(key, t))
}

// readyAt returns the first instant from t on at which key's account has need credits, if nothing
// is granted or returned until then. It returns never if the account cannot hold that many, or is
// blocked until further notice. If a debt and the need together exceed the limit, the result is
// when the debt can be repaid.
func (s *State) readyAt(
	l *limit, key string, need budget.Credits, t budget.Instant,
) budget.Instant {
	t = max(t, s.t)
	l = s.limitAt(l, t)
	if until := l.blockedUntil(key); until > 0 {
		return until
	}
	bound := l.forKey(key).Bound()
	if need > bound {
		return never
	}
	need = min(bound, max(1, need)+l.debtAt(key, t))
	a := l.present(key, t)
	if l.left(&a, key, t) >= need {
		return t
	}
	return l.coversAt(&a, key, need, t)
}

// coversAt is opensAt, except that a bucket looks beyond the end of its window.
func (l *limit) coversAt(
	a *budget.Account, key string, need budget.Credits, t budget.Instant,
) budget.Instant {
	at := l.opensAt(a, key, need, t)
	if l.Refills() && at == l.end() {
		return max(at, l.refilledAt(*a, key, max(1, need)))
	}
	return at
}

// debtAt returns what key's account owes at t.
func (l *limit) debtAt(key string, t budget.Instant) budget.Credits {
	if o := l.owed[key]; o.Expires == 0 || t < o.Expires {
		return o.N
	}
	return 0
}

// balancesAt returns the balance of each limit of a scope at t.
func (s *State) balancesAt(at *scope, t budget.Instant) []lease.Balance {
	balances := make([]lease.Balance, len(at.states))
	for i := range balances {
		l, key := at.limit(i)
		balances[i] = s.balanceAt(l, key, t)
	}
	return balances
}

// balanceAt returns the balance of key's account at t.
func (s *State) balanceAt(l *limit, key string, t budget.Instant) lease.Balance {
	t = max(t, s.t)
	l = s.limitAt(l, t)
	a := l.present(key, t)
	b := lease.Balance{Left: max(0, l.left(&a, key, t)-l.debtAt(key, t)),
		Holders: int(max(a.Askers, a.PrevAskers))}
	if blocked := l.blockedUntil(key); !l.Concurrent() && blocked != never {
		b.Reset = min(max(1, max(blocked, l.resetAt(&a, key, t)).Sub(t)), budget.MaxWait)
	}
	return b
}

// resetAt returns when key's account, which was advanced to t, has the whole limit again. The limit
// is not one of slots. Only a new limit that counts retired ones scans its charges.
func (l *limit) resetAt(a *budget.Account, key string, t budget.Instant) budget.Instant {
	switch {
	case l.empty() || len(l.replaced) > 0 && l.inherited(a, key) > 0:
		return l.coversAt(a, key, l.forKey(key).Bound(), t)
	case l.Refills():
		return l.forKey(key).FullAt(*a, l.end())
	case l.TrailingWindows() > 0:
		return l.trailingResetAt(a, key, t)
	}
	return l.expectedEnd()
}
