package budget

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// MaxTenants bounds the tenants of an account that have a row of their own, beside those that the
// sharing names. All others share one row, and count as one tenant.
const MaxTenants = 64

// fadePeriods is the number of periods in which remembered demand fades to a third. It does not
// apply to limits whose windows are independent, which remember one window.
const fadePeriods = 2

// pauseDivisor sets the longest pause of a continuously active tenant, as a fraction of the period.
const pauseDivisor = 8

// smoothingDivisor bounds what SmoothDemand adds to a tenant's demand, as a fraction of it.
const smoothingDivisor = 8

// Tenants is the per-tenant state of a shared account: grants in this window, and demand in this
// window and the previous one. Sharing.Divide uses it to divide the remaining credits. It does not
// limit the total that is granted.
type Tenants struct {
	// By is the label that identifies a tenant. If the sharing now uses another label, the table is
	// invalid.
	By   string   `cbor:"1,keyasint"`
	Rows []Tenant `cbor:"2,keyasint,omitempty"` // by name, each once
	// Rest is the unnamed row shared by all tenants that do not have their own.
	Rest *Tenant `cbor:"3,keyasint,omitempty"`
}

// Tenant is one row of Tenants.
type Tenant struct {
	Name string `cbor:"1,keyasint,omitempty"`
	// Granted is what the tenant's sessions were granted in the window, less what they returned.
	Granted Credits `cbor:"2,keyasint,omitempty"`
	// Asked is the peak, within the window, of the credits granted plus those additionally requested.
	// Before is the same for the previous window.
	Asked  Credits `cbor:"3,keyasint,omitempty"`
	Before Credits `cbor:"4,keyasint,omitempty"`
	// Holders counts the sessions that asked in the window, and PrevHolders those that asked in the
	// last one.
	Holders     uint32 `cbor:"5,keyasint,omitempty"`
	PrevHolders uint32 `cbor:"6,keyasint,omitempty"`
	// Idle counts the latest windows in which the tenant asked for nothing. It stays 0 if the limit's
	// windows are independent.
	Idle uint32 `cbor:"7,keyasint,omitempty"`
	// FirstPeriodEnd is one period after the tenant became active, and NextAskBy is when its current
	// pause becomes too long. A request after either resets both to 0. FirstPeriodUsage is what the
	// tenant was granted or needed in its second window before that reset. See TrackFirstPeriod.
	FirstPeriodEnd   Instant `cbor:"8,keyasint,omitempty"`
	NextAskBy        Instant `cbor:"9,keyasint,omitempty"`
	FirstPeriodUsage Credits `cbor:"10,keyasint,omitempty"`

	// The fields below are 0 before cluster version 10.

	// Recent is Granted plus, in a sliding window or a bucket, the fading grants of earlier windows.
	Recent Credits `cbor:"11,keyasint,omitempty"`
	// Unmet is the need of a request that a sliding window or a bucket has denied, until the next
	// grant. Credits accumulate for it, since it may exceed the tenant's share of one window.
	Unmet Credits `cbor:"12,keyasint,omitempty"`
	// Late is the need of a tenant that was granted nothing in the first half of a fixed window.
	// PrevLate is the same for the previous window, and is withheld until this one ends.
	Late     Credits `cbor:"13,keyasint,omitempty"`
	PrevLate Credits `cbor:"14,keyasint,omitempty"`
}

// demand returns how many credits the tenant is expected to want in this window.
func (r *Tenant) demand() Credits { return max(r.Asked, r.Before+r.FirstPeriodUsage) }

// active reports whether the tenant asked in this window or the last one.
func (r *Tenant) active() bool { return r.Asked > 0 || r.Before > 0 }

// Clone returns a deep copy of t, or nil if t is nil.
func (t *Tenants) Clone() *Tenants {
	if t == nil {
		return nil
	}
	c := &Tenants{By: t.By, Rows: slices.Clone(t.Rows)}
	if t.Rest != nil {
		rest := *t.Rest
		c.Rest = &rest
	}
	return c
}

