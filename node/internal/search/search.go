// Package search reads the lists of a node's overview from the state machine: limits, holders, key
// reports and spend. The node calls Run for the web UI and the Overview RPC, and caches the result.
//
// What the caller may not read is filtered out before ranking and counting, so it affects no list,
// total or match. A search reads the state in batches, between which log entries are applied, so
// its result is not a consistent snapshot.
package search

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/keyname"
	"github.com/leased-io/leased/internal/overview"
)

const (
	// MaxSessions bounds the sessions that a search inspects, besides those of the reported keys.
	MaxSessions = 4096
	// maxHolds bounds the holds of the spend ledger, which a search reads under one lock.
	maxHolds = 1024
	// batchSize is the number of budgets, keys or sessions that a search reads under one lock.
	batchSize = 100
	// filterBatchSize is the number of sessions whose visibility it checks under one lock.
	filterBatchSize = 1000
)

// View calls read while the state is locked against changes.
type View func(read func(*fsm.State))

// Query describes one search.
type Query struct {
	// Grants are the caller's permissions.
	Grants access.Grants
	// Text is part of a name, or "BUDGET KEY". The empty text matches everything.
	Text string
	// Now is the cluster time.
	Now budget.Instant
	// Sessions is the number of sessions in the state.
	Sessions int
	// Ranking, if set, replaces the scan of all accounts. It is the result of Rank for the same
	// grants and text, or the zero value, with which a search finds only the keys that the text names
	// and those of lease holders.
	Ranking *Ranking
}

// Ranking is the part of a search that takes time in proportion to the number of accounts. It is
// immutable.
type Ranking struct {
	keys     map[fsm.AccountKey]bool // the matching keys with the fullest accounts
	accounts int                     // the number of matching accounts in use
	inUse    map[string]bool         // the budgets that have such an account
}

// Rank scans every account of the budgets that the caller may see.
func Rank(view View, q Query) *Ranking {
	return newSearcher(view, newViewer(view, q.Grants), q.Text, q.Now).rank()
}

// Run returns a document with only the limits, holders, key reports and spend that match q, and
// their totals. Without q.Ranking, it scans the accounts as Rank does.
func Run(view View, q Query) *overview.Document {
	s := newSearcher(view, newViewer(view, q.Grants), q.Text, q.Now)
	if q.Ranking == nil {
		q.Ranking = s.rank()
	}
	return s.lists(q.Ranking, q.Sessions)
}

// searcher is the state of one search.
type searcher struct {
	*viewer
	view View
	now  budget.Instant
	text overview.Search
	// budget and key are the two parts of the text, if it begins with a keyed budget and a space.
	// domain takes the place of budget if the text begins with envoy/DOMAIN.
	budget, domain, key string
	// templates has the keyed budgets that the viewer may see, and keyed their sorted names.
	templates map[string]budget.Template
	keyed     []string
	// callers has what the text names in each keyed budget. It is empty without a text.
	callers map[string]keyname.Name
}

func newSearcher(view View, v *viewer, text string, now budget.Instant) *searcher {
	s := &searcher{viewer: v, view: view, now: now, text: overview.Search(text),
		templates: map[string]budget.Template{}, callers: map[string]keyname.Name{}}
	for chunk := range slices.Chunk(slices.Collect(maps.Keys(v.names)), batchSize) {
		s.view(func(st *fsm.State) {
			for _, name := range chunk {
				if template, keyed := st.KeyTemplate(name); keyed {
					s.templates[name] = template
				}
			}
		})
	}
	s.keyed = slices.Sorted(maps.Keys(s.templates))
	if name, key, _ := strings.Cut(text, " "); key != "" && slices.Contains(s.keyed, name) {
		s.budget, s.key = name, key
	} else if key != "" && keyname.IsDomain(name) {
		s.domain, s.key = name, key
	}
	for _, name := range s.keyed {
		if text != "" {
			s.callers[name] = keyname.Parse(name, s.keyText(name))
		}
	}
	return s
}

// keyText returns the text that keys of a budget are compared with.
func (s *searcher) keyText(name string) string {
	if name == s.budget || s.domain != "" && strings.HasPrefix(name, s.domain+"/") {
		return s.key
	}
	return string(s.text)
}

// matches reports whether the search finds an account.
func (s *searcher) matches(k fsm.AccountKey) bool {
	return s.text.In(k.Budget) || overview.Search(s.keyText(k.Budget)).In(k.Key) ||
		s.callers[k.Budget].Owns(k.Key)
}

// mayRead reports whether the viewer may read the accounts of a key.
func (s *searcher) mayRead(name, key string) bool {
	return s.all || s.grants.MayReadKey(name, s.templates[name], key)
}

// rankedAccount is an account and the fraction of it that is used.
type rankedAccount struct {
	fsm.AccountKey
	fraction float64
}

func (a rankedAccount) compare(b rankedAccount) int {
	if a.fraction != b.fraction {
		return cmp.Compare(b.fraction, a.fraction)
	}
	return cmp.Or(cmp.Compare(a.Budget, b.Budget), cmp.Compare(a.Key, b.Key))
}

