package twin

import (
	"maps"

	"github.com/leased-io/leased/trace"
)

// A key's amount is, in this order: none if it or all keys are blocked, that of its override, that
// of its plan, and the limit's. A plan edit is one event for each limit, so the checker looks up a
// key's plan whenever it needs the key's amount.

// hasPlans is the version of the rules from which keys have plans, and token buckets of their own.
const hasPlans = 7

// blocksOverrides is the version of the rules from which a block of all keys outranks overrides.
const blocksOverrides = 10

// A key's bucket fills in at least minFill nanoseconds, and at most maxFillRatio times as slowly as
// the limit's.
const minFill, maxFillRatio = 160_000_000, 16

// hasKeyRates reports whether the limit is a bucket whose plans or keys have had their own rates.
func (l *limit) hasKeyRates() bool {
	b, is := l.kind.(*bucketLimit)
	return is && b.perKey
}

// keySettings are the settings of a key that apply to all limits of its budget.
type keySettings struct {
	plan    string
	blocked bool
	lapse   int64 // when the block ends; 0: when it is cleared
}

// keyAmount is the amount and burst of a plan or an override. An amount of 0 blocks.
type keyAmount struct{ amount, burst int64 }

// override is a key's own amount. Carrying it to another limit scales set, which was for the period
// per, or for slots if that is 0.
type override struct {
	keyAmount
	set, per int64
	// grown says that growBursts has raised the amount or burst to an upper bound.
	grown bool
}

// sizeOf returns the amount and burst of key. An amount of 0 blocks the key without resizing it.
func (l *limit) sizeOf(key string) keyAmount {
	if own := l.own[l.sizedBy(key)]; own.amount > 0 {
		return own.keyAmount
	}
	if a, _ := l.planOf(key); a.amount > 0 {
		return a
	}
	return keyAmount{l.amount, l.burst}
}

// planOf returns the amount that key's plan sets for l, if any.
func (l *limit) planOf(key string) (keyAmount, bool) {
	if len(l.plans) == 0 {
		return keyAmount{}, false
	}
	a, has := l.plans[l.settingsOf(key).plan]
	return a, has
}

// blocks reports whether l surely grants nothing to key. An override that blocks all keys also
// blocks keys with a plan or an override, and a budget's amount of 0 does not. The trace tells the
// two apart only if the override expires.
func (l *limit) blocks(key string) bool {
	if k := l.settingsOf(key); k.blocked && (k.lapse == 0 || l.m.T < k.lapse) {
		return true
	}
	if own, has := l.own[l.overriddenBy(key)]; has {
		return own.amount == 0 || l.m.version >= blocksOverrides && l.blocked && l.lapses[""] > 0
	}
	if a, has := l.planOf(key); has {
		return a.amount == 0 || l.blocked && l.lapses[""] > 0
	}
	return l.blocked
}

// mayBlock reports whether a denial of key may be due to a block.
func (l *limit) mayBlock(key string) bool {
	_, has := l.own[l.overriddenBy(key)]
	return l.blocks(key) || l.blocked && (!has || l.m.version >= blocksOverrides)
}

// setPlan gives the keys on a plan another amount of one limit.
func (m *model) setPlan(e *trace.Event) *Violation {
	l := m.limits[e.Limit]
	if l == nil || e.Plan == "" || e.Amount < 0 || max(e.Amount, e.Burst) > mostCredits ||
		!e.Blocked && e.Amount > 0 && (e.Burst > 0) != (l.name == KindBucket) {
		return refuse("SetPlan", "Sane", "plan %q cannot have %d of limit %d, with a burst of %d",
			e.Plan, e.Amount, e.Limit, e.Burst)
	}
	if l.plans == nil {
		l.plans = make(map[string]keyAmount)
	}
	l.edited = true
	done := m.changeRates(l, "")
	switch {
	case e.Blocked:
		l.plans[e.Plan] = keyAmount{}
	case e.Amount > 0:
		l.plans[e.Plan] = keyAmount{e.Amount, e.Burst}
	default:
		delete(l.plans, e.Plan)
	}
	done()
	m.counts.step(changesKey)
	return nil
}

// setKey assigns a key to a plan and blocks or unblocks it, or forgets all keys of a budget.
func (m *model) setKey(e *trace.Event) *Violation {
	if e.Lapse != 0 && (!e.Blocked || e.Lapse <= m.T) {
		return refuse("SetKey", "Lapse", "key %q is blocked (%t) until %d, and it is %d", e.Key,
			e.Blocked, e.Lapse, m.T)
	}
	m.indexName(e.Budget, e.Key)
	for _, l := range m.inForce {
		if l.budget == e.Budget && (len(l.plans) > 0 || len(l.own) > 0 && m.names[e.Budget] != nil) {
			defer m.changeRates(l, e.Key)()
		}
	}
	switch settings := (keySettings{e.Plan, e.Blocked, e.Lapse}); {
	case e.Key == "":
		delete(m.keys, e.Budget)
	case settings == keySettings{}:
		delete(m.keys[e.Budget], e.Key)
	case m.keys[e.Budget] == nil:
		m.keys[e.Budget] = map[string]keySettings{e.Key: settings}
	default:
		m.keys[e.Budget][e.Key] = settings
	}
	m.counts.step(changesKey)
	return nil
}