// Row returns the row of a tenant. If there is none, it creates one unless the table is full, in
// which case it returns the common row.
func (t *Tenants) Row(s *Sharing, name string) *Tenant {
	i, found := t.at(name)
	switch {
	case found:
		return &t.Rows[i]
	case s.declared(name) || len(t.Rows) < MaxTenants:
		t.Rows = slices.Insert(t.Rows, i, Tenant{Name: strings.Clone(name)}) // it may be of a batch
		return &t.Rows[i]
	case t.Rest == nil:
		t.Rest = &Tenant{}
	}
	return t.Rest
}

// all appends every row to buf, with the common one last.
func (t *Tenants) all(buf []*Tenant) []*Tenant {
	for i := range t.Rows {
		buf = append(buf, &t.Rows[i])
	}
	if t.Rest != nil {
		buf = append(buf, t.Rest)
	}
	return buf
}

// at returns where the row of a tenant is or would be.
func (t *Tenants) at(name string) (i int, found bool) {
	return slices.BinarySearchFunc(t.Rows, name,
		func(r Tenant, name string) int { return cmp.Compare(r.Name, name) })
}

// Ask records that a tenant requests n credits of l, and whether the request is cut, that is,
// granted only in part. The true demand of such a tenant is unknown, so it counts as twice its
// visible demand. A tenant that is always cut therefore soon counts as wanting more than its share.
func (r *Tenant) Ask(l Limit, n Credits, cut bool) {
	wants := min(r.Granted, l.Capacity()) + min(n, l.Capacity())
	switch {
	case cut && wants > r.Before:
		wants *= 2
	case cut:
		wants += wants / 4
	}
	r.Asked = max(r.Asked, min(wants, l.Capacity()))
}

// TrackFirstPeriod records that the tenant needs n credits of the fixed window l. It must precede
// Ask. A tenant's first window shows only part of its demand, so its usage in the second window
// adds to that part until it has been active for one period. Requests after a pause are not added,
// so a periodic job counts twice only if the tenant has other traffic. Nothing is extrapolated,
// because one late request would then withhold a whole share.
func (r *Tenant) TrackFirstPeriod(l Limit, n Credits, now Instant) {
	switch {
	case !r.active():
		r.FirstPeriodEnd = now.Add(l.Per)
	case now >= r.FirstPeriodEnd || now > r.NextAskBy:
		r.FirstPeriodEnd, r.NextAskBy = 0, 0
		return
	case r.Before > 0:
		r.FirstPeriodUsage = min(r.Granted+min(n, MaxAmount), MaxAmount)
	}
	r.NextAskBy = now.Add(l.Per / pauseDivisor)
}

// TrackNeed records a request for n credits, and whether it is denied: see Late and Unmet.
func (r *Tenant) TrackNeed(l Limit, n Credits, denied bool, now, end Instant) {
	switch {
	case l.Independent() && (r.Late > 0 || r.Granted == 0 && end.Sub(now) <= l.Span()/2):
		r.Late = min(2*(r.Granted+n), MaxAmount) // twice, because denials hide a part of the demand
	case !l.Independent() && denied && r.Granted == 0:
		r.Unmet = min(n, l.Capacity())
	}
}

// Denied records that a tenant was denied before it had received its share. It counts as wanting
// everything, so that its full share is available in the next window, where it shows its real
// demand.
func (r *Tenant) Denied(l Limit) { r.Asked = l.Capacity() }

// Grant records that the tenant was granted n credits. With timed leases, a bucket can grant more
// than its burst in one window.
func (r *Tenant) Grant(n Credits) {
	r.Granted, r.Recent, r.Unmet = min(r.Granted+n, MaxAmount), min(r.Recent+n, MaxAmount), 0
}

// Return notes that a tenant returned n credits. Credits that were granted before the tenant had a
// row of its own are taken from the common row. If the table is younger than the lease, no row has
// them.
func (t *Tenants) Return(name string, n Credits) {
	if i, found := t.at(name); found {
		n -= t.Rows[i].refund(n)
	}
	if t.Rest != nil {
		t.Rest.refund(n)
	}
}

