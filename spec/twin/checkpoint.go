package twin

import (
	"cmp"

	"github.com/leased-io/leased/trace"
)

// A check can start at a checkpoint, which it takes on trust. The model then has the limits, the
// sessions, the charges of all accounts, and the leases that the log still takes back. Where a
// checkpoint does not tell all, the model has more credits left than the nodes, never fewer. What
// clients do with leases from before the checkpoint is in prior.go.

// start is the checkpoint at which the model began. The zero value means an empty cluster.
type start struct {
	at Located
	// clock is that of the checkpoint's file, and wall the date of at, or 0.
	clock int
	wall  int64
	// largest has, by budget, the largest charge that may still be spent. No listed lease has more.
	largest map[string]int64
	// longest is the most cluster time that any lease had left.
	longest int64
	// tombstones has the budgets whose unlisted leases may exceed largest.
	tombstones map[string]bool
}

// loader builds a model from the events of a checkpoint.
type loader struct {
	*model
	all     []*limit // active and retired, by serial
	past    map[pastWindow]*window
	listed  []*lease
	charged map[*slotLimit]int64 // slots that no listed lease holds
}

type pastWindow struct {
	limit  *limit
	number int64
}

// load begins to load the checkpoint at into an empty model.
func (m *model) load(at *Located, clock int, date int64) *loader {
	e := &at.Event
	m.start = start{at: *at, clock: clock, wall: date, largest: make(map[string]int64),
		tombstones: make(map[string]bool)}
	m.T, m.index, m.term, m.epoch, m.version = e.T, e.Index, e.Term, e.Epoch, e.Version
	m.lastSession, m.lastLimit, m.lastLease = e.Session, e.Limit, e.Lease
	m.forgives = e.Version < expiresDebts
	m.entry = entry{at: *at, applied: []reading{{clock, e.At}}}
	return &loader{model: m, past: make(map[pastWindow]*window), charged: make(map[*slotLimit]int64)}
}

// add takes an event of the checkpoint. The error says why the event cannot be part of one.
func (c *loader) add(at *Located) error {
	e := &at.Event
	l, s := c.limits[e.Limit], c.sessions[e.Session]
	if e.Kind == trace.KindAccount && e.OK && e.Amount < 0 {
		return violated(NoOverGrant, []Located{*at}, "the checkpoint has an overdrawn token bucket")
	}
	if min(e.Amount, e.Kept, e.N, e.Burst) < 0 || e.Tick < 0 || e.Tick > lastTick {
		return foreign(*at, "has a number that is out of range")
	}
	var v *Violation
	switch kind := e.Kind; {
	case kind == trace.KindZone:
		v = c.tellZone(e)
	case kind == trace.KindSlow:
		c.calendar.set, c.calendar.off, c.calendar.slowed = true, e.Off, e.By
	case kind == trace.KindLeap && e.OK:
		c.calendar.rewinds = append(c.calendar.rewinds, rewind{at: e.Until, from: e.Expires})
	case kind == trace.KindLeap:
		c.calendar.at, c.calendar.by, c.calendar.announced = e.Until, e.By, *at
	case kind == trace.KindTakeOver:
		c.addOrigin(e)
	case kind == trace.KindBudget:
		c.addBudget(e)
	case kind == trace.KindCluster:
	case kind == trace.KindMode:
		c.setMode(e, c.start.clock)
	case kind == trace.KindKey:
		v = c.setKey(e)
	case kind == trace.KindAccount && e.Limit == 0 && e.Budget != "":
		c.addTombstone(e)
	case kind == trace.KindLimit && l == nil:
		return c.addLimit(at)
	case kind == trace.KindSession && s == nil && (e.Limit == 0 || l != nil):
		c.addSession(l, e)
	case kind == trace.KindBatch && s != nil:
		b := s.batch(e.Serial)
		b.prior, b.grants = true, make(map[int64]*directGrant)
		b.responses = []response{{e.T, c.index, c.entry.now()}}
	case kind == trace.KindLease && s != nil && e.Direct && s.batch(e.Serial).prior,
		kind == trace.KindLease && s != nil && !e.Direct && l != nil:
		c.addLease(s, l, at)
	case l == nil || !c.addToLimit(l, s, e):
		return foreign(*at, "does not belong in a checkpoint, or names something that it lacks")
	}
	if v != nil {
		return c.shown(v, at)
	}
	return nil
}

