package twin

import (
	"cmp"
	"maps"
	"slices"
)

// From version 3 of the state machine's rules on, a limit that is replaced or removed retires. Each
// of its leases leaves a charge: n credits that may be spent until u. At first n is what it was
// granted and u its end; a return makes n less, and once its session has settled the limit, u is
// the instant after. The limits that take its place grant what these charges leave of their amounts
// (spec/proof-details.md, "What a replacement limit may grant"; Charges.v).

// corrects is the version of the rules that has limits retire.
const corrects = 3

// keepsUsage is the version of the rules from which a limit also counts the usage that only the
// longest limit of a generation remembers, and a bucket starts with what earlier limits spent.
const keepsUsage = 7

// namesAccounts is the version of the rules from which a key inherits only the charges of the key
// with the same name, whichever template built it.
const namesAccounts = 9

// charges are credits, by the instant until which they may be spent.
type charges map[int64]int64

// after returns those that may be spent after an instant.
func (c charges) after(t int64) (sum int64) {
	for until, n := range c {
		if until > t {
			sum += n
		}
	}
	return sum
}

// retired is a limit that has retired.
type retired struct {
	*limit
	template string // which made its keys
	until    int64  // when its last lease is over
	byKey    map[string]charges
	whole    charges            // of all keys
	spent    map[string][]spend // on its leases since then, by key
	// unsure: it may have ended just before the rules had limits retire.
	unsure bool
	// keepsUsage says that it surely retired by the rules of that version. It may remember charges
	// from the instant remembers on, and no earlier ones.
	keepsUsage bool
	remembers  int64
	// lastSerial is the highest serial number at the retirement. Only later limits replace this one.
	lastSerial uint64
	// leaseExpiry is the expiry of a fixed-window lease granted at the retirement.
	leaseExpiry int64
}

// generation are limits of one name that ended together. Whoever spends a credit of one draws on
// all of them, so it counts once: as what the least charged of them is charged.
type generation struct {
	limits []*retired
	// limit and lease are the last numbers when the first of them ended.
	limit, lease uint64
}

// heir is what a limit has that came into force while leases of others of its name were out.
type heir struct {
	m       *model
	began   int64 // when it came into force: it bounds what is spent from then on
	entered int64 // when the log entered its window, or began, if that was later
	before  []*generation
	byName  bool // it came into force under the rules of namesAccounts
	// late is the end of all that the limits before it were charged. Until it counts nothing from
	// then any more it may have less than it must: what was spent before it came into force may
	// count, too.
	late int64
	// born and opened are when it came into force and entered its window, if others are before it.
	born, opened *moment
}

// enters notes that the log enters a window of the limit, or its first one with the limit.
func (h *heir) enters() {
	if h.entered = h.m.T; len(h.before) > 0 {
		h.opened = h.m.entry.now()
	}
}

// retire has a limit retire, with the leases that are out.
func (m *model) retire(l *limit) {
	m.forgetRetired()
	r := &retired{limit: l, template: m.families[l.budget].template, until: m.T,
		byKey: make(map[string]charges), whole: make(charges), spent: make(map[string][]spend),
		unsure: m.entry.at.Event.Version > 0, lastSerial: m.lastLimit, leaseExpiry: l.kind.ends(m.T)}
	r.keepsUsage = m.version >= keepsUsage && !r.unsure
	r.remembers = min(l.kind.since(), l.start()) - l.span
	for _, g := range m.leasesOut(l) {
		for _, c := range g.charges() {
			if c.at > m.T {
				r.charge(g.key, c.at, c.n)
				r.until = max(r.until, c.at)
			}
		}
		r.spent[g.key], g.ahead = append(r.spent[g.key], g.ahead...), nil
	}
	m.retireFolded(r)
	l.retired = r
	m.retireParts(r)
	m.retired[l.serial] = r
	name := grave{l.budget, l.metric}
	m.lastCharge[name] = max(m.lastCharge[name], l.end(), l.kind.ends(m.T), l.lastExpiry)
	all := m.generations[name]
	if n := len(all); n > 0 && l.serial <= all[n-1].limit && m.lastLease == all[n-1].lease {
		all[n-1].limits = append(all[n-1].limits, r)
		return
	}
	m.generations[name] = append(all, &generation{[]*retired{r}, m.lastLimit, m.lastLease})
}

