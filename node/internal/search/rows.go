package search

import (
	"maps"
	"slices"
	"strconv"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/lease"
)

// visibleSessions returns the sessions to inspect, and how many sessions the viewer may see. An
// unrestricted viewer gets the most recently active ones. The holders of the reported keys are
// included however long they have been idle.
func (s *searcher) visibleSessions(
	all int, reported []fsm.AccountKey,
) (ids []lease.SessionID, total int) {
	scan := func(find func(*fsm.State, int) []lease.SessionID) (found []lease.SessionID, n int) {
		for from := 0; from < all; from += filterBatchSize {
			s.view(func(st *fsm.State) {
				some := find(st, from)
				found, n = append(found, some[:min(len(some), MaxSessions-len(found))]...), n+len(some)
			})
		}
		return found, n
	}
	if total = all; s.all {
		s.view(func(st *fsm.State) { ids = st.RecentSessions(MaxSessions) })
	} else {
		ids, total = scan(func(st *fsm.State, from int) []lease.SessionID {
			return st.SessionsAmong(from, filterBatchSize,
				func(of string, labels budget.Labels) bool { return len(s.visibleLevels(of, labels)) > 0 })
		})
	}
	if len(reported) > 0 && total > MaxSessions {
		more, _ := scan(func(st *fsm.State, from int) []lease.SessionID {
			return st.SessionsOf(from, filterBatchSize, reported)
		})
		ids = append(ids, more...)
	}
	slices.Sort(ids)
	return slices.Compact(ids), total
}

// limitRows returns the fullest matching limits, and the number of matches. Of budgets with
// keys, these are the accounts of keys, or one without a key if there are none.
func (s *searcher) limitRows(
	keys map[fsm.AccountKey]bool, ranked *Ranking,
) ([]overview.Limit, int) {
	used, inUse := map[string]bool{}, ranked.accounts
	for k := range keys {
		used[k.Budget] = true
	}
	for name := range s.names {
		if _, keyed := s.templates[name]; !keyed || !used[name] && !ranked.inUse[name] {
			keys[fsm.AccountKey{Budget: name}] = true
		}
	}
	maps.DeleteFunc(keys, func(k fsm.AccountKey, _ bool) bool { return !s.matches(k) })
	top := overview.NewTop(overview.MaxLimits, overview.ByUse)
	for chunk := range slices.Chunk(slices.Collect(maps.Keys(keys)), batchSize) {
		s.view(func(st *fsm.State) {
			for _, k := range chunk {
				limits, keyed := st.Use(k.Budget, k.Key, s.now)
				specs := Specs(limits)
				for _, in := range limits {
					l := overview.Limit{LimitName: overview.Name(k.Budget, in.Limit, specs...),
						Key:   s.accountName(k),
						Keyed: keyed, Blocked: in.Limit.Blocked, Parts: int64(in.Parts),
						Shadow: st.InShadowMode(k.Budget)}
					l.Set(in.Limit, money.WithDebt(in.Used, in.Debt, l.Metric), in.Left, in.Ends.Sub(s.now))
					if top.Add(l); keyed && in.Used > 0 {
						inUse--
					}
				}
			}
		})
	}
	limits, total := top.Items()
	return limits, total + max(0, inUse)
}

// holderRows returns the matching holders with the largest holdings, and the number of matches.
// It adds the accounts that the sessions draw on to keys.
func (s *searcher) holderRows(
	ids []lease.SessionID, keys map[fsm.AccountKey]bool,
) (kept []overview.Holder, total int) {
	top := overview.NewTop(overview.MaxHolders, overview.ByHolding)
	add := func(holders []fsm.Holder) {
		for _, h := range holders {
			h, visible := s.redact(h)
			if !visible {
				continue
			}
			for _, k := range h.Accounts {
				keys[k] = true
			}
			row, names := holderRow(h, s.now)
			if len(h.Holdings) > 0 && (s.text.In(names...) || slices.ContainsFunc(h.Accounts, s.matches)) {
				top.Add(row)
			}
		}
	}
	for chunk := range slices.Chunk(ids, batchSize) {
		var holders []fsm.Holder
		s.view(func(st *fsm.State) {
			for _, id := range chunk {
				if h, ok := st.Holder(id, s.now); ok {
					holders = append(holders, h)
				}
			}
		})
		add(holders)
	}
	var holds []fsm.Holder
	s.view(func(st *fsm.State) { holds = st.SpendHolders(maxHolds, s.now) })
	add(holds)
	return top.Items()
}

// holderRow returns the row of a holder, and the names that a search matches.
func holderRow(h fsm.Holder, now budget.Instant) (row overview.Holder, names []string) {
	row = overview.Holder{Session: uint64(h.Session), Budget: h.Budget,
		Client: h.Client, Program: h.Program, Host: h.Host,
		Labels: overview.LabelText(h.Labels), AskedAgoMS: now.Sub(h.Touched).Milliseconds()}
	names = []string{h.Budget, row.Labels, "#" + strconv.FormatUint(row.Session, 10),
		h.Client, h.Program, h.Host}
	if len(h.Accounts) > 0 && h.Accounts[0].Budget == h.Budget {
		row.Key = h.Accounts[0].Key
	}
	for _, o := range h.Holdings {
		names = append(names, o.Budget)
		var held []budget.Limit
		for _, other := range h.Holdings {
			if other.Budget == o.Budget && other.Limit.ID() != o.Limit.ID() {
				held = append(held, other.Limit)
			}
		}
		held = append(held, o.Limit)
		row.Holdings = append(row.Holdings, overview.Holding{
			LimitName: overview.Name(o.Budget, o.Limit, held...), Amount: int64(o.Amount),
			Of: int64(o.Limit.Bound()), EndsInMS: o.Until.Sub(now).Milliseconds()})
	}
	return row, names
}

// Specs returns the definitions of limits.
func Specs(limits []fsm.LimitStatus) []budget.Limit {
	specs := make([]budget.Limit, len(limits))
	for i := range limits {
		specs[i] = limits[i].Limit
	}
	return specs
}
