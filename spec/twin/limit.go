package twin

import (
	"maps"
	"slices"

	"github.com/leased-io/leased/trace"
)

// limit is one life of a limit. A limit that is removed and created again has another number.
type limit struct {
	serial uint64
	// lineage is the first of the limits that have had its budget, metric and period without a pause.
	lineage        uint64
	budget, metric string
	shape
	kind   kind // what its kind does otherwise than others, and what it keeps for that
	amount int64
	own    map[string]override  // by key
	plans  map[string]keyAmount // by name
	lapses map[string]int64     // by key, "" for all: until when an override is in force
	shares bool                 // what is left of an account may be withheld from some who ask
	gone   bool                 // it was removed
	keyed  bool                 // its budget has keys; always false before namesAccounts
	// blocked: it grants nothing but to keys that have an amount of their own.
	blocked bool
	at      Located // where it came into force or was last changed
	// edited says that the limit's amount, overrides or plans may have changed since its creation.
	edited bool

	number  int64   // of its window
	phase   int64   // added to cluster time to find the window, in a restored cluster
	current *window // nil until something is granted from it
	// until: nothing is granted before the first window that begins at or after it. 0: the limit
	// does not start empty. heirs is when leases that another cluster granted of such a limit
	// count no more.
	until, heirs int64
	lastExpiry   int64 // of its timed or extended leases
	aligned
	heir
	credits
	parts   limitParts
	folded  map[string]*expiries // by key: see foldedOf
	retired *retired             // nil: it has not

	features limitFeatures
}

// newLimit returns the limit that an event brings into force, not yet in a window.
func newLimit(at *Located) *limit {
	e := &at.Event
	l := &limit{serial: e.Limit, lineage: e.Limit, budget: e.Budget, metric: e.Metric,
		shape: shapeOf(e), amount: e.Amount, shares: e.Shares, blocked: e.Blocked, until: e.Until,
		phase: e.Phase, keyed: e.Keyed, at: *at}
	l.kind = kindOf(l)
	return l
}

// start returns the first instant of its window, or of an aligned limit one that is no later.
func (l *limit) start() int64 {
	if l.rebased {
		return l.rebasedStart
	}
	if l.zone != nil {
		return max(0, (l.number-l.shift)*nanos-l.calendar.off-l.calendar.slowed)
	}
	return max(0, l.number*l.span-l.phase)
}

// end returns the first instant after its window.
func (l *limit) end() int64 {
	if l.zone != nil {
		return l.over - l.calendar.off
	}
	return (l.number+1)*l.span - l.phase
}

// windowAt returns the window that cluster time t lies in.
func (l *limit) windowAt(t int64) int64 {
	if l.zone != nil {
		return l.zone.Begin(l.align, t+l.calendar.off)/nanos + l.shift
	}
	return (t + l.phase) / l.span
}

// empty reports whether the limit grants nothing in its window.
func (l *limit) empty() bool { return l.start() < l.until }

// starts ends the time in which the limit is empty, if that is over: it stays so whatever the
// calendar does.
func (l *limit) starts() {
	if !l.empty() {
		l.until, l.heirs = 0, 0
	}
}

// opens returns when a limit that starts empty grants for the first time, and any other one enters
// its next window.
func (l *limit) opens() int64 {
	switch {
	case l.zone != nil:
		return l.opensAligned()
	case l.empty():
		return (l.windowAt(l.until-1)+1)*l.span - l.phase
	default:
		return l.end()
	}
}

// account returns the account of key in the limit's window.
func (l *limit) account(key string) *account {
	w := l.current
	if w == nil {
		w = &window{limit: l, number: l.number, end: l.end(), byKey: make(map[string]*account),
			before: l.before, opened: l.opened}
		l.current = w
	}
	return w.account(key)
}

// account returns the account of key in the window, and creates it if necessary.
func (w *window) account(key string) *account {
	l, a := w.limit, w.byKey[key]
	if a == nil {
		a = &account{window: w, key: key, tally: WindowTally{
			Budget: l.budget, Metric: l.metric, Key: key, Limit: l.serial, Kind: l.name,
			Per: l.per, Span: l.span, Window: w.number, Align: l.align,
		}}
		w.byKey[key] = a
		w.accounts = append(w.accounts, a)
	}
	return a
}

