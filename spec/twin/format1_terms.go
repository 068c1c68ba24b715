package twin

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/trace"
)

// Format 1 does not state an account's terms, so this file derives an upper bound for them from the
// edits. A block only ever denies, so it counts as no change. The file is frozen.

// derivedSettings is what format 1 requires the reader to know about a limit.
type derivedSettings struct {
	plans     map[string]size
	overrides map[string]override // by key
	// widest has the largest amount and burst of any override of an address or a network.
	widest  size
	aliases map[string][]*account // by name: see nameOf
	edits   int                   // of size

	span             int64 // the length of a sliding limit's sub-windows
	rolls            int64
	removedOverrides map[string]override
}

func (s size) max(o size) size { return size{max(s.amount, o.amount), max(s.burst, o.burst)} }

// override is a key's own size. It was set as the amount own per the period per, which is 0 for
// slots, when the limit had been edited that many times.
type override struct {
	size
	own, per int64
	edits    int
}

// derivedTerms is what format 1 requires the reader to know about an account.
type derivedTerms struct {
	credits []credit
	// current has the terms since the last edit, and peak the highest since the last grant.
	current, peak terms
	burst         int64 // since the last edit, without credits
}

// credit raises a cap by n until an instant. That of a fixed limit ends with its window instead.
type credit struct{ n, until, rolls int64 }

// A key's bucket takes at most maxFillRatio times as long to fill as the limit's.
const maxFillRatio = 16

func newDerivedSettings(e *trace.Event) derivedSettings {
	return derivedSettings{span: e.Span, plans: map[string]size{}, overrides: map[string]override{},
		aliases: map[string][]*account{}}
}

// deriveTerms takes an edit of a limit that is in force.
func (l *logReader) deriveTerms(lim *limit, e *trace.Event) {
	switch to := (size{e.Amount, e.Burst}); {
	case e.Kind == trace.KindLimit && e.Key == "":
		lim.edits++
	case e.Kind == trace.KindLimit:
		o := override{size: to, own: e.Amount, per: lim.Per, edits: lim.edits}
		if e.Own != 0 { // in a checkpoint
			o.own, o.per = e.Own, e.Per
		} else if lim.Kind == KindSlots {
			o.per = 0
		}
		if e.Blocked {
			o = override{}
		}
		if !lim.setOverride(e.Key, o) {
			lim.refreshKey(e.Key, l.now)
			return
		}
	case e.Kind == trace.KindPlan:
		lim.plans[e.Plan] = to
		if e.Amount == 0 {
			delete(lim.plans, e.Plan)
		}
	case e.Kind == trace.KindCarry && e.Until != 0:
		l.account(lim, e.Key).windowEnd = e.Until
		return
	case e.Kind == trace.KindCarry && e.Amount == 0 && e.N == 0 && l.limits[e.From] != nil:
		lim.carry(l.limits[e.From])
	case e.Kind == trace.KindCredit:
		l.credit(l.account(lim, e.Key), e)
		return
	default:
		return
	}
	lim.refreshAll(l.now)
}

// setOverride sets or removes an override, and reports whether that may concern other names.
func (lim *limit) setOverride(key string, o override) bool {
	if o.amount == 0 {
		delete(lim.overrides, key)
		return false
	}
	lim.overrides[key] = o
	before := lim.widest
	if isAddress(key) {
		lim.widest = before.max(o.size)
	}
	return lim.widest != before
}

// carry gives a new limit the overrides of the one that it replaces, scaled to its period.
func (lim *limit) carry(old *limit) {
	overrides := old.overrides
	if old.removed {
		overrides = old.removedOverrides
	}
	for key, o := range overrides {
		o.amount, o.edits = o.own, -1
		if o.per > 0 && lim.Kind != KindSlots {
			scaled, _ := mulDiv(o.own, lim.Per, o.per)
			o.amount = max(1, scaled)
		}
		lim.setOverride(key, o)
	}
}

// setKey assigns a key to a plan, or takes the plans of all keys away.
func (l *logReader) setKey(b *budget, e *trace.Event) {
	all := e.Key == "" || e.Plan != "" && isAddress(e.Key) && !b.addressPlans[e.Plan]
	switch {
	case e.Key == "":
		clear(b.plans)
	case e.Plan == "":
		delete(b.plans, e.Key)
	default:
		b.plans[e.Key] = e.Plan
		b.addressPlans[e.Plan] = b.addressPlans[e.Plan] || all
	}
	for _, lim := range b.limits {
		if all {
			lim.refreshAll(l.now)
		} else {
			lim.refreshKey(e.Key, l.now)
		}
	}
}

// credit takes a reset or a credit. The corrections of a credit only lower it, and are ignored.
func (l *logReader) credit(a *account, e *trace.Event) {
	switch lim := a.limit; {
	case e.OK:
		a.windowEnd = 0
	case e.Lease == 0 && !e.Direct:
		if lim.Kind == KindBucket {
			a.peak.gift += e.Amount
		}
		a.raise(e.Amount, e.Until, l.now)
		own, _ := a.size()
		l.noteCredit(a, e, own)
	}
}

