package sim

import (
	"cmp"
	"math"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/trace"
)

// lineage is the history of a limit and of those that replace it. A regional schedule has at most
// one short and one long limit of a metric at a time.
type lineage struct {
	metric     string
	long       bool
	admissions []admission
	versions   []version
	// granters has the bound of each version that granted, from its first grant. A fixed window has
	// one for each window.
	granters   []bound
	parts      []partsLease
	releasedBy uint64 // the session that released parts last
}

// admission is n credits that were admitted at true time at, and committed cluster time t.
type admission struct {
	at, t, n             int64
	session, reservation uint64
}

// settings are those of a limit. The level of a blocked or removed limit is zero.
type settings struct {
	serial    uint64
	kind      budget.Kind
	per, real int64 // as in terms
	level
}

// rate returns the amount per nanosecond of true time.
func (s settings) rate() float64 { return float64(s.amount) / float64(s.real) }

// version is the time between two edits.
type version struct {
	settings
	t              int64   // cluster time of the edit
	created, first int     // index of the first admission since the creation, and since the edit
	inheritedRate  float64 // of the parts that were leased at the edit
}

// bound limits the intervals that begin at admission since or later, and end at one in [from, to).
type bound struct {
	settings
	refill          float64 // of a bucket, per nanosecond
	window          int64   // the only fixed window that is bounded; -1: all
	since, from, to int
}

func (l *lineage) current() *version { return &l.versions[len(l.versions)-1] }

func (l *lineage) admit(e *trace.Event, t int64) {
	l.admissions = append(l.admissions, admission{e.At, t, e.N, e.Session, e.Reservation})
}

func (l *lineage) partsOf(e *trace.Event) *partsLease {
	i := slices.IndexFunc(l.parts, func(p partsLease) bool {
		return p.session == e.Session && p.serial == e.Limit
	})
	if i < 0 {
		i, l.parts = len(l.parts), append(l.parts, partsLease{session: e.Session, serial: e.Limit})
	}
	return &l.parts[i]
}

// edit begins a version at cluster time t. It returns false if s changes nothing.
func (l *lineage) edit(s settings, t int64) bool {
	v := version{settings: s, t: t, created: len(l.admissions), first: len(l.admissions)}
	if len(l.versions) > 0 {
		switch last := l.current(); {
		case s == last.settings || s.serial < last.serial:
			return false
		case s.serial == last.serial:
			v.created = last.created
		}
	}
	for _, p := range l.parts {
		if p.size > 0 && p.until > t {
			v.inheritedRate += float64(p.size) / float64(p.period)
		}
	}
	l.versions = append(l.versions, v)
	return true
}

// granted notes a grant of credits or of new parts, at cluster time t.
func (l *lineage) granted(t int64) {
	v := l.current()
	b := bound{settings: v.settings, since: v.created, from: len(l.admissions), to: math.MaxInt}
	switch v.kind {
	case budget.KindBucket:
		b.since, b.refill = b.from, max(v.rate(), v.inheritedRate)
	case budget.KindWindow:
		b.window = t / v.per
	}
	if n := len(l.granters); n > 0 {
		last := &l.granters[n-1]
		if last.settings == b.settings && last.window == b.window && last.from >= v.first {
			return
		}
		last.to = b.from
	}
	l.granters = append(l.granters, b)
}

// bounds returns all that is promised, given the longest lease of parts:
//
//   - The version that granted last bounds old and new leases together. Only parts that a bucket
//     has inherited may exceed its rate.
//   - Across its edits, a bucket keeps its largest burst and its fastest rate.
//   - Once all earlier leases have ended, the new version holds even if it never grants.
func (l *lineage) bounds(ttl int64) []bound {
	all := slices.Clone(l.granters)
	for i, b := range l.granters {
		if b.kind != budget.KindBucket || i > 0 && l.granters[i-1].serial == b.serial {
			continue
		}
		for _, v := range l.versions {
			if v.serial == b.serial {
				b.burst, b.refill = max(b.burst, v.burst), max(b.refill, v.rate())
			}
		}
		for _, next := range l.granters[i:] {
			if next.serial == b.serial {
				b.to = next.to
			}
		}
		all = append(all, b)
	}
	for i, v := range l.versions {
		from, _ := slices.BinarySearchFunc(l.admissions, v.t+ttl,
			func(a admission, t int64) int { return cmp.Compare(a.t, t) })
		b := bound{v.settings, v.rate(), -1, from, from, math.MaxInt}
		if i+1 < len(l.versions) {
			b.to = l.versions[i+1].first
		}
		all = append(all, b)
		// An ordinary lease lasts for a period or a fill time, rounded up.
		ttl = max(ttl, v.per*5/4, v.per*v.burst/max(1, v.amount)*5/4)
	}
	return all
}

// overshoot returns the first instant at which the admissions exceed b, and by how many credits.
func (b bound) overshoot(all []admission) (at, over int64) {
	var used float64
	oldest := b.since
	for i := b.since; i < min(b.to, len(all)); i++ {
		a, most := all[i], b.amount
		switch b.kind {
		case budget.KindBucket:
			used, most = max(0, used-b.refill*float64(a.at-all[max(0, i-1)].at)), b.burst
		case budget.KindSliding:
			for ; all[oldest].at <= a.at-b.real; oldest++ {
				used -= float64(all[oldest].n)
			}
		default:
			if b.window >= 0 && a.t/b.per != b.window {
				continue
			}
			if a.t/b.per != all[oldest].t/b.per {
				used, oldest = 0, i
			}
		}
		if used += float64(a.n); i >= b.from && used > float64(most)+tolerance {
			return a.at, int64(math.Ceil(used)) - most
		}
	}
	return 0, 0
}