// lastEnd returns when the last leases of a generation are over.
func (g *generation) lastEnd() (until int64) {
	for _, r := range g.limits {
		until = max(until, r.until)
	}
	return until
}

// generationsOf returns the limits of a name that retired and have leases out, oldest first.
func (m *model) generationsOf(name grave) (all []*generation) {
	for _, g := range m.generations[name] {
		if g.lastEnd() > m.T {
			all = append(all, g)
		}
	}
	return all
}

// forgetRetired forgets the limits whose leases are over. The limits that came into force before
// know what they still count.
func (m *model) forgetRetired() {
	maps.DeleteFunc(m.retired, func(_ uint64, r *retired) bool { return r.until < m.T })
	for name, all := range m.generations {
		all = slices.DeleteFunc(all, func(g *generation) bool { return g.lastEnd() < m.T })
		if m.generations[name] = all; len(all) == 0 {
			delete(m.generations, name)
		}
	}
}

// charge charges n credits more, or fewer.
func (r *retired) charge(key string, until, n int64) {
	if r.byKey[key] == nil {
		r.byKey[key] = make(charges)
	}
	r.byKey[key][until] += n
	r.whole[until] += n
}

// leasesOut returns the leases of l that may not have expired.
func (m *model) leasesOut(l *limit) []*lease {
	all := slices.DeleteFunc(slices.Clone(l.kind.leases()), func(g *lease) bool {
		return g.timed != nil
	})
	for _, x := range m.expiring {
		if x.lease.limit == l {
			all = append(all, x.lease)
		}
	}
	return all
}

// charges returns what a lease is charged, and until when: what was granted and not given back.
func (g *lease) charges() (all []expiry) {
	until, n := g.mayBeSpentUntil(), g.amount-g.returned
	switch {
	case g.slots != nil:
		n = g.slots.out
	case g.timed != nil && g.timed.moved != nil:
		n -= g.timed.moved.sum
		for _, c := range g.timed.moved.list {
			all = append(all, expiry{min(c.at, until), c.n})
		}
	}
	return append(all, expiry{until, n})
}

// mayBeSpentUntil returns the first instant at which nothing of a lease can be spent, as far as the
// log tells.
func (g *lease) mayBeSpentUntil() int64 {
	if s := g.settlement(); s != nil {
		return min(g.ends, s.t+1)
	}
	return g.ends
}

// borneBy returns the charges of r that the account of key bears in the limit l, which comes after
// it. Before namesAccounts, each key bears all of them if the template has changed.
func (r *retired) borneBy(l *limit, key string) []charges {
	if l.byName {
		return []charges{r.byKey[key]}
	} else if r.bearsAll(l, key) {
		return []charges{r.whole}
	}
	return []charges{r.byKey[key], r.byKey[""]}
}

// bearsAll reports whether key bears the charges of all keys of r. A window of l may be checked
// after l has retired too, when its budget has another template or is deleted.
func (r *retired) bearsAll(l *limit, key string) bool {
	template := l.m.families[l.budget].template
	if l.retired != nil {
		template = l.retired.template
	}
	// The trace may omit the default template.
	return key == "" || cmp.Or(r.template, "{key}") != cmp.Or(template, "{key}")
}

// chargedAfter returns what key is charged for leases of limits before l that may be spent after an
// instant.
func (l *limit) chargedAfter(key string, after int64) (sum int64) {
	for _, g := range l.before {
		least := int64(never)
		for _, r := range g.limits {
			least = min(least, r.chargedAfter(l, key, after))
		}
		sum += least
	}
	return sum
}

