package twin

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/trace"
)

// firstChargeID is the id of the first direct charge in model.leases. No lease has such an id.
const firstChargeID = 1 << 63

// directGrant is a direct decision that was granted.
type directGrant struct {
	parts   []grantedPart
	charges []*lease // of all parts, without the costs of 0
	// admitted counts the parts whose admission the client has recorded.
	admitted int64
	unused   bool // the log has been told that the client gave it up
}

// grantedPart is the part of a granted decision that one hierarchy of budgets was charged.
type grantedPart struct {
	session     uint64 // 0 for the session of the batch
	key, labels string
	costs       []chargedCost
}

type chargedCost struct {
	limit  *limit
	amount int64
}

// directCharge is what a lease has in addition if it stands for a charge of a direct decision.
type directCharge struct {
	id decisionID
	// givenBack and confirmed say that the charge has had a KindUnused or KindConfirm event.
	givenBack, confirmed bool
	// released says that no more events can name the charge, because its batch is forgotten.
	released bool
}

// openPart is the part whose charges or rejection the entry is recording.
type openPart struct {
	at    *Located
	owner owner
	grant *directGrant // nil if the decision is denied
	// missing counts the events that are still to come: one for each limit, or the rejection.
	missing int
}

// decide begins one part of a decision. A batch is decided once, in the order of its items (R8).
func (m *model) decide(at *Located) *Violation {
	e, n := &at.Event, &m.entry.batch
	if v := cmp.Or(m.mayAnswer("Decide", e), m.endPart()); v != nil {
		return v
	}
	if n.decided == nil {
		b := n.session.batch(e.Serial)
		if len(b.responses) > 0 {
			return refuse("Decide", "Once", "batch %d of session %d is decided again",
				e.Serial, e.Session)
		}
		m.respond(b)
		n.decided, b.grants = b, make(map[int64]*directGrant)
		m.counts.step(decidesBatch)
	}
	last := n.part
	continues := e.OK && last.grant != nil && e.Item == last.at.Event.Item &&
		e.Part == last.at.Event.Part+1
	if !continues && (last.at != nil && e.Item <= last.at.Event.Item || e.OK && e.Part != 0) {
		return refuse("Decide", "Order", "part %d of %s is decided again, or out of order", e.Part,
			decisionOf(e))
	}
	o, v := m.ownerOfPart(e)
	if v != nil {
		return v
	}
	m.decision = *at
	n.part = openPart{at: &m.decision, owner: o, missing: 1}
	if !e.OK {
		return nil
	}
	if !continues {
		n.decided.grants[e.Item] = &directGrant{}
		m.report.DirectGrants++
	}
	d := n.decided.grants[e.Item]
	d.parts = append(d.parts, grantedPart{session: e.PartSession, key: e.Key, labels: e.Labels})
	n.part.grant, n.part.missing = d, 0
	for _, name := range m.families.line(o.budget) {
		n.part.missing += m.budgets[name]
	}
	return nil
}

// ownerOfPart returns the budget and the key or labels that a part names.
func (m *model) ownerOfPart(e *trace.Event) (owner, *Violation) {
	id := cmp.Or(e.PartSession, e.Session)
	s := m.sessions[id]
	switch {
	case s == nil || s.over:
		return owner{}, refuse("Decide", "Session", "%s names session %d, which is not open",
			decisionOf(e), id)
	case (s.serials != nil) != (e.Key != "" || e.Labels != ""):
		return owner{}, refuse("Decide", "Key", "%s must name a key if and only if session %d is a "+
			"parent session", decisionOf(e), id)
	case s.serials == nil:
		return s.owner, nil
	}
	o := ownerOf(e)
	o.budget = s.owner.budget
	return o, nil
}

// endPart checks that a granted part was charged to every limit, or that a denied one has a reason.
func (m *model) endPart() (v *Violation) {
	p := &m.entry.batch.part
	switch {
	case p.missing == 0:
		return nil
	case p.grant != nil:
		v = refuse("Decide", "Levels", "%s is granted without a charge to %d limits of budget %s and "+
			"its parents", decisionOf(&p.at.Event), p.missing, p.owner.budget)
	default:
		v = refuse("Decide", "Reason", "%s is denied, and no limit rejects it", decisionOf(&p.at.Event))
	}
	v.Events = []Located{*p.at, m.entry.at}
	return v
}