// addToLimit takes an event about a known limit, and reports whether it is one.
func (c *loader) addToLimit(l *limit, s *session, e *trace.Event) bool {
	switch e.Kind {
	case trace.KindLimit:
		own := override{keyAmount: keyAmount{e.Amount, e.Burst}, set: e.Own, per: e.Per}
		if e.Blocked {
			own = override{}
		}
		l.own[e.Key] = own
		l.m.indexName(l.budget, e.Key)
		c.setLapse(l, e)
	case trace.KindPlan:
		l.plans[e.Plan] = keyAmount{e.Amount, e.Burst}
	case trace.KindAccount:
		c.addCharge(l, e)
	case trace.KindCredit:
		l.offset(e.Key).add(cmp.Or(e.Until, never), e.Amount)
	case trace.KindRound:
		return l.round(e)
	case trace.KindParts:
		c.addParts(l, s, e)
	default:
		return false
	}
	return true
}

func (c *loader) addOrigin(e *trace.Event) {
	if e.TTL > 0 && c.successor.is {
		c.successor.removed[grave{e.Budget, e.Metric}] = e.TTL
		return
	}
	if e.Budget == "" {
		c.successor = successor{is: true, t: e.T, removed: map[grave]int64{}, session: e.Session,
			limit: e.Limit, timed: e.Timed, restoring: e.Blocked, debts: map[accountOf]bool{}}
	}
	if e.OK {
		c.successor.resume(e.Budget)
	}
}

func (c *loader) addBudget(e *trace.Event) {
	f := family{template: e.Template, parent: e.Parent, weights: e.Weights}
	f.parse()
	c.setFamily(e.Budget, f)
}

// addTombstone allows for the leases of removed limits, whose amounts the nodes do not know.
func (c *loader) addTombstone(e *trace.Event) {
	c.start.longest = max(c.start.longest, e.Until-c.T)
	c.start.tombstones[e.Budget] = true
}

// addLimit takes a limit that is active or, with From, has retired.
func (c *loader) addLimit(at *Located) error {
	e, l := &at.Event, newLimit(at)
	if e.Amount < 1 || e.Per < 1 || l.kind.wrong(e) != "" || e.Phase != 0 && !l.allowsPhase(e.Phase) {
		return foreign(*at, "describes no valid limit")
	}
	l.heir = heir{m: c.model, began: c.T, entered: c.T, byName: c.version >= namesAccounts}
	l.own, l.plans = make(map[string]override), make(map[string]keyAmount)
	l.number, l.lastExpiry, l.edited = e.Window, e.Expires, true // its history is unknown
	l.shift, l.rebased, l.rebasedStart = e.Off, e.Timed, e.Stamp
	window := max(l.per, l.span)
	if e.Align != "" {
		window *= 2 // a calendar window may exceed its nominal period
	}
	c.start.longest = max(c.start.longest, window, e.Expires-c.T, e.Until-c.T)
	if b, is := l.kind.(*bucketLimit); is {
		b.perKey, b.outUntil = e.KeyRates, e.Expires
	}
	c.limits[l.serial], c.all = l, append(c.all, l)
	if e.From != 0 {
		l.until = 0
		l.retired = &retired{limit: l, template: e.Template, until: max(c.T, e.Expires), unsure: true,
			byKey: make(map[string]charges), whole: make(charges), spent: make(map[string][]spend),
			lastSerial: e.From, leaseExpiry: e.Until}
		return nil
	}
	if v := c.enterCalendar(l); v != nil {
		return c.shown(v, at)
	}
	c.setLapse(l, e)
	return nil
}

// addSession takes a session, a reservation or, with a limit, the debt of an account.
func (c *loader) addSession(l *limit, e *trace.Event) {
	s := &session{id: e.Session, owner: ownerOf(e), until: e.Until, decided: e.Seq, homeless: true,
		partial: true, priorSeq: e.Seq, priorSerial: e.Serial}
	c.sessions[s.id] = s
	c.report.Sessions++
	c.noteSessionFeatures(s)
	if e.IsParent {
		s.serials = &serials{children: make(map[uint64]uint64)}
	}
	if l != nil {
		o := &owing{session: s, most: e.N, since: -never}
		o.overspend.add(l, e.Amount)
		s.owes, s.owner.isAccountKey = accountOf{l.serial, e.Key}, true
		c.owing[s.owes] = o
	}
}

