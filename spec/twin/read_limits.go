package twin

import (
	"hash/fnv"
	"slices"
	"strings"

	"github.com/leased-io/leased/trace"
)

// This file follows the lives of budgets, limits and their windows.

// budget is what the log has said about a budget.
type budget struct {
	name, parent string
	weights      string   // METRIC:COST*TIMES, with commas between
	limits       []*limit // in force
	shadow       bool
	describedBy  uint64 // the index of the entry with its parent and weights
	listed       bool   // in the report
	createdBy    uint64 // the index of the entry with its first limits
	// lineage is its current one, or nil. lineages are the current ones that include it.
	lineage  *lineage
	lineages []*lineage

	// keyEdits counts the edits of each key's settings. hasKeySettings also includes plans.
	keyEdits       map[string]int
	hasKeySettings bool

	plans map[string]string // by key, in format 1
	// addressPlans are those that an address or a network has ever had.
	addressPlans map[string]bool
}

// settings is what the reader knows about a limit.
type settings struct {
	budget *budget
	size
	revision int // the number of edits of its size and its plans

	phase, rolledAt int64
	lastExpiry      int64
	createdBy       uint64 // the index of the entry
	used, removed   bool
	// lane is its place in its budget, which a replacement takes over.
	lane int
	// After a backup was loaded, the nodes have closed it until closedUntil. The lost cluster could
	// lease it for at least lostLease.
	closedUntil, lostLease int64

	replaces     bool     // a limit of its name was removed before it
	predecessors []*limit // whose heir it is

	derivedSettings
}

// size is an amount and, for a bucket, a burst.
type size struct{ amount, burst int64 }

// The nodes refill a bucket over its period plus maxPacePPM. They raise the size of a bucket until
// it takes at least minFill nanoseconds to fill.
const (
	maxPacePPM = 5000
	minFill    = 160_000_000
)

// limitName is what a limit shares with those that replace it. A slot is not a credit, so neither
// counts as the other.
type limitName struct {
	budget, metric string
	slots          bool
}

func (lim *limit) name() limitName {
	return limitName{lim.Budget, lim.Metric, lim.Kind == KindSlots}
}

// The cluster versions from which a limit counts the leases of the one that it replaces, each level
// of a hierarchy has its own mode, and a grant records the amount that its request brought along.
const (
	countsOldLeases   = 3
	hasLevelModes     = 9
	recordsOwnAmounts = 10
)

// maxLevels bounds a lineage, far beyond what the product allows.
const maxLevels = 64

func (l *logReader) budget(name string) *budget {
	if l.budgets[name] == nil {
		l.budgets[name] = &budget{name: name, plans: map[string]string{},
			addressPlans: map[string]bool{}, keyEdits: map[string]int{}}
	}
	return l.budgets[name]
}

// edit takes the events that change budgets, limits and their terms.
func (l *logReader) edit(e *trace.Event) {
	lim := l.limits[e.Limit]
	switch {
	case e.Kind == trace.KindBudget:
		b := l.budget(e.Budget)
		b.endLineages(l.now)
		l.noteParent(b, e.Parent)
		b.parent, b.weights, b.describedBy = e.Parent, e.Weights, l.index
	case e.Kind == trace.KindKey:
		b := l.budget(e.Budget)
		l.noteKey(b, e)
		b.countKeyEdit(e.Key)
		if l.format == 1 {
			l.setKey(b, e)
		}
	case e.Kind == trace.KindLimit && lim == nil:
		l.createLimit(e)
	case e.Kind == trace.KindResume && e.Limit == 0 && l.origin != nil:
		l.origin.resumed[e.Budget] = true
	case lim == nil || lim.removed:
	case e.Kind == trace.KindLimit && e.Key == "" && e.Amount == 0:
		l.removeLimit(lim)
	case e.Kind == trace.KindRoll:
		lim.roll(l.now)
	case e.Kind == trace.KindResume && e.Expires != 0: // a restored window keeps its end
		lim.phase = (lim.Per - e.Expires%lim.Per) % lim.Per
	case e.Kind == trace.KindResume && e.N == 0:
		l.features[resumedLimits]++
		lim.closedUntil = e.Until
	default:
		l.changeTerms(lim, e)
	}
}