// rank finds the matching keys with the fullest accounts. While there is room, it adds idle keys
// that begin with the text.
func (s *searcher) rank() *Ranking {
	keys, inUse := map[fsm.AccountKey]bool{}, map[string]bool{}
	top := overview.NewTop(overview.MaxLimits, rankedAccount.compare)
	for _, name := range s.keyed {
		wholeBudget, readsAll := s.text.In(name), s.grants.MayRead(name, nil)
		text := overview.Search(strings.ToLower(s.keyText(name)))
		caller := s.callers[name]
		match := func(key string) bool {
			return (wholeBudget || text.In(key) || caller.Owns(key)) && (readsAll || s.mayRead(name, key))
		}
		used := false
		fsm.ScanUse(s.view, name, s.now, match, func(key string, n, bound budget.Credits) {
			fraction := float64(n) / float64(bound)
			top.Add(rankedAccount{fsm.AccountKey{Budget: name, Key: key}, fraction})
			used = true
		})
		inUse[name] = used
	}
	fullest, accounts := top.Items()
	for _, a := range fullest {
		keys[a.AccountKey] = true
	}
	for _, name := range s.keyed {
		room := overview.MaxLimits - len(keys)
		if s.text == "" || room <= 0 {
			break
		}
		for _, key := range fsm.KeysWithPrefix(s.view, name, s.keyText(name), room, s.now) {
			if s.mayRead(name, key) {
				keys[fsm.AccountKey{Budget: name, Key: key}] = true
			}
		}
	}
	return &Ranking{keys: keys, accounts: accounts, inUse: inUse}
}

// namedKeys returns the keys of the caller that the text names, if the viewer may read them. Known
// keys have an account, settings or usage history. Each other budget that could have the caller has
// one unknown key.
func (s *searcher) namedKeys(found map[fsm.AccountKey]bool) (known, unknown []fsm.AccountKey) {
	for k := range found {
		if s.callers[k.Budget].Owns(k.Key) {
			known = append(known, k)
		}
	}
	slices.SortFunc(known, func(a, b fsm.AccountKey) int { return cmp.Compare(a.Key, b.Key) })
	for _, name := range s.keyed {
		keys := s.callers[name].Keys
		if len(keys) > 0 && !slices.Contains(keys, s.keyText(name)) {
			keys = append(slices.Clone(keys), s.keyText(name)) // it may have settings all the same
		}
		for i, key := range keys {
			k := fsm.AccountKey{Budget: name, Key: key}
			if !s.mayRead(name, key) || slices.Contains(known, k) {
				continue
			}
			s.view(func(st *fsm.State) {
				switch {
				case st.AccountsOf(name, key) == nil:
				case found[k] || isKnownKey(st, k, s.now):
					known = append(known, k)
				case i == 0 && (s.budget == "" || s.budget == name):
					unknown = append(unknown, k)
				}
			})
		}
	}
	slices.SortStableFunc(known,
		func(a, b fsm.AccountKey) int { return cmp.Compare(a.Budget, b.Budget) })
	return known, unknown
}

// onlyKey returns the accounts of the one key that contains the text, or nil if several keys do.
func (s *searcher) onlyKey(found map[fsm.AccountKey]bool) (only []fsm.AccountKey) {
	for k := range found {
		if s.text == "" || s.text.In(k.Budget) || len(only) > 0 && only[0].Key != k.Key {
			return nil
		}
		only = append(only, k)
	}
	slices.SortFunc(only, func(a, b fsm.AccountKey) int { return cmp.Compare(a.Budget, b.Budget) })
	return only
}

// lists returns a document with the limits, holders and key reports that the search finds.
func (s *searcher) lists(ranked *Ranking, sessions int) *overview.Document {
	d := &overview.Document{}
	keys := map[fsm.AccountKey]bool{}
	for k := range ranked.keys { // a cached ranking may predate an edit of the budget or the grants
		if s.mayRead(k.Budget, k.Key) {
			keys[k] = true
		}
	}
	known, unknown := s.namedKeys(keys)
	known = s.dropIdleDuplicates(known, keys)
	if len(known) == 0 && s.budget == "" {
		known = s.onlyKey(keys)
	}
	known = s.throttledFirst(known)
	for _, k := range known {
		keys[k] = true
	}
	ids, sessions := s.visibleSessions(sessions, known)
	d.Total = overview.Total{Budgets: len(s.names), Sessions: sessions,
		Unseen: max(0, sessions-MaxSessions)}
	d.Holders, d.Total.Holders = s.holderRows(ids, keys)
	d.Limits, d.Total.Limits = s.limitRows(keys, ranked)
	d.Spend, d.Total.Spend = s.spend()
	// A key that was never seen can still be denied, for example by a parent budget.
	if len(known) > 0 || s.budget == "" && len(d.Limits)+len(d.Holders) > 0 {
		unknown = nil
	}
	for _, k := range append(known, s.throttledFirst(unknown)...) {
		if report, ok := s.report(k); ok {
			report.Known = len(known) > 0
			report.Explain()
			if c := s.callers[k.Budget]; c.Warning != "" && (!report.Known || !c.Owns(k.Key)) &&
				(k.Key == s.keyText(k.Budget) || c.Owns(k.Key)) {
				report.Explanation += " Warning: " + c.Warning + "."
			}
			d.Keys = append(d.Keys, report)
		}
	}
	return d
}

// throttledFirst returns at most overview.MaxKeys keys, and prefers those that a limit denies.
func (s *searcher) throttledFirst(keys []fsm.AccountKey) []fsm.AccountKey {
	var throttled, others []fsm.AccountKey
	for _, k := range keys {
		denied := false
		s.view(func(st *fsm.State) {
			for _, a := range st.AccountsOf(k.Budget, k.Key) {
				denied = denied || slices.ContainsFunc(st.Throttles(a.Budget, a.Key, s.now),
					func(t fsm.Throttle) bool { return t.Denies })
			}
		})
		if denied {
			throttled = append(throttled, k)
		} else {
			others = append(others, k)
		}
	}
	return slices.Concat(throttled, others)[:min(len(keys), overview.MaxKeys)]
}
