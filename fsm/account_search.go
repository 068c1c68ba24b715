package fsm

import (
	"math"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
)

// scanBatchSize bounds the accounts that ScanUse reads while it holds the state's lock.
const scanBatchSize = 1024

// ScanUse calls visit with the usage and the positive bound of each account of a budget that is in
// use and whose key matches. Each step of the scan is one call of view, so entries are applied in
// between, and an account that changes meanwhile may be missed or visited twice. Neither callback
// may block. A view that stops calling its argument ends the scan.
func ScanUse(
	view func(func(*State)), name string, now budget.Instant,
	match func(key string) bool, visit func(key string, used, bound budget.Credits),
) {
	var tables []ledger.Scanner
	view(func(s *State) {
		if p := s.budgets[name]; p != nil {
			for _, l := range p.states {
				tables = append(tables, l.Scanners(max(now, s.t))...)
			}
		}
	})
	for _, t := range tables {
		for end := math.MaxInt; end > 0; { // from the last row to the first, to miss none
			start := 0
			view(func(s *State) {
				if end = min(end, t.Len()); end > 0 {
					start = max(0, end-scanBatchSize)
					t.Visit(start, end, max(now, s.t), match, visit)
				}
			})
			end = start
		}
	}
}

// KeysWithPrefix returns the first n keys of a budget that begin with a prefix, and have an
// account, settings or usage today. It reads the state in steps, like ScanAccounts.
func KeysWithPrefix(
	view func(func(*State)), name, prefix string, n int, now budget.Instant,
) []string {
	scan := &accountScan{AccountQuery: AccountQuery{Budget: name, Prefix: prefix, N: n}, view: view,
		now: now}
	var limits []*ledger.Limit
	scan.step(func(_ *State, p *policy, _ budget.Instant) { limits = p.states })
	keys, _ := scan.selectKeys(limits)
	return keys
}

// AccountKeyOf returns the key that labels select in a budget, which is empty if the budget has no
// keys. It reports false if the budget does not exist, or a session could not have these labels.
func (s *State) AccountKeyOf(name string, labels budget.Labels) (string, bool) {
	p := s.budgets[name]
	if p == nil {
		return "", false
	}
	labels = slices.DeleteFunc(slices.Clone(labels), func(l budget.Label) bool {
		sharesBy := func(level *policy) bool { return level.Sharing != nil && level.Sharing.By == l.Name }
		return !slices.Contains(p.template.Labels(), l.Name) &&
			slices.ContainsFunc(p.hierarchy.policies, sharesBy)
	})
	if !p.Keyed {
		return "", len(labels) == 0
	}
	key, err := p.template.Key(labels)
	return key, err == nil && p.template.Fits(labels) == nil
}

// KeyTemplate returns the key template of a budget, and whether the budget exists and has keys.
func (s *State) KeyTemplate(name string) (budget.Template, bool) {
	if p := s.budgets[name]; p != nil && p.Keyed {
		return p.template, true
	}
	return budget.Template{}, false
}

// SessionsOf is like SessionsAmong, but returns only the sessions that hold leases and are charged
// to one of the given accounts.
func (s *State) SessionsOf(from, count int, accounts []AccountKey) (ids []lease.SessionID) {
	for idx := from; idx < min(from+count, s.lru.list.Len()); idx++ {
		ss := *s.lru.list.Get(idx)
		if len(ss.Leases) == 0 || s.budgets[ss.Budget] == nil {
			continue
		}
		if slices.ContainsFunc(s.budgets[ss.Budget].hierarchy.policies, func(p *policy) bool {
			key, err := ss.keyIn(p)
			return err == nil && slices.Contains(accounts, AccountKey{p.Name, key})
		}) {
			ids = append(ids, ss.ID)
		}
	}
	return ids
}
