package ledger

import (
	"sort"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// A shared limit divides each account among tenants, which are named by a label of the holders.
// Sharing only lowers what Grantable returns, so it cannot cause an overgrant.

// demandMarginDivisor sets the margin that is added to a tenant's demand, as a fraction of its
// grants, because its demand may grow in the next window.
const demandMarginDivisor = 64

// Divide records the demand of a holder's tenant on a shared limit, and returns the tenant's part
// of key's account.
func (l *Limit) Divide(
	key string, holder Holder, priority budget.Priority, ask lease.Ask,
) *budget.Division {
	left := l.leftNow(key)
	who := budget.Requester{Tenant: holder.Tenant(l.sharing.By), Priority: priority}
	if l.table == nil {
		return l.divide(&l.accounts.writable(key).Tenants, l.ForKey(key), left, l.now(), who, ask)
	}
	return l.divide(&l.writable(key).Tenants, l.ForKey(key), left, l.now(), who, ask)
}

// divide is Divide for the tenants of an account, which has the limit spec and left credits at now.
func (l *Limit) divide(stored **budget.Tenants, spec budget.Limit, left budget.Credits,
	now budget.Instant, who budget.Requester, ask lease.Ask,
) *budget.Division {
	tenants := l.tenantsOf(stored)
	row, want := tenants.Row(l.sharing, who.Tenant), ask.Want
	spec.Lease = l.spec.Lease // tenants share the limit's windows, whatever the key's rate is
	steady := l.ledger.rules.SteadySharing && l.spec.Independent()
	if steady {
		margin := row.Granted / demandMarginDivisor
		want += margin
		if l.ledger.rules.FirstPeriodDemand {
			row.TrackFirstPeriod(spec, ask.Need+margin, now)
		}
	}
	row.Ask(spec, want, false)
	need, end := max(1, ask.Need), l.windowEnd()
	if l.table != nil {
		spec.Align = "" // shares are released over the calendar window, not over its last lease
		left -= l.sharing.Holdback(spec, tenants, row, need, left, now, end)
	}
	d := l.sharing.Divide(spec, tenants, who.Tenant, who.Priority, left, end)
	if steady {
		d = d.Steady()
	}
	allowed := d.May(now)
	row.Ask(spec, want, allowed < ask.Want)
	if steady && allowed < need {
		row.Denied(spec)
	}
	if l.table != nil {
		row.TrackNeed(spec, need, allowed < need, now, end)
	}
	return &d
}

// AvailableTo is Available for the tenant who, which is nil unless the limit is shared.
func (l *Limit) AvailableTo(
	key string, who *budget.Requester, ask lease.Ask, t budget.Instant,
) budget.Credits {
	if who == nil || l.table == nil {
		return l.Available(key, t)
	}
	v := l.view(key, t)
	defer v.release()
	return v.share(*who, ask)
}

// share returns the part of the account that a tenant's ask would find. It records no demand.
func (v *view) share(who budget.Requester, ask lease.Ask) budget.Credits {
	return v.limit.divide(new(v.row.Tenants.Clone()), v.spec, v.left(), v.t, who, ask).May(v.t)
}

// recordDemand records that a tenant needs n credits of the account, which must be writable.
func (v *view) recordDemand(who budget.Requester, n budget.Credits) {
	v.limit.divide(&v.row.Tenants, v.spec, v.left(), v.t, who, lease.Ask{Need: n, Want: n})
}

const (
	// A denied tenant's retry time is exact to a second, and to 1/retrySteps of a fixed window. Other
	// limits have shorter windows, and take a fourth as many steps. With a finer time, an overloaded
	// tenant would ask for each credit.
	retrySteps = 32
	// retryHorizon is the number of periods after which all demand and usage is forgotten.
	retryHorizon = 4
)

// sharedDenial is retryAfter and reason for a shared limit. It searches for the time at which the
// same request would be granted, if nobody asks until then. Guess is true if that depends on
// waiters, or if there is none because the request needs credits that a higher priority reserves.
func (v *view) sharedDenial(
	who budget.Requester, ask lease.Ask,
) (retry time.Duration, guess bool, reason Reason) {
	l, need, reason := v.limit, min(v.spec.Capacity(), max(1, ask.Need)+ask.Reserved), v.reason()
	if retry, guess = v.retryAfter(&v.row.Account, ask); v.spec.Blocked {
		return retry, guess, reason
	}
	if v.left() > max(0, v.share(who, ask)-ask.Reserved) {
		reason = ReasonShared
	}
	var later view
	grants := func(t budget.Instant) bool {
		later.load(l.fastViewAt(t), v.key, v.amount, t)
		return later.share(who, lease.Ask{Need: need, Want: need}) >= need
	}
	step, from := l.retryStep(), v.t+1
	if guess = ask.Reserved > 0; v.left() < need {
		if from = v.t.Add(retry); grants(from) {
			return retry, guess, reason
		}
	}
	from += ((l.accountWindow().End-from)%step + step) % step // the steps meet the window's end
	denied, granted := from-step, from
	for stride := step; !grants(granted); stride *= 2 {
		if granted.Sub(from)/retryHorizon > max(l.spec.Per, l.spec.Memory()) {
			return retry, true, reason
		}
		denied, granted = granted, granted+stride
	}
	n := sort.Search(int((granted-denied)/step)-1,
		func(i int) bool { return grants(denied + budget.Instant(i+1)*step) })
	return v.wait(denied + budget.Instant(n+1)*step), guess, reason
}

func (l *Limit) retryStep() budget.Instant {
	step := l.spec.Span() / retrySteps
	if !l.spec.Independent() {
		step *= 4
	}
	return budget.Instant(min(step, time.Second))
}

// tenantOf returns the row of a holder's tenant among the tenants of an account.
func (l *Limit) tenantOf(tenants **budget.Tenants, holder Holder) *budget.Tenant {
	return l.tenantsOf(tenants).Row(l.sharing, holder.Tenant(l.sharing.By))
}

// tenantsOf returns the tenants of an account of a shared limit. It starts a new table if there is
// none, or if the account was shared by another label.
func (l *Limit) tenantsOf(tenants **budget.Tenants) *budget.Tenants {
	if *tenants == nil || (*tenants).By != l.sharing.By {
		*tenants = &budget.Tenants{By: l.sharing.By}
	}
	return *tenants
}

// uncountTenant removes a holder from its tenant. Tenants may be nil.
func (l *Limit) uncountTenant(tenants *budget.Tenants, holder Holder) {
	if l.sharing == nil || tenants == nil || tenants.By != l.sharing.By {
		return
	}
	if row := l.tenantOf(&tenants, holder); row.Holders > 0 {
		row.Holders--
	}
}