// chargeDirect charges one limit of a granted part, under the guards of a lease of that size.
func (m *model) chargeDirect(at *Located) *Violation {
	e, p := &at.Event, &m.entry.batch.part
	if p.grant == nil {
		return refuse("Charge", "Granted", "limit %d is charged without a granted decision", e.Limit)
	}
	l, v := m.limitFor("Grant", &p.owner, e)
	if v != nil {
		return v
	}
	id, part := decisionOf(&p.at.Event), &p.grant.parts[len(p.grant.parts)-1]
	if slices.ContainsFunc(part.costs, func(c chargedCost) bool { return c.limit == l }) {
		return refuse("Charge", "Once", "%s is charged twice to limit %d", id, l.serial)
	}
	part.costs = append(part.costs, chargedCost{l, e.Amount})
	p.missing--
	if e.Amount == 0 {
		return nil
	}
	if l.name == KindSlots || l.shares || e.Kept != 0 {
		return refuse("Charge", "Lease", "%s is charged to limit %d, which takes a lease", id, l.serial)
	}
	s := m.entry.batch.session
	if v := cmp.Or(l.kind.present(m, e.Key), m.mayGrantNow(l, e), l.hasLeft(e)); v != nil {
		return v
	}
	if lowered := l.loweredBy(e); lowered > 0 {
		if left := l.kind.left(e.Key) - lowered; e.Amount > left {
			return refuse("Charge", "Own", "%s is granted %d credits; %d are left of its own amount, %d",
				id, e.Amount, max(0, left), e.Own)
		}
	}
	if v := cmp.Or(l.creditedOnce("Grant", e.Key), m.repaysFirst(s, l, at)); v != nil {
		return v
	}
	if v := m.numberCharge(e); v != nil {
		return v
	}
	g := m.newLease(firstChargeID+m.directCharges, s, l, at)
	m.directCharges++
	if g.direct = (&directCharge{id: id}); id.serial < s.batches.sentFloor {
		g.state = leaseGone // the client has gone on without it
	}
	p.grant.charges = append(p.grant.charges, g)
	m.book(g, nil)
	m.counts.direct(l, chargesDirect, grants, 1)
	return nil
}

// numberCharge checks that the charges of a batch share one new lease id. It tells a credit whether
// a charge is older than itself.
func (m *model) numberCharge(e *trace.Event) *Violation {
	n := &m.entry.batch
	if want := cmp.Or(n.lease, m.lastLease+1); e.Lease != want {
		return refuse("Charge", "Number", "a charge has the lease id %d; that of its batch is %d",
			e.Lease, want)
	}
	n.lease, m.lastLease = e.Lease, max(m.lastLease, e.Lease)
	return nil
}

// loweredBy returns by how much a request's own amount lowers that of its account.
func (l *limit) loweredBy(e *trace.Event) int64 {
	if e.Own <= 0 || l.name == KindBucket {
		return 0
	}
	return max(0, l.amountOf(e.Key)-e.Own)
}

// reject is the reason for a denied decision: a limit has less left than the decision needs.
func (m *model) reject(e *trace.Event) *Violation {
	p := &m.entry.batch.part
	if p.grant != nil || p.missing == 0 {
		return refuse("Reject", "Denied", "limit %d rejects no denied decision", e.Limit)
	}
	p.missing = 0
	l, v := m.limitFor("Deny", &p.owner, e)
	if v != nil {
		return v
	}
	if max(1, e.N) <= e.Amount {
		return refuse("Reject", "Need", "%s needs %d credits, and is denied with %d left",
			decisionOf(&p.at.Event), e.N, e.Amount)
	}
	m.report.Denials++
	m.report.DirectDenials++
	m.counts.step(rejects)
	denial := *e
	denial.Kept = max(0, e.Kept) + l.loweredBy(e)
	denial.Direct = l.zone == nil && l.name != KindFirstHit && l.lastExpiry > m.T
	if e.N > l.kind.full(e.Key) { // its parts add up to more than the account ever has
		return nil
	}
	if v := l.kind.present(m, e.Key); v != nil {
		return v
	}
	return m.justified(l, &denial)
}