// chargedAfter returns the charges of r after an instant that the account of key bears in l.
func (r *retired) chargedAfter(l *limit, key string, after int64) (n int64) {
	for _, c := range r.borneBy(l, key) {
		n += c.after(after)
	}
	return n
}

// outlasts reports whether r is the only limit of its generation that can know what was spent from
// an instant on, while r was in force.
func (r *retired) outlasts(g *generation, at int64) bool {
	return r.keepsUsage && !slices.ContainsFunc(g.limits, func(other *retired) bool {
		return other != r && other.remembers <= max(at, r.began)
	})
}

// inherited is what the limits before l leave key less. Of each generation that is the least
// charge, or the charge of a limit that l replaced and that alone remembers the start of l's
// interval.
func (l *limit) inherited(key string) (sum int64) {
	for _, g := range l.before {
		least, alone := int64(never), int64(0)
		for _, r := range g.limits {
			n := r.chargedAfter(l, key, l.counts())
			if least = min(least, n); r.lastSerial < l.serial && r.outlasts(g, l.kind.since()) {
				alone = max(alone, n)
			}
		}
		sum += max(least, alone)
	}
	return sum
}

// surplusCharge returns how much more than inherited the nodes may deduct from key's account for
// the outstanding leases of earlier limits.
func (l *limit) surplusCharge(key string) int64 {
	sum := -l.inherited(key)
	for _, g := range l.before {
		for _, r := range g.limits {
			sum += r.chargedAfter(l, key, l.counts())
		}
	}
	return sum
}

// counts returns the instant after which charges may be spent that l counts now.
func (l *limit) counts() int64 {
	if l.zone != nil { // its start may be earlier than that
		return l.entered
	}
	return max(l.began, l.kind.since())
}

// isLate reports whether l may have less than it must.
func (l *limit) isLate() bool { return l.late > max(0, l.kind.since()) && !l.empty() }

// endsBefore returns the instants in (from, to] at which key's charges of the limits before l end.
// For a charge that a bucket refills from its last instant, it returns that instant too.
func (l *limit) endsBefore(key string, from, to int64) (ends []int64) {
	for _, g := range l.before {
		for _, r := range g.limits {
			for _, c := range r.borneBy(l, key) {
				for until := range c {
					if from < until && until <= to {
						ends = append(ends, until)
					}
					if from < until-1 && until <= to && r.refillsFromLastInstant(until) {
						ends = append(ends, until-1)
					}
				}
			}
		}
	}
	slices.Sort(ends)
	return slices.Compact(ends)
}

// refillsFromLastInstant reports whether a bucket refills a charge of r that ends at until from
// until-1, the last instant at which it can be spent. The nodes store a fixed window's direct
// charges as settled, so this applies to each of its charges that ends before its leases do.
func (r *retired) refillsFromLastInstant(until int64) bool {
	return r.name == KindWindow && until < r.leaseExpiry
}

// keysBefore returns the keys that the limits before l charged.
func (l *limit) keysBefore() (keys []string) {
	for _, g := range l.before {
		for _, r := range g.limits {
			keys = slices.AppendSeq(keys, maps.Keys(r.byKey))
		}
	}
	return keys
}

// lastBefore returns when the last leases are over of the limits before l; 0: there are none.
func (l *limit) lastBefore() (until int64) {
	for _, g := range l.before {
		until = max(until, g.lastEnd())
	}
	return until
}

// forgetBefore forgets the limits before l once nothing counts that they were charged.
func (l *limit) forgetBefore() {
	if len(l.before) > 0 && l.lastBefore() <= l.counts() {
		l.before = nil
	}
}

// touchHeirs has limits count what those before them are charged, before that changes.
func (m *model) touchHeirs() {
	for _, l := range m.inForce {
		if len(l.before) > 0 {
			l.kind.touch(m)
		}
	}
}