// accountIn returns key's account in a window of l, which may be over.
func (c *loader) accountIn(l *limit, number int64, key string) *account {
	if number == l.number {
		return l.account(key)
	}
	w := c.past[pastWindow{l, number}]
	if w == nil {
		w = &window{limit: l, number: number, byKey: make(map[string]*account)}
		c.past[pastWindow{l, number}] = w
	}
	return w.account(key)
}

// addLease takes a lease or a direct charge. Its account has the charge already. The limit of a
// direct charge is nil if the nodes have forgotten it.
func (c *loader) addLease(s *session, l *limit, at *Located) {
	e := &at.Event
	if l == nil {
		l = newLimit(&Located{Event: trace.Event{Limit: e.Limit, Per: 1}})
		l.m, l.gone, l.number = c.model, true, -1
	}
	number := e.Window
	if e.Timed || l.name == KindSlots {
		number = l.number
	}
	g := &lease{id: e.Lease, session: s, limit: l, key: e.Key, account: c.accountIn(l, number, e.Key),
		amount: e.Amount + e.Kept, rest: e.Amount, window: e.Window, ends: cmp.Or(e.Until, l.end()),
		partial: true, revived: true,
		leaseDetails: &leaseDetails{granted: c.keepEvent(at), born: c.entry.now(),
			lastLimit: c.lastLimit}}
	if e.Direct {
		c.addDirect(g, e)
	} else {
		s.leases, s.returnable = append(s.leases, g), append(s.returnable, g)
	}
	if s.until > 0 {
		s.pledges = append(s.pledges, pledge{accountOf{l.serial, e.Key}, e.Amount})
	}
	c.leases[g.id], c.listed = g, append(c.listed, g)
	s.live++
	g.account.live++
	// The expiry of an untimed direct charge is unknown, so a successor of its limit must not
	// count it.
	if w := g.account.window; e.Timed || !e.Direct {
		w.leases = append(w.leases, g)
		if l.retired != nil && g.ends > c.T {
			l.retired.charge(g.key, g.ends, g.amount)
		}
	}
	if _, timed := l.kind.(timedKind); timed && e.Timed {
		c.beginTimed(g)
	}
	if k, is := l.kind.(*slotLimit); is {
		k.charge(c.model, g, nil)
		c.charged[k] -= g.amount
	}
}

func (c *loader) addDirect(g *lease, e *trace.Event) {
	g.id, g.direct = firstChargeID+c.directCharges, &directCharge{id: decisionOf(e)}
	c.directCharges++
	grants := g.session.batch(e.Serial).grants
	if grants[e.Item] == nil {
		grants[e.Item] = &directGrant{}
	}
	grants[e.Item].charges = append(grants[e.Item].charges, g)
}

// addCharge takes a charge of an account, or the tokens of its bucket.
func (c *loader) addCharge(l *limit, e *trace.Event) {
	if !e.OK && (e.Until > c.T || e.Until == 0 && e.Window == l.number) {
		c.start.largest[l.budget] = max(c.start.largest[l.budget], e.Amount)
	}
	if l.retired != nil {
		return
	}
	switch k := l.kind.(type) {
	case *bucketLimit:
		if b := k.bucket(e.Key); e.OK {
			b.tokens, b.at = product(e.Amount, l.pace()).plus(product(e.N, 1)), c.T
		} else {
			b.addOut(cmp.Or(e.Until, l.end()), e.Amount, e.Until != 0)
		}
	case *slotLimit:
		c.charged[k] += e.Amount
	case *firstHitLimit:
		k.load(e)
	case *slidingLimit:
		if e.Until != 0 {
			k.chargeTimed(e.Key, e.Until, e.Amount)
			return
		}
		a := c.accountIn(l, e.Window, e.Key)
		a.charge(e.Amount)
		if e.Tick < lastTick {
			a.chargeEarly(e.Tick, e.Amount)
		}
	default:
		l.account(e.Key).charge(e.Amount)
	}
}

// addParts takes a lease of parts, which session s can renew unless it is nil.
func (c *loader) addParts(l *limit, s *session, e *trace.Event) {
	l.parts.merged = true // the credits that are reserved for parts are unknown
	g := &partsLease{size: e.Amount, period: e.Per, until: e.Until, ceiling: never}
	if g.size > 0 && g.period > 0 {
		l.parts.own, l.parts.longestPeriod = append(l.parts.own, g), max(l.parts.longestPeriod, e.Per)
	}
	if s == nil {
		return
	}
	if s.parts == nil {
		s.parts = make(map[uint64]*sessionParts)
	}
	s.parts[l.serial] = &sessionParts{limit: l, lease: g, spent: mostCredits}
}
