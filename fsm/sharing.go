package fsm

import (
	"slices"
	"strconv"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// A budget with a sharing divides each of its accounts among tenants, which are named by a label of
// the sessions. A tenant may be granted a part of what is left, and grantable is the one place that
// says how much. So nothing here can grant more than what is left.

// setSharing gives the limits of a policy its sharing.
func (p *policy) setSharing() {
	for _, l := range p.states {
		l.sharing = p.Sharing
	}
}

// clientLabel is the label that tells programs apart, unless a session has one of its own by that
// name.
const clientLabel = "client"

// tenant returns the value of a label of the session, or "" if it has no such label.
func (ss *session) tenant(label string) string {
	if label == "key" && ss.Key != "" {
		return ss.Key
	}
	value, found := ss.Labels.Get(label)
	if !found && label == clientLabel && ss.Client != 0 {
		return strconv.FormatUint(ss.Client, 36)
	}
	return value
}

// tenantsOf returns the tenants of an account of a shared limit. It starts a new table if there is
// none, or if the account was shared by another label.
func (l *limit) tenantsOf(a *budget.Account) *budget.Tenants {
	if a.Tenants == nil || a.Tenants.By != l.sharing.By {
		a.Tenants = &budget.Tenants{By: l.sharing.By}
	}
	return a.Tenants
}

// carryTenants takes the tenants of key's account out of the last window that has any, for the
// window that has just begun. They are of no use in the old one. This costs at most as much as the
// limit remembers windows.
func (l *limit) carryTenants(key string) (table *budget.Tenants) {
	if l.sharing == nil {
		return nil
	}
	for ago, window := range l.past {
		if before := window.get(key); before == nil || before.Tenants == nil {
			continue
		}
		before := window.writable(key)
		table, before.Tenants = before.Tenants, nil
		for range ago + 1 {
			if table = table.Next(l.Limit); table == nil {
				return nil
			}
		}
		return table
	}
	return nil
}

// countHolder counts a session among the askers of its tenant.
func (ss *session) countHolder(l *limit, a *budget.Account) {
	if l.sharing != nil {
		l.tenantsOf(a).Row(l.sharing, ss.tenant(l.sharing.By)).Holders++
	}
}

// recordDemand notes what the asks want of shared limits, and divides what is left of these.
func (s *State) recordDemand(ss *session, at *scope, asks []lease.Ask) {
	for _, ask := range asks {
		l, key := at.limit(ask.Limit)
		if l.sharing == nil {
			continue
		}
		a, tenant := l.accounts.writable(key), ss.tenant(l.sharing.By)
		table := l.tenantsOf(a)
		row := table.Row(l.sharing, tenant)
		in, want := l.forKey(key), ask.Want
		in.Lease = l.Lease // tenants share the limit's windows, whatever the key's rate is
		steady := s.version.has(featureSteadySharing) && l.Independent()
		if steady {
			want += row.Granted / spareParts
		}
		row.Ask(in, want, false)
		d := l.sharing.Divide(in, table, tenant, ss.Priority, l.left(a, key, s.t), l.end())
		if steady {
			d = d.Steady()
		}
		may := d.May(s.t)
		row.Ask(in, want, may < ask.Want)
		if steady && may < max(1, ask.Need) {
			row.Denied(in)
		}
		at.divisions[ask.Limit] = &d
	}
}

// spareParts: a tenant counts as wanting a little more than it shows, one part in so many, since it
// may want that in the next window.
const spareParts = 64

// grantable returns what an ask may be granted: what is left, less what is withheld for other
// tenants, for sessions of a higher priority and for earlier waiters.
func (s *State) grantable(at *scope, a lease.Ask) budget.Credits {
	l, key := at.limit(a.Limit)
	left := l.left(l.accounts.get(key), key, s.t)
	if l.sharing != nil {
		left = min(left, at.divisions[a.Limit].May(s.t))
	}
	return max(0, left-a.Reserved)
}

// grantSize returns how much to grant to an ask: see budget.Account.GrantSize, and Share for an ask
// without TTL. Of a shared account, a tenant gets its part, which is divided among its own holders.
// That goes by Share too: GrantSize adds a part of the whole limit, which would let a busy tenant
// take at once what is released late in a window.
func (s *State) grantSize(ss *session, at *scope, a lease.Ask) budget.Credits {
	l, key := at.limit(a.Limit)
	account := l.accounts.get(key)
	if l.sharing != nil {
		tenant := *account
		row := account.Tenants.Row(l.sharing, ss.tenant(l.sharing.By))
		tenant.Askers, tenant.PrevAskers = row.Holders, row.PrevHolders
		account = &tenant
	}
	left := s.grantable(at, a)
	if a.TTL > 0 && l.sharing == nil {
		return account.GrantSize(l.forKey(key), a.Need, a.Due, a.Want, left)
	}
	size := account.Share(max(a.Need, min(a.Due, left)), a.Want, left)
	if s.version.has(featureSpentReports) && l.TrailingWindows() > 0 {
		size = max(size, min(a.Want, left, l.tickShare(account)))
	}
	return size
}

// tickShare returns an equal part of what a tick of a sliding limit frees. It is the least that is
// worth a call: of the few credits that come back at a time, Account.Share gives one by one.
func (l *limit) tickShare(a *budget.Account) budget.Credits {
	holders := budget.Credits(max(1, a.Askers, a.PrevAskers))
	parts := budget.Credits(l.TrailingWindows()) * budget.Ticks * holders
	return (l.Amount + parts - 1) / parts
}

// addGranted notes that the session's tenant was granted n credits.
func (ss *session) addGranted(l *limit, a *budget.Account, n budget.Credits) {
	if l.sharing != nil {
		// With timed leases, a bucket can grant more than its burst in one window.
		row := l.tenantsOf(a).Row(l.sharing, ss.tenant(l.sharing.By))
		row.Granted = min(row.Granted+n, budget.MaxAmount)
	}
}

// subtractGranted notes that the session's tenant returned n credits. The budget may no longer be
// shared, or be shared by another label.
func (ss *session) subtractGranted(a *budget.Account, n budget.Credits) {
	if a.Tenants != nil {
		a.Tenants.Return(ss.tenant(a.Tenants.By), n)
	}
}

// sharedBy reports whether a budget of the hierarchy is shared by a label.
func (h *hierarchy) sharedBy(label string) bool {
	return slices.ContainsFunc(h.policies, func(p *policy) bool {
		return p.Sharing != nil && p.Sharing.By == label
	})
}

// withoutSharingLabels returns a session's labels without those that only name its tenant. What is
// left must be the labels that the budget makes its keys of.
func (h *hierarchy) withoutSharingLabels(labels budget.Labels) (rest budget.Labels) {
	own := h.policies[0].template.Labels()
	for _, l := range labels {
		if slices.Contains(own, l.Name) || !h.sharedBy(l.Name) {
			rest = append(rest, l)
		}
	}
	return rest
}