// charge charges n credits to the account itself, and not to an expiry.
func (a *account) charge(n int64) { a.used, a.window.hasUntimed = a.used+n, true }

// used returns what key is charged in w, which may be nil.
func (w *window) used(key string) int64 {
	if a := w.charges(key); a != nil {
		return a.used
	}
	return 0
}

// charges returns key's account in w, or nil if w is nil or has no charge for it.
func (w *window) charges(key string) *account {
	if w == nil || !w.hasUntimed {
		return nil
	}
	return w.byKey[key]
}

// limit is the event of a limit that comes into force, changes or is removed.
func (m *model) limit(at *Located) *Violation {
	e := &at.Event
	l := m.limits[e.Limit]
	if l == nil {
		return m.putLimit(newLimit(at), e)
	}
	action := "ChangeLimit"
	switch {
	case e.Key != "":
		action = "ChangeKey"
	case e.Amount == 0:
		action = "RemoveLimit"
	}
	if v := m.mayChange(action, l, e); v != nil {
		return v
	}
	l.at, l.parts.edited, l.edited = *at, m.T, true
	defer m.lowerOwing(l)
	switch action {
	case "ChangeKey":
		return m.changeKey(l, e)
	case "RemoveLimit":
		return m.removeLimit(l, e)
	default:
		return m.changeLimit(l, e)
	}
}

// putLimit brings a limit into force. It starts empty while leases count that were granted before,
// of a limit in whose place it comes, or by another cluster.
func (m *model) putLimit(l *limit, e *trace.Event) *Violation {
	if e.Limit <= m.lastLimit {
		return refuse("PutLimit", "Unused", "limit %d cannot come into force after limit %d", e.Limit,
			m.lastLimit)
	}
	wrong := l.kind.wrong(e)
	switch {
	case e.Amount < 1 || e.Per < 1:
		wrong = "an amount and a period are at least 1"
	case e.Key != "" || e.Lapse != 0:
		wrong = "it would be for one key, or for a time"
	case e.Phase != 0 && (!m.successor.is || !l.allowsPhase(e.Phase)):
		wrong = "its phase is out of range, or it is no fixed window of a restored cluster"
	}
	until := m.graves[grave{l.budget, l.metric}]
	if until <= m.T || m.successor.resumes(l, e.Amount) {
		until = 0
	}
	switch {
	case wrong != "":
		return refuse("PutLimit", "Sane", "limit %d of %d per %d ns cannot come into force: %s",
			e.Limit, e.Amount, e.Per, wrong)
	case e.Until < until || e.OK != (e.Until == 0):
		return refuse("PutLimit", "Grave", "limit %d starts empty: %t, until %d; leases of a limit in "+
			"its place count until %d", e.Limit, !e.OK, e.Until, until)
	}
	if v := m.enterCalendar(l); v != nil {
		return v
	}
	l.number, l.heirs = l.windowAt(m.T), m.successor.over(l, e.Amount)
	switch {
	case l.start() < l.heirs && l.until < l.heirs:
		return refuse("PutLimit", "Heir", "limit %d comes into force and does not start empty until "+
			"%d, when the old cluster's leases of it count no more", l.serial, l.heirs)
	case e.Limit != m.lastLimit+1:
		return refuse("PutLimit", "Next", "limit %d comes into force after limit %d", e.Limit,
			m.lastLimit)
	}
	l.starts()
	name := grave{l.budget, l.metric}
	l.heir = heir{m: m, began: m.T, before: m.generationsOf(name), late: m.lastCharge[name],
		byName: m.version >= namesAccounts}
	l.enters()
	l.born = l.opened
	for _, old := range m.entry.removed {
		if (debtor{old.budget, old.metric, old.per}).names(l) {
			l.lineage = min(l.lineage, old.lineage)
		}
	}
	m.lastLimit = e.Limit
	m.limits[l.serial] = l
	m.inForce = append(m.inForce, l)
	m.budgets[l.budget]++
	m.changes[l.budget]++
	m.nextEnd = min(m.nextEnd, l.end())
	m.inheritParts(l)
	l.kind.begin(m)
	switch {
	case l.empty():
		m.counts.step(putsEmpty)
	case len(l.before) > 0:
		m.counts.step(putsCharged)
	default:
		m.counts.step(puts)
	}
	return nil
}