// raise adds n to an account's cap until an instant, or for the window of a fixed limit.
func (a *account) raise(n, until, now int64) {
	c := credit{n, until, a.limit.rolls}
	if a.limit.Kind == KindWindow {
		c.until = never
	}
	if last := len(a.credits) - 1; last >= 0 && a.credits[last].until == c.until &&
		a.credits[last].rolls == c.rolls {
		a.credits[last].n += n
	} else {
		a.credits = append(a.credits, c)
	}
	a.refresh(now)
}

// takeTerms returns the terms of a grant. own is the amount that the request brought along, or 0.
func (a *account) takeTerms(now, own int64) terms {
	if len(a.credits) > 0 {
		a.refresh(now)
	}
	t := a.peak
	a.peak = a.current
	if a.limit.Kind == KindBucket {
		return t
	}
	if own > 0 {
		s, _ := a.size()
		return terms{cap: a.current.cap - max(0, s.amount-own)}
	}
	return terms{cap: a.current.cap}
}

func (lim *limit) addAccount(a *account) {
	if name := nameOf(a.key); name != a.key {
		lim.aliases[name] = append(lim.aliases[name], a)
	}
	a.refresh(0)
	a.peak.gift = 0
}

func (lim *limit) refreshAll(now int64) {
	for _, a := range lim.accounts {
		a.refresh(now)
	}
}

func (lim *limit) refreshKey(key string, now int64) {
	if a := lim.accounts[key]; a != nil {
		a.refresh(now)
	}
	for _, a := range lim.aliases[key] {
		a.refresh(now)
	}
}

// refresh computes an account's terms again.
func (a *account) refresh(now int64) {
	lim := a.limit
	s, _ := a.size()
	t := terms{cap: s.amount}
	if lim.Kind == KindBucket {
		t = terms{cap: s.burst, rate: s.amount}
	}
	// A larger burst adds at most the difference to a bucket's tokens.
	a.peak.gift += max(0, t.cap-a.burst)
	a.burst = t.cap
	a.credits = slices.DeleteFunc(a.credits, func(c credit) bool {
		return c.until <= now || lim.Kind == KindWindow && c.rolls != lim.rolls
	})
	for _, c := range a.credits {
		t.cap += c.n
	}
	a.current = t
	a.peak.cap, a.peak.rate = max(a.peak.cap, t.cap), max(a.peak.rate, t.rate)
}

// size returns the size of an account, and false if that is only an upper bound.
func (a *account) size() (size, bool) {
	lim, name := a.limit, nameOf(a.key)
	if len(lim.overrides) == 0 && len(lim.plans) == 0 {
		return lim.size, true
	}
	if o, ok := lim.overrides[a.key]; ok {
		return lim.follow(o), o.edits == lim.edits
	}
	s := cmp.Or(lim.plans[lim.budget.plans[a.key]], lim.size)
	if name == a.key && !isAddress(name) {
		return s, true
	}
	// The account may have the settings of its name, or of an address or a network that it
	// overlaps.
	s = s.max(lim.follow(lim.overrides[name])).max(lim.plans[lim.budget.plans[name]])
	if isAddress(name) {
		s = s.max(lim.follow(override{size: lim.widest, edits: -1}))
		for plan, ofAddress := range lim.budget.addressPlans {
			if ofAddress {
				s = s.max(lim.plans[plan])
			}
		}
	}
	return s, false
}

// follow returns the size of an override. When a bucket is edited, the nodes adjust the sizes of
// its overrides without an event.
func (lim *limit) follow(o override) size {
	if lim.Kind != KindBucket || o.edits == lim.edits || o.amount == 0 {
		return o.size
	}
	slowest, _ := mulDiv(lim.amount, 1, max(1, lim.burst)*maxFillRatio)
	amount := max(o.amount, slowest+1)
	proportional, _ := mulDiv(lim.burst, amount, max(1, lim.amount))
	paced, _ := mulDiv(amount, minFill, lim.Per)
	return size{amount, max(o.burst, proportional+1, paced+1)}
}

// deriveCharge completes the charge of a grant.
func (l *logReader) deriveCharge(a *account, e *trace.Event, c *charge) {
	c.terms = a.takeTerms(l.now, e.Own)
	if a.limit.Kind == KindFirstHit && a.windowEnd <= l.now {
		a.windowEnd = l.now + e.TTL
		if !l.restored { // or else the window may be one of the backup
			a.windowEnd = max(a.windowEnd, l.now+a.limit.Per)
		}
	}
}

// takeDecision takes the event that precedes the charges or the denial of a decision's part.
func (l *logReader) takeDecision(e *trace.Event, where position) {
	l.openBatch(e.Session, e.Serial)
	if e.OK {
		b := l.budgetOf(l.session(cmp.Or(e.PartSession, e.Session)), e)
		l.beginDecision(grantID{session: e.Session, number: e.Serial}, e, b, where)
	}
}

// endFormat1 continues the log in format 2. An account starts again from its stated usage if the
// reader has allowed for a credit, an edit or a checkpoint in its terms, which no grant will state.
func (l *logReader) endFormat1() {
	for _, a := range l.accounts {
		if len(a.credits) > 0 || a.peak != a.current || l.checkpoint.Index > 0 {
			l.cancel(a, everything)
			a.credited = true
		}
		a.stated, a.revision = terms{cap: a.burst, rate: a.current.rate}, a.limit.revisionOf(a.key)
	}
}
