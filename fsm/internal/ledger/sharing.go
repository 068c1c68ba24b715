package ledger

import (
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
	left, tenant := l.leftNow(key), holder.Tenant(l.sharing.By)
	var tenants *budget.Tenants
	if l.table == nil {
		tenants = l.tenantsOf(&l.accounts.writable(key).Tenants)
	} else {
		tenants = l.tenantsOf(&l.writable(key).Tenants)
	}
	row := tenants.Row(l.sharing, tenant)
	spec, want := l.ForKey(key), ask.Want
	spec.Lease = l.spec.Lease // tenants share the limit's windows, whatever the key's rate is
	steady := l.ledger.rules.SteadySharing && l.spec.Independent()
	if steady {
		margin := row.Granted / demandMarginDivisor
		want += margin
		if l.ledger.rules.FirstPeriodDemand {
			row.TrackFirstPeriod(spec, ask.Need+margin, l.now())
		}
	}
	row.Ask(spec, want, false)
	d := l.sharing.Divide(spec, tenants, tenant, priority, left, l.windowEnd())
	if steady {
		d = d.Steady()
	}
	allowed := d.May(l.now())
	row.Ask(spec, want, allowed < ask.Want)
	if steady && allowed < max(1, ask.Need) {
		row.Denied(spec)
	}
	return &d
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