// changeTerms takes an edit of a limit that is in force, or a credit.
func (l *logReader) changeTerms(lim *limit, e *trace.Event) {
	switch {
	case e.Kind == trace.KindLimit && e.Key == "":
		l.noteResize(lim, e)
		lim.size, lim.closedUntil = size{e.Amount, e.Burst}, e.Until
		lim.revision++
		switch lim.Kind {
		case KindBucket:
			lim.lostLease = 0
		case KindSlots:
			lim.Per = max(1, e.Per)
		}
	case e.Kind == trace.KindLimit:
		l.noteOverride(lim, e)
		lim.budget.countKeyEdit(e.Key)
	case e.Kind == trace.KindPlan:
		l.notePlan(lim, e)
		lim.revision++
		lim.budget.hasKeySettings = true
	}
	if l.format == 1 {
		l.deriveTerms(lim, e)
	} else if e.Kind == trace.KindCredit {
		l.stateCredit(l.account(lim, e.Key), e)
	}
}

func (l *logReader) newLimit(e *trace.Event) *limit {
	lim := &limit{serial: e.Limit,
		Account: Account{Budget: e.Budget, Metric: e.Metric, Kind: e.Shape,
			Per: max(1, e.Per), Align: e.Align}, began: l.now, endedAt: never,
		accounts: map[string]*account{}}
	if boundOf[lim.Kind] == "" {
		lim.Kind = KindWindow
	}
	// The nodes allow for a cluster clock that is 0.5 % fast, which is more than a smaller rho
	// needs.
	extra, _ := mulDiv(lim.Per, min(int64(l.in.rho), maxPacePPM), million)
	lim.period = lim.Per + extra
	lim.settings = settings{budget: l.budget(e.Budget), size: size{e.Amount, e.Burst},
		phase: e.Phase, rolledAt: l.now, derivedSettings: newDerivedSettings(e)}
	l.limits[e.Limit], l.lastSerial = lim, max(l.lastSerial, e.Limit)
	return lim
}

func (l *logReader) createLimit(e *trace.Event) {
	lim := l.newLimit(e)
	lim.createdBy = l.index
	b := lim.budget
	if len(b.limits) == 0 && b.describedBy != l.index { // it may be a new budget of the same name
		b.parent, b.weights = "", ""
	}
	for slices.ContainsFunc(b.limits, func(o *limit) bool { return o.lane == lim.lane }) {
		lim.lane++
	}
	b.limits = append(b.limits, lim)
	b.endLineages(l.now)
	name := lim.name()
	lim.adopts = l.format > 1 && !e.Inherits
	from := l.limits[e.From]
	for _, old := range l.removed[name] {
		switch {
		case old.lastExpiry <= l.now && old != from: // from passes on its resets too
		case !lim.adopts:
			old.heirs, lim.choices = append(old.heirs, lim), max(lim.choices, old.removal.size)
			lim.predecessors = append(lim.predecessors, old)
		case old == from || slices.Contains(old.heirs, from):
			old.heirs, lim.choices = append(old.heirs, lim), 1
			lim.predecessors = append(lim.predecessors, old)
		}
	}
	if len(l.removed[name]) > 0 {
		l.features[replacedLimits]++
		lim.replaces = true
	}
	l.noteLimit(lim, e)
	l.noteClosure(lim, e)
}

func (l *logReader) removeLimit(lim *limit) {
	b := lim.budget
	b.limits = slices.DeleteFunc(b.limits, func(o *limit) bool { return o == lim })
	b.endLineages(l.now)
	l.noteChange(lim.Budget, "", "%s was removed", lim.describe(lim.size))
	lim.size, lim.plans, lim.removedOverrides = size{}, nil, lim.overrides
	lim.overrides, lim.removed, lim.endedAt = nil, true, l.now
	lim.refreshAll(l.now)
	if l.version < countsOldLeases {
		return // its successor grants nothing until its leases have expired
	}
	name := lim.name()
	others := l.removed[name]
	lim.removal = &removal{order: l.order, lastSerial: l.lastSerial}
	if n := len(others); n > 0 {
		if r := others[n-1].removal; r.order == l.order && lim.serial <= r.lastSerial {
			lim.removal = r
		}
	}
	lim.rank = lim.removal.size
	lim.removal.size++
	others = slices.DeleteFunc(others, func(o *limit) bool { return o.lastExpiry < l.now })
	l.removed[name] = append(others, lim)
}