// mayChange are the guards that all changes of a limit have in common.
func (m *model) mayChange(action string, l *limit, e *trace.Event) *Violation {
	if v := m.rolled(l); v != nil {
		return v
	}
	is := shapeOf(e)
	is.burst = l.burst // a bucket's may change
	longest := max(l.kind.ends(m.T), l.lastExpiry, l.parts.lastUntil()) - m.T
	switch {
	case e.Budget != l.budget || e.Metric != l.metric || e.Per != l.per || e.Amount < 0 ||
		e.Amount > 0 && e.Phase != l.phase ||
		action != "RemoveLimit" && is != l.shape || e.Amount > 0 && l.kind.wrong(e) != "":
		return refuse(action, "Same", "limit %d is %s %s per %d ns and cannot become another one",
			l.serial, l.budget, l.metric, l.per)
	case e.TTL != 0 && e.TTL != longest && !l.parts.merged: // an older recorder does not say
		return refuse(action, "Ttl", "limit %d was changed, and its leases said to be out for %d ns; "+
			"they may be for %d", l.serial, e.TTL, longest)
	case e.Lapse != 0 && (e.Lapse <= m.T || e.Amount == 0):
		return refuse(action, "Lapse", "limit %d is overridden for key %q until %d, and it is %d",
			l.serial, e.Key, e.Lapse, m.T)
	}
	return nil
}

// extendsClosures is the cluster version from which a closed token bucket that is slowed down waits
// until it has refilled at its new rate, also for the leases of a limit that it replaced.
const extendsClosures = 8

// changeLimit gives a limit another amount, or a bucket another burst, which leaves its accounts
// as they are. A limit that waits for older leases waits on, or longer.
func (m *model) changeLimit(l *limit, e *trace.Event) *Violation {
	same, until := e.Amount == l.amount && e.Burst == l.burst, int64(0)
	if l.empty() {
		changed := *l
		changed.burst = e.Burst
		changed.kind = kindOf(&changed)
		l.heirs = max(l.heirs, m.successor.over(&changed, e.Amount))
		until = max(l.until, l.heirs)
		// A trace does not say when the leases end that a bucket waits for, only that it is by l.until.
		if m.version >= extendsClosures && l.kind.rules().alike && e.Until > until &&
			e.Until <= l.until+changed.kind.memory(e.Amount) {
			until = e.Until
		}
	}
	switch {
	case l.empty() && e.Until < l.until:
		return refuse("ChangeLimit", "Waits", "limit %d is changed, and does not stay empty until %d",
			l.serial, l.until)
	case e.Until < until:
		return refuse("ChangeLimit", "Heir", "limit %d is changed and does not stay empty until %d, "+
			"when the old cluster's leases of it count no more", l.serial, until)
	case same && e.Shares == l.shares && e.Blocked == l.blocked && e.Lapse == l.lapses[""] &&
		!m.mayBePaced(l, e.Amount, e.Burst):
		return refuse("ChangeLimit", "Amount",
			"limit %d of %d, burst %d is changed, and stays as it is", l.serial, l.amount, l.burst)
	case e.Until != until || e.OK != (until == 0):
		return refuse("ChangeLimit", "Empty", "limit %d is empty: %t, until %d; it is until %d",
			l.serial, !e.OK, e.Until, until)
	}
	m.setLapse(l, e)
	l.until, l.shares, l.blocked = until, e.Shares, e.Blocked
	if !same {
		l.kind.change(m, e.Amount, e.Burst)
	}
	if l.kind.rules().alike && !same {
		m.counts.step(changesBucket)
	} else {
		m.counts.step(changes)
	}
	return nil
}