// carry gives a new limit the overrides of the limit that it replaces, or what a key owed to it.
func (m *model) carry(e *trace.Event) *Violation {
	if e.Amount != 0 {
		return m.carryOverspend(e)
	} else if e.N != 0 {
		return m.carryDebt(e)
	}
	l, old := m.limits[e.Limit], m.limits[e.From]
	if r := m.retired[e.From]; r != nil {
		old = r.limit
	}
	if l == nil || old == nil || l == old || l.budget != old.budget || l.metric != old.metric {
		return refuse("Carry", "Same", "limit %d does not replace limit %d", e.Limit, e.From)
	}
	defer m.changeRates(l, "")()
	l.own = maps.Clone(old.own)
	for key, o := range l.own {
		if o.amount = o.set; o.set > 0 && o.per > 0 && l.name != KindSlots {
			o.amount = max(1, min(mostCredits, product(o.set, l.per).floor(o.per)))
		}
		l.own[key] = o
		if until := old.lapses[key]; until > 0 {
			m.setLapse(l, &trace.Event{Key: key, Lapse: until})
		}
	}
	l.growBursts()
	return nil
}

// pacesBuckets is the cluster version from which a burst may refill in less than minFill.
const pacesBuckets = 8

// mayBePaced reports whether a bucket has the smallest capacity for its rate. That stands for all
// smaller bursts too, so a change between two of those repeats the capacity.
func (m *model) mayBePaced(l *limit, amount, burst int64) bool {
	return m.version >= pacesBuckets && l.name == KindBucket && burst > 1 &&
		burst-1 == product(amount, minFill-1).floor(l.pace())
}

// growBursts raises the burst of each override to the proportion that the limit has now. The trace
// does not say whether an override has a burst of its own, so the larger of the two counts. The
// nodes also raise an amount or burst with which the bucket would fill too slowly or too fast.
func (l *limit) growBursts() {
	for key, o := range l.own {
		if o.amount > 0 && l.burst > 0 {
			o.amount = max(o.amount, product(l.amount, 1).ceil(l.burst*maxFillRatio))
			o.burst = min(mostCredits, max(o.burst, product(l.burst, o.amount).floor(l.amount),
				min(mostCredits, product(o.amount, minFill).floor(l.pace()))+1))
			o.grown = o.grown || o.keyAmount != l.own[key].keyAmount
			l.own[key] = o
		}
	}
}

// changeRates is called before the amount of a key changes, or that of any keys if key is empty.
// The caller calls the result afterwards.
func (m *model) changeRates(l *limit, key string) (done func()) {
	b, is := l.kind.(*bucketLimit)
	if !is {
		return func() { m.lowerOwing(l) }
	}
	was := b.beforeChange(key)
	return func() {
		b.afterChange(was, key != "")
		m.lowerOwing(l)
	}
}

// beforeChange refills the buckets of a key, or of all keys, and returns their amounts and bursts.
func (l *bucketLimit) beforeChange(key string) map[string]keyAmount {
	was := make(map[string]keyAmount)
	note := func(key string) {
		l.bucket(key).refill(l, key, l.m.T)
		was[key] = keyAmount{l.amountOf(key), l.burstOf(key)}
	}
	if key != "" {
		members := l.membersOf(key)
		for _, account := range members {
			l.bucket(account).networkEdits++
		}
		for _, account := range append(l.accountsOf(key), members...) {
			if l.buckets[account] != nil || l.watches[account] != nil {
				note(account)
			}
		}
		return was
	}
	l.edits++
	for key := range l.buckets {
		note(key)
	}
	for key := range l.watches {
		note(key)
	}
	return was
}

// afterChange continues the buckets at their new rates. Before resizesBuckets, a bucket that was
// full may be full at its new size, because the nodes forget full buckets.
func (l *bucketLimit) afterChange(was map[string]keyAmount, oneKey bool) {
	l.perKey = l.perKey || len(l.plans) > 0 || len(l.own) > 0 && l.m.version >= hasPlans
	for key, old := range was {
		now, b := keyAmount{l.amountOf(key), l.burstOf(key)}, l.buckets[key]
		if now == old {
			continue
		}
		grown := int64(0)
		if l.m.version >= resizesBuckets {
			_, own := l.own[l.overriddenBy(key)]
			b.guessed = own && !oneKey && (b.guessed || b.excess != wide{})
			grown = l.resize(b, old, now)
			l.addTokens(key, grown)
			if own && !oneKey || l.m.T == l.m.upgradedAt { // see growBursts
				b.due = 0
			}
		} else if b.out.sum == 0 && !b.tokens.less(product(old.burst, l.pace())) {
			grown = max(0, now.burst-old.burst)
			b.tokens = b.tokens.plus(product(grown, l.pace()))
		}
		if l.current != nil && l.current.byKey[key] != nil { // its window has had both rates
			l.addTokens(key, l.burstAndRefill(old.burst, old.amount))
		}
		if w := l.watches[key]; w != nil {
			now.amount = max(now.amount, l.partsLoad(l.m.T).amount)
			w.judge.(*bucketJudge).change(l.m, now, grown)
		}
	}
}

// change gives the judge's key a rate of its own. The burst is never lowered, since leases of the
// larger bucket may be outstanding.
func (j *bucketJudge) change(m *model, to keyAmount, grown int64) {
	own := append(rates(nil), *j.rates...)
	from, until := m.stampedBetween()
	own.set(to.amount, max(to.burst, own.last().burst), from, until)
	if j.rates = &own; grown > 0 {
		j.boost(m, grown, 0)
	}
}