func (l *logReader) account(lim *limit, key string) *account {
	if a := lim.accounts[key]; a != nil {
		return a
	}
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(lim.Budget + lim.Metric + key)) // it never fails
	a := &account{limit: lim, key: key, index: int32(len(l.accounts)),
		shard: int(hash.Sum32()>>8) % shards}
	l.accounts, lim.accounts[key] = append(l.accounts, a), a
	if l.format == 1 {
		lim.addAccount(a)
	}
	for _, old := range lim.predecessors { // their leases may consume their gifts
		if before := old.accounts[key]; before != nil {
			a.extra = max(a.extra, before.extra)
		}
	}
	return a
}

// charge returns what all records of a new grant have in common.
func (l *logReader) charge(a *account, e *trace.Event, where position) charge {
	lim := a.limit
	c := charge{at: l.now, where: where, account: a.index}
	if l.format == 1 {
		l.deriveCharge(a, e, &c)
	} else {
		l.stateCharge(a, e, &c)
	}
	l.order++
	c.order = l.order
	lim.lastExpiry = max(lim.lastExpiry, l.now+e.TTL)
	switch lim.Kind {
	case KindWindow:
		c.window = lim.windowAt(l.now)
	case KindFirstHit:
		c.window = a.windowEnd
	}
	if !lim.used {
		lim.used = true
		l.noteFeaturesOf(lim)
	}
	return c
}

// windowAt returns the index of a fixed limit's window at the present instant. The checker computes
// the boundaries itself, except for those of the calendar, which it takes from the log's rolls.
func (lim *limit) windowAt(now int64) int64 {
	if n := len(lim.windows); n == 0 || lim.windows[n-1].closes <= now {
		w := window{opens: lim.rolledAt, closes: never}
		if lim.Align == "" {
			w.opens = now - (now+lim.phase)%lim.Per
			w.closes = w.opens + lim.Per
		}
		lim.windows = append(lim.windows, w)
	}
	return int64(len(lim.windows) - 1)
}

func (lim *limit) roll(now int64) {
	lim.rolledAt = now
	lim.rolls++
	if n := len(lim.windows); n > 0 && lim.windows[n-1].closes == never {
		lim.windows[n-1].closes = now
	}
}

func (l *logReader) setMode(e *trace.Event) {
	b := l.budget(e.Budget)
	if b.shadow == e.OK {
		return // each replica records it
	}
	b.shadow = e.OK
	b.endLineages(l.now)
	if e.OK {
		l.shadowUntil[e.Budget] = never
		if _, known := l.shadowSince[e.Budget]; !known {
			l.shadowSince[e.Budget] = l.lastDate
		}
		l.sharedModes = l.sharedModes || l.version < hasLevelModes && b.parent != ""
		l.noteChange(e.Budget, "", "it is in shadow mode")
	} else {
		l.shadowUntil[e.Budget] = l.now
		l.noteChange(e.Budget, "", "shadow mode ended")
	}
}

// lineage returns the current lineage of a budget.
func (l *logReader) lineage(b *budget) *lineage {
	if b.lineage != nil && b.lineage.until == never {
		return b.lineage
	}
	levels := []*budget{b}
	for top := b; top.parent != "" && len(levels) < maxLevels; levels = append(levels, top) {
		top = l.budget(top.parent)
	}
	if len(levels) > 1 {
		l.features[parentBudgets]++
	}
	n := &lineage{index: int32(len(l.lineages)), budget: b.name, until: never,
		levels: len(levels), above: map[*limit][]*limit{}}
	for i, level := range levels {
		level.lineages = append(level.lineages, n)
		n.limits += len(level.limits)
		for _, lim := range level.limits {
			n.above[lim] = limitsAbove(levels, i, lim.name())
		}
	}
	b.lineage, l.lineages = n, append(l.lineages, n)
	return n
}

// limitsAbove returns the enforced limits above one of the levels that count what a limit of that
// level counts. It returns none if two levels weigh the costs of the metric differently.
func limitsAbove(levels []*budget, level int, of limitName) (limits []*limit) {
	common := ""
	for i, b := range levels {
		own := ""
		for weight := range strings.SplitSeq(b.weights, ",") {
			if strings.HasPrefix(weight, of.metric+":") {
				own += weight
			}
		}
		if own != "" && common != "" && own != common {
			return nil
		} else if own != "" {
			common = own
		}
		for _, lim := range b.limits {
			if i > level && !b.shadow && lim.Metric == of.metric && lim.name().slots == of.slots {
				limits = append(limits, lim)
			}
		}
	}
	return limits
}

func (b *budget) endLineages(now int64) {
	for _, n := range b.lineages {
		n.until = min(n.until, now)
	}
	b.lineages = nil
}
