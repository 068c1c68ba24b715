package fsm

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
)

// MaxAccountRows is the maximum of AccountQuery.N, and DefaultAccountRows its default.
const (
	MaxAccountRows     = 5000
	DefaultAccountRows = 100
)

// AccountQuery selects keys of a budget. A list in key order has the keys with an account, with
// settings, or with usage today. A list by use has those with use that still counts.
type AccountQuery struct {
	Budget string
	// Key selects one key, whether or not it was ever used. So does a budget without keys.
	Key    string
	Prefix string
	// Match, if set, further selects the keys of a list. It may be called under the state's lock.
	Match func(key string) bool
	// Cursor is from the previous page: the list continues after this key.
	Cursor string
	// Listing, if set, is shared by all pages of one list in key order.
	Listing *AccountListing
	// Top lists the keys with the highest use of one limit, and has no further pages. The limit is the
	// longest with Metric and Per. Without a metric, it is that of the budget's first limit.
	Top    bool
	Metric string
	Per    time.Duration
	N      int // the page size
}

// AccountRow is the state of one key.
type AccountRow struct {
	Key, Plan string
	Blocked   bool           // the whole key is blocked
	Limits    []AccountLimit // in the order of the budget's limits
}

// Accounts returns one page of keys, and the cursor of the next page, which is empty after the last
// one. It returns nothing where ScanAccounts returns an error. Unless the query has a Key, it reads
// every account of the budget, and in any case every session: a node calls ScanAccounts instead.
func (s *State) Accounts(q AccountQuery, now budget.Instant) (rows []AccountRow, next string) {
	rows, next, _ = ScanAccounts(func(read func(*State)) { read(s) }, q, now)
	return rows, next
}

// ScanAccounts is Accounts in steps of bounded length. Each step is one call of view, such as
// FSM.View, so log entries are applied in between and the page is not an atomic snapshot. A budget
// that does not exist has no rows. The error says that no limit fits Metric and Per.
func ScanAccounts(
	view func(func(*State)), q AccountQuery, now budget.Instant,
) (rows []AccountRow, next string, err error) {
	if q.N <= 0 {
		q.N = DefaultAccountRows
	}
	q.N = min(q.N, MaxAccountRows)
	scan := &accountScan{AccountQuery: q, view: view, now: now}
	var limits []*ledger.Limit
	keyed := false
	scan.step(func(_ *State, p *policy, _ budget.Instant) {
		if limits, keyed = p.states, p.Keyed; q.Top {
			limits, err = p.rankedLimit(q.Metric, q.Per)
		}
	})
	if len(limits) == 0 {
		return nil, "", err
	}
	keys := []string{q.Key}
	var leased map[limitKey]budget.Credits
	switch {
	case !keyed || q.Key != "":
		leased = scan.leased(keys)
	case q.Listing != nil && !q.Top:
		keys, leased, next = q.Listing.nextPage(scan, limits)
	default:
		keys, next = scan.selectKeys(limits)
		leased = scan.leased(keys)
	}
	for chunk := range slices.Chunk(keys, scanStep/budget.MaxLimits) {
		scan.step(func(s *State, p *policy, now budget.Instant) {
			rows = append(rows, s.accountRows(p, chunk, leased, now)...)
		})
	}
	return rows, next, nil
}

// rankedLimit returns, as a list of one, the longest limit with a metric and a period.
func (p *policy) rankedLimit(metric string, per time.Duration) ([]*ledger.Limit, error) {
	var best *ledger.Limit
	var names []string
	want := budget.Selector{Metric: metric, Per: per}
	for _, l := range p.states {
		spec := l.Spec()
		names = append(names, spec.Name(p.Limits))
		if want.Matches(spec.ID()) && (best == nil || spec.Per > best.Spec().Per) {
			best, want.Metric = l, spec.Metric
		}
	}
	if best == nil {
		return nil, fmt.Errorf("metric and per: are %.40q and %s, must name a limit of budget %q: %s",
			metric, per, p.Name, strings.Join(names, ", "))
	}
	return []*ledger.Limit{best}, nil
}

// limitKey names an account by its limit's serial number.
type limitKey struct {
	limit uint64
	key   string
}

// leased adds up the live leases of some keys, over all sessions, open reservations and holds.
func (a *accountScan) leased(keys []string) map[limitKey]budget.Credits {
	sums, wanted := map[limitKey]budget.Credits{}, make(map[string]bool, len(keys))
	for _, key := range keys {
		wanted[key] = true
	}
	add := func(s *State, p *policy, now budget.Instant, ss *session) {
		if len(ss.Leases) == 0 {
			return
		}
		if key, err := ss.keyIn(p); err != nil || !wanted[key] {
			return
		}
		for _, h := range s.holdings(ss, now) {
			if h.Budget == p.Name {
				sums[limitKey{h.serial, h.Key}] += h.Amount
			}
		}
	}
	a.descend(func(s *State) int { return s.lru.list.Len() },
		func(s *State, p *policy, now budget.Instant, from, to int) {
			for i := from; i < to; i++ {
				add(s, p, now, *s.lru.list.Get(i))
			}
		})
	a.descend(func(s *State) int { return s.reservations.list.Len() },
		func(s *State, p *policy, now budget.Instant, from, to int) {
			for i := from; i < to; i++ {
				if r := *s.reservations.list.Get(i); r.State == ReservationOpen && r.Due > now {
					add(s, p, now, r.session())
				}
			}
		})
	a.descend(func(*State) int { return len(keys) },
		func(s *State, p *policy, _ budget.Instant, from, to int) {
			for _, key := range keys[from:to] {
				spendLedger{s}.addHeld(sums, p.Name, key)
			}
		})
	return sums
}

func (s *State) accountRows(
	p *policy, keys []string, leased map[limitKey]budget.Credits, now budget.Instant,
) []AccountRow {
	rows := make([]AccountRow, len(keys))
	for i, key := range keys {
		rows[i].Key = key
		settings := p.describeKey(key, p.settings.Effective(key), max(now, s.t))
		rows[i].Plan, rows[i].Blocked = settings.Plan, settings.Blocked
	}
	for _, l := range p.states {
		sum := func(key string) budget.Credits { return leased[limitKey{l.Serial(), key}] }
		for i, use := range l.Usage(keys, sum, now) {
			rows[i].Limits = append(rows[i].Limits, use)
		}
	}
	return rows
}
