package unreplicated

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// registry has the sessions that get one notice when something happens to an account.
type registry struct {
	byAccount map[AccountID]map[lease.SessionID]registration // none is empty
	count     atomic.Int64                                   // at most maxRegistered
	// untilSweep counts down the additions until outdated registrations are removed.
	untilSweep int
	// valid reports whether a registration is not outdated.
	valid func(View, AccountID, registration) bool
}

type registration struct {
	session  lease.SessionID
	listener *Listener
	at       budget.Instant
	// need is the cost of a denial, and until is the end of its capped retry time.
	need  budget.Credits
	until budget.Instant
	// These fields, and until, are set for a Holding. If it was recalled, at says when. Its listener
	// may be nil.
	limit           int
	amount, standby budget.Credits
	recalled        bool
	// returnsSpare says that the session was asked for its spare credits since it reported amount.
	returnsSpare bool

	// A denial sets these, and limit, from its Reply.
	forStandby, prefetches bool
}

func (r *registration) isClosed() bool { return r.listener != nil && r.listener.closed }

const (
	// maxRegistered bounds a registry. Further sessions rely on their own timers.
	maxRegistered = MaxWaiting
	// minSweep is the least number of additions between two sweeps.
	minSweep = 1024
)

func (g *registry) empty() bool { return g.count.Load() == 0 }

// add registers a session, unless the registry is full. Sweeping costs constant time per addition.
func (g *registry) add(view View, account AccountID, r registration) {
	if _, known := g.byAccount[account][r.session]; !known {
		if g.untilSweep--; g.untilSweep < 0 {
			g.sweep(view)
		}
		if g.count.Load() >= maxRegistered {
			return
		}
		if g.byAccount == nil {
			g.byAccount = map[AccountID]map[lease.SessionID]registration{}
		}
		if g.byAccount[account] == nil {
			g.byAccount[account] = map[lease.SessionID]registration{}
		}
		g.count.Add(1)
	}
	g.byAccount[account][r.session] = r
}

func (g *registry) remove(account AccountID, id lease.SessionID) {
	if _, known := g.byAccount[account][id]; !known {
		return
	}
	if delete(g.byAccount[account], id); len(g.byAccount[account]) == 0 {
		delete(g.byAccount, account)
	}
	g.count.Add(-1)
}

// take removes the registrations of an account that keep does not select, and returns the valid
// ones, by session.
func (g *registry) take(
	view View, account AccountID, keep func(lease.SessionID) bool,
) (taken []registration) {
	all := g.byAccount[account]
	if len(all) == 0 {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if keep(id) {
			continue
		}
		if r := all[id]; !r.listener.closed && g.valid(view, account, r) {
			taken = append(taken, r)
		}
		g.remove(account, id)
	}
	return taken
}

func (g *registry) sweep(view View) {
	for account, all := range g.byAccount {
		for id, r := range all {
			if r.isClosed() || !g.valid(view, account, r) {
				g.remove(account, id)
			}
		}
	}
	g.untilSweep = max(minSweep, int(g.count.Load()))
}
