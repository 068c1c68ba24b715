package fsm

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
)

// accountScan selects the keys of one page. It reads the state in steps, and between them keeps
// only pointers to tables, which it reads under the lock again.
type accountScan struct {
	AccountQuery
	view func(func(*State))
	now  budget.Instant

	// best has the candidates. Once it was trimmed to a full page, last is the worst of that page.
	best []rankedKey
	last *rankedKey
}

// rankedKey is a key with its use. In a list in key order the use is 0.
type rankedKey struct {
	key  string
	used budget.Credits
}

func (k rankedKey) compare(other rankedKey) int {
	if k.used != other.used {
		return cmp.Compare(other.used, k.used)
	}
	return strings.Compare(k.key, other.key)
}

// step calls read under the state's lock, unless the budget does not exist.
func (a *accountScan) step(read func(s *State, p *policy, now budget.Instant)) {
	a.view(func(s *State) {
		if p := s.budgets[a.Budget]; p != nil {
			read(s, p, max(a.now, s.t))
		}
	})
	a.trimIfFull()
}

// descend reads a list in steps, from its end to its start. A removal moves the last element to a
// lower index, so this order may read an element twice, but misses none.
func (a *accountScan) descend(
	length func(*State) int, read func(s *State, p *policy, now budget.Instant, from, to int),
) {
	for rest := math.MaxInt; rest > 0; {
		to := rest
		rest = 0
		a.step(func(s *State, p *policy, now budget.Instant) {
			to = min(to, length(s))
			rest = max(0, to-stepFor(a.Match))
			read(s, p, now, rest, to)
		})
	}
}

// selectKeys returns the keys of the page, in order, and the next cursor.
func (a *accountScan) selectKeys(limits []*ledger.Limit) (keys []string, next string) {
	for _, l := range limits {
		a.scanLimit(l)
	}
	if !a.Top {
		a.scanToday()
		a.scanSettings()
	}
	a.trim()
	for _, k := range a.best[:min(len(a.best), a.N)] {
		keys = append(keys, k.key)
	}
	if !a.Top && len(a.best) > a.N {
		next = keys[a.N-1]
	}
	return keys, next
}

// wants reports whether a key with so much use would be on the page, as far as is known.
func (a *accountScan) wants(k rankedKey) bool {
	return (a.last == nil || k.compare(*a.last) < 0) && strings.HasPrefix(k.key, a.Prefix) &&
		(a.Top && k.used > 0 || !a.Top && k.key > a.Cursor) && (a.Match == nil || a.Match(k.key))
}

func (a *accountScan) offer(k rankedKey) {
	if a.wants(k) {
		a.best = append(a.best, k)
	}
}

// trimIfFull bounds the candidates. It may sort many, so it is not called under the state's lock.
func (a *accountScan) trimIfFull() {
	if len(a.best) > 2*(a.N+1) {
		a.trim()
	}
}

// trim keeps the best N+1 candidates, each key once. The extra one shows that there is a next page.
func (a *accountScan) trim() {
	slices.SortFunc(a.best, rankedKey.compare)
	if a.Top { // a key may have been read with different use
		seen := make(map[string]bool, len(a.best))
		a.best = slices.DeleteFunc(a.best, func(k rankedKey) bool {
			again := seen[k.key]
			seen[k.key] = true
			return again
		})
	} else {
		a.best = slices.Compact(a.best)
	}
	if len(a.best) > a.N {
		last := a.best[a.N]
		a.best, a.last = a.best[:a.N+1], &last
	}
}

// scanLimit offers the accounts of a limit and of those that it replaced. Accounts move from older
// tables to the current one, so the oldest is read first, and a second round reads the tables that
// were created meanwhile.
func (a *accountScan) scanLimit(l *ledger.Limit) {
	done := map[ledger.Scanner]bool{}
	for range 2 {
		var tables []ledger.Scanner
		a.step(func(_ *State, _ *policy, now budget.Instant) { tables = l.Scanners(now) })
		for _, t := range slices.Backward(tables) {
			if done[t] {
				continue
			}
			done[t] = true
			a.descend(func(*State) int { return t.Len() },
				func(_ *State, _ *policy, now budget.Instant, from, to int) { a.scanRows(t, from, to, now) })
		}
	}
}

// scanRows offers the rows from..to-1 of a table.
func (a *accountScan) scanRows(t ledger.Scanner, from, to int, now budget.Instant) {
	if !a.Top {
		for i := from; i < to; i++ {
			a.offer(rankedKey{key: t.Key(i)})
		}
	} else if from < to {
		t.Rank(from, to, now,
			func(key string, used budget.Credits) bool { return a.wants(rankedKey{key, used}) },
			func(key string, used budget.Credits) { a.offer(rankedKey{key, used}) })
	}
}

// scanToday offers the keys with usage in the current day, so that a key stays listed after a short
// window has ended.
func (a *accountScan) scanToday() {
	keys := slices.Values([]string(nil)) // it may be read without the lock
	a.step(func(s *State, _ *policy, _ budget.Instant) {
		keys = s.usage.KeysToday(a.Budget)
	})
	for key := range keys {
		a.offer(rankedKey{key: key})
		a.trimIfFull()
	}
}

// scanSettings offers the keys that have settings. They are listed in key order, so it stops
// where the page is full.
func (a *accountScan) scanSettings() {
	cursor := max(a.Cursor, a.Prefix)
	a.step(func(s *State, p *policy, now budget.Instant) {
		if !s.StoredSettings(p.Name, a.Prefix, now).Empty() {
			a.offer(rankedKey{key: a.Prefix})
		}
	})
	for {
		var page []budget.KeySettings
		next := ""
		a.step(func(s *State, p *policy, now budget.Instant) {
			page, next = s.listKeys(p.Name, cursor, scanStep/budget.MaxLimits, now,
				(*policy).describeStored)
		})
		for _, settings := range page {
			a.offer(rankedKey{key: settings.Key})
		}
		if next == "" || !strings.HasPrefix(next, a.Prefix) || a.last != nil && next >= a.last.key {
			return
		}
		cursor = next
	}
}

// scanStep bounds the rows that a query reads while it holds the state's lock.
const scanStep = 8192

// stepFor returns scanStep, or less if each row costs a call of match.
func stepFor(match func(string) bool) int {
	if match != nil {
		return scanStep / 8
	}
	return scanStep
}