// changeKey gives one key another amount than all have, or blocks it, or, with 0, has it be as all
// are again.
func (m *model) changeKey(l *limit, e *trace.Event) *Violation {
	until := int64(0)
	if l.empty() {
		until = l.until
	}
	own, has := l.own[e.Key]
	set := override{keyAmount: keyAmount{e.Amount, e.Burst}, set: e.Amount, per: l.per}
	if e.Blocked {
		set = override{}
	} else if l.name == KindSlots {
		set.per = 0
	}
	switch {
	case l.kind.rules().alike && set.amount > 0 && m.version < hasPlans:
		return refuse("ChangeKey", "Alike", "key %q gets a bucket of its own in limit %d; all of a "+
			"limit are refilled alike", e.Key, l.serial)
	case e.Amount == 0 && !has || e.Amount > 0 && has && own == set && e.Lapse == l.lapses[e.Key] &&
		!m.mayBePaced(l, e.Amount, e.Burst):
		return refuse("ChangeKey", "Amount", "key %q has %d of its own of limit %d (%t), and gets %d",
			e.Key, own.amount, l.serial, has, e.Amount)
	case e.OK != (until == 0) || e.Until != until:
		return refuse("ChangeKey", "Empty", "limit %d is empty: %t, until %d; it is until %d",
			l.serial, !e.OK, e.Until, until)
	}
	m.setLapse(l, e)
	m.indexName(l.budget, e.Key)
	defer m.changeRates(l, e.Key)()
	if e.Amount == 0 {
		delete(l.own, e.Key)
	} else {
		if l.own == nil {
			l.own = make(map[string]override)
		}
		l.own[e.Key] = set
	}
	m.counts.step(changesKey)
	return nil
}

// setLapse notes until when an override is in force, if that is for a time.
func (m *model) setLapse(l *limit, e *trace.Event) {
	if until := l.lapses[e.Key]; until > 0 && until <= m.T {
		m.counts.step(lapses)
	}
	delete(l.lapses, e.Key)
	if e.Lapse == 0 {
		return
	}
	if l.lapses == nil {
		l.lapses = make(map[string]int64)
	}
	l.lapses[e.Key] = e.Lapse
	if m.nextLapse == 0 || e.Lapse < m.nextLapse {
		m.nextLapse = e.Lapse
	}
}

// lapsed returns the key of an override that is over and still in force, for key or for all.
func (m *model) lapsed(l *limit, key string) (of string, is bool) {
	for _, of := range [...]string{"", key} {
		if until := l.lapses[of]; until > 0 && until <= m.T {
			return of, true
		}
	}
	return "", false
}

// overridesLapsed checks at the end of an entry that it has ended all overrides whose time was
// over.
func (m *model) overridesLapsed() *Violation {
	if m.nextLapse == 0 || m.T < m.nextLapse {
		return nil
	}
	m.nextLapse = 0
	for _, l := range m.inForce {
		for _, key := range slices.Sorted(maps.Keys(l.lapses)) {
			until := l.lapses[key]
			if until <= m.T {
				return violated(Lapse, []Located{m.entry.at, l.at},
					"limit %d was overridden for key %q until %d, and is so at %d", l.serial, key, until, m.T)
			}
			if m.nextLapse == 0 || until < m.nextLapse {
				m.nextLapse = until
			}
		}
	}
	return nil
}

// removeLimit ends a limit's life. Its leases may be spent until its window ends, and count after
// that: a limit in its place starts empty, or bears what they are charged.
func (m *model) removeLimit(l *limit, e *trace.Event) *Violation {
	if !e.OK || e.Until != 0 {
		return refuse("RemoveLimit", "Empty", "limit %d is removed, and said to be empty until %d",
			l.serial, e.Until)
	}
	maps.DeleteFunc(m.graves, func(_ grave, until int64) bool { return until <= m.T })
	g := grave{l.budget, l.metric}
	until := l.until // if the limit is empty, leases that were granted before may count longer
	if m.version < corrects {
		until = max(until, l.end()+l.kind.memory(l.amount))
	} else {
		m.retire(l)
	}
	m.graves[g] = max(m.graves[g], until)
	m.markAmbiguousDebts(l)
	delete(m.limits, l.serial)
	l.gone, m.entry.removed = true, append(m.entry.removed, l)
	m.inForce = slices.DeleteFunc(m.inForce, func(other *limit) bool { return other == l })
	m.changes[l.budget]++
	if m.budgets[l.budget]--; m.budgets[l.budget] == 0 {
		delete(m.budgets, l.budget)
		delete(m.families, l.budget) // another budget of its name is told of anew
	}
	if w := l.current; w != nil {
		w.end = l.end() // the calendar may have moved it since the window's first grant
		m.dying = append(m.dying, w)
		m.nextEnd = min(m.nextEnd, w.end)
	}
	l.kind.remove(m)
	for _, s := range m.sessions {
		s.homeless = s.homeless || s.owner.budget == l.budget
	}
	m.counts.step(removes)
	return nil
}