// refund takes up to n credits out of the tenant's grants, and returns how many.
func (r *Tenant) refund(n Credits) Credits {
	n = min(n, r.Granted)
	r.Granted, r.Recent = r.Granted-n, max(0, r.Recent-n)
	return n
}

// SmoothDemand makes falling demand an exponential moving average, for a fixed window.
// Call it once when a window ends, before Next. A fall from 1,000 to 900 leaves an expected demand
// of 950, so a greedy tenant can take only half of the difference before the traffic recovers. The
// addition is bounded, because it is withheld from other tenants: a fall to 400 leaves 450.
func (t *Tenants) SmoothDemand(l Limit) {
	if !l.Independent() {
		return // Next decays the demand of other kinds
	}
	for _, r := range t.all(make([]*Tenant, 0, MaxTenants)) {
		fall := min(r.demand(), MaxAmount) - r.Asked
		r.Asked += min(fall/2, r.Asked/smoothingDivisor)
	}
}

// Next returns the table of l's next window. It has the tenants whose demand is remembered, and is
// nil if there are none. It may share memory with t, which must not be used again.
func (t *Tenants) Next(l Limit) *Tenants {
	next := &Tenants{By: t.By, Rows: t.Rows[:0]}
	for _, r := range t.Rows {
		if n := r.next(l); n.Before > 0 {
			next.Rows = append(next.Rows, n)
		}
	}
	if t.Rest != nil {
		if n := t.Rest.next(l); n.Before > 0 {
			next.Rest = &n
		}
	}
	if len(next.Rows) == 0 && next.Rest == nil {
		return nil
	}
	return next
}

// next returns the row for the next window. If the limit's windows are independent, it remembers
// what was asked in this one. With other limits one window tells little, since nothing may be left
// in most of them. There demand fades over a few periods, and is forgotten after a period in which
// the tenant asked for nothing.
func (r *Tenant) next(l Limit) Tenant {
	n := Tenant{Name: r.Name, Before: r.Asked, PrevHolders: r.Holders, PrevLate: r.Late}
	if l.Independent() {
		if r.Before == 0 {
			n.FirstPeriodEnd, n.NextAskBy = r.FirstPeriodEnd, r.NextAskBy
		}
		return n
	}
	if r.Asked == 0 {
		if n.Idle = r.Idle + 1; int(n.Idle) > l.Past() {
			return n
		}
	}
	fades := fadePeriods * Credits(l.Past())
	n.Before = max(n.Before, r.Before-(r.Before+fades-1)/fades, r.Unmet)
	n.Recent, n.Unmet = r.Recent-r.Recent/fades, r.Unmet
	return n
}

// Check returns an error if the table is inconsistent. Its rows must be sorted and within their
// bounds, and their credits must not add up to more than the account has used.
func (t *Tenants) Check(used Credits) error {
	sum, before := Credits(0), ""
	rows := t.Rows
	if len(rows) > MaxTenants+2*MaxShares || !validLabel(t.By) {
		return fmt.Errorf("%d tenants by %.40q", len(rows), t.By)
	}
	for i, r := range rows {
		if i > 0 && r.Name <= before || !validTenant(r.Name) || !r.sane() {
			return fmt.Errorf("tenant %d is %+v after %.40q", i, r, before)
		}
		before, sum = r.Name, sum+r.Granted
	}
	if t.Rest != nil {
		if t.Rest.Name != "" || !t.Rest.sane() {
			return fmt.Errorf("the other tenants are %+v", *t.Rest)
		}
		sum += t.Rest.Granted
	}
	if sum > used {
		return fmt.Errorf("tenants were granted %d, and %d are used", sum, used)
	}
	return nil
}

// sane reports whether the amounts of the row are within their bounds.
func (r *Tenant) sane() bool {
	in := func(n Credits) bool { return n >= 0 && n <= MaxAmount }
	return in(r.Granted) && in(r.Asked) && in(r.Before) && in(r.FirstPeriodUsage) &&
		in(r.Recent) && in(r.Unmet) && in(r.Late) && in(r.PrevLate)
}
