package ledger

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/lease/parts"
)

// maxPreviewKeys bounds the keys that a preview reads for one limit, because grants wait meanwhile.
const maxPreviewKeys = 2000

// Preview is what an edit of a budget would do to the accounts of one limit.
type Preview struct {
	Title string
	// Unused marks an added limit that does not count the usage of the other limits of its metric.
	Unused bool
	// Checked is how many of the limit's Accounts the following fields cover.
	Accounts, Checked int
	// Denied has the keys with nothing left after the edit, and Wait is their longest retry time.
	// Extended says that the edit starts or lengthens the denial of at least one.
	Denied   []string
	Wait     time.Duration
	Extended bool
	// Served has the keys that a removed limit denies, and that no other limit of its metric does.
	Served []string
	// LosesSlots marks a concurrency limit that loses its slots, of which some may be held.
	LosesSlots bool
	Converted  []Conversion
}

// Conversion is an override whose amount or period changes. Key is empty for that of all keys.
type Conversion struct {
	Key, OldTitle string
	From, To      budget.LimitAmount
}

// Preview returns what Put would do at now to the limits that it adds, changes or removes. It
// changes nothing, and requires version 10. It skips the ignored keys.
func (ld *Ledger) Preview(
	old, b budget.Budget, settings *keys.Table, lineages []uint64, ignored map[string]bool,
	now budget.Instant,
) (previews []Preview) {
	current, inherited := ld.byBudget[b.Name], ld.inheritances(old, b)
	kept, removed := ld.matchLimits(b)
	tables, next := ld.inheritedTables(b, kept, removed), make([]*Limit, len(b.Limits))
	for i, l := range kept {
		if l == nil {
			l = ld.previewNewLimit(b, i, tables[i], settings)
			l.lineage = cmp.Or(lineages[i], l.lineage)
		}
		next[i] = l.previewEdit(b, i, inherited[i], now)
	}
	for i, l := range next {
		if k := kept[i]; k != nil && k.Definition() == b.Limits[i] &&
			maps.EqualFunc(k.plans, l.plans, func(p, q planLimit) bool { return p.amount == q.amount }) {
			continue
		}
		p := Preview{Title: b.Limits[i].Title(b.Limits)}
		p.Unused = kept[i] == nil && tables[i] == nil && slices.ContainsFunc(current,
			func(c *Limit) bool { return c.spec.Metric == l.spec.Metric && c.table.Len() > 0 })
		for key, until := range l.denials(&p, ignored, now) {
			p.Denied, p.Wait = append(p.Denied, key), max(p.Wait, min(until.Sub(now), budget.MaxWait))
			p.Extended = p.Extended || until > deniedUntil(current, l.spec.Metric, key, now)
		}
		if from := ld.limits[inherited[i].serial]; from != nil {
			p.Converted = l.conversions(from, from.Definition().Title(old.Limits), ignored)
		}
		previews = append(previews, p)
	}
	for _, l := range removed {
		p, to := Preview{Title: l.Definition().Title(old.Limits)}, slices.Index(tables, l.table)
		if l.spec.Concurrent() {
			keeps := to >= 0 && next[to].spec.Concurrent() && old.Keyed == b.Keyed
			p.LosesSlots = !keeps && l.table.Len() > 0 && (old.Keyed || l.Status("", now).Used > 0)
		} else if to < 0 && old.Keyed == b.Keyed {
			for key := range l.denials(&p, ignored, now) {
				if deniedUntil(next, l.spec.Metric, key, now) == now {
					p.Served = append(p.Served, key)
				}
			}
		}
		previews = append(previews, p)
	}
	return previews
}

// previewNewLimit is createLimit for a limit that only reads its table, which may be nil.
func (ld *Ledger) previewNewLimit(
	b budget.Budget, i int, table *lineageTable, settings *keys.Table,
) *Limit {
	l := ld.unattachedLimit(b, b.Limits[i], *ld.lastLimit+1)
	l.table, l.settings = cmp.Or(table, new(lineageTable)), settings
	if l.spec.Align != "" {
		l.initAlignment()
	}
	if table != nil {
		previous := table.owner
		if previous.Retired() {
			l.inheritedUntil = max(previous.inheritedUntil, previous.retirement.lastLeaseExpiry())
		} else {
			l.inheritedUntil = max(previous.inheritedUntil, previous.lastLeaseExpiry(ld.now))
		}
		if !previous.parts.IsZero() && !b.Keyed {
			l.load = &partsLoad{Load: parts.NewLoad(l.spec, l.parts, []parts.Table{previous.parts})}
		}
	}
	return l
}

// previewEdit returns a read-only copy of l that has become limit i of b at now.
func (l *Limit) previewEdit(b budget.Budget, i int, from inheritance, now budget.Instant) *Limit {
	next := *l
	next.plans, next.edited = planAmounts(b, i), now
	if l.Definition() != b.Limits[i] {
		next.defaultOverride = nil
		next.setSpec(b.Limits[i], now)
	}
	if target, ok := next.withInherited(from.defaultOverride); ok && next.defaultOverride == nil {
		next.defaultOverride, next.definition, next.spec = from.defaultOverride, b.Limits[i], target
	}
	return next.viewAt(now)
}

// denials yields the keys that have used up the limit at now, with their retry times. It reads
// accounts at even distances in the table, and counts them in p.
func (l *Limit) denials(
	p *Preview, ignored map[string]bool, now budget.Instant,
) iter.Seq2[string, budget.Instant] {
	return func(yield func(string, budget.Instant) bool) {
		p.Accounts = min(1, l.table.Len())
		if l.keyspec.keyed {
			p.Accounts = l.table.Len()
		}
		p.Checked = min(p.Accounts, maxPreviewKeys)
		for i := range p.Checked {
			key := ""
			if l.keyspec.keyed {
				key = l.table.Key(int32(i * p.Accounts / p.Checked))
			}
			if ignored[key] || l.keyspec.keyed && key == "" || l.ownLimit(key).Blocked {
				continue
			}
			if until := l.ReadyAt(key, 1, now); until > now && !yield(key, until) {
				return
			}
		}
	}
}

// conversions returns the overrides that change when l takes them over from old.
func (l *Limit) conversions(old *Limit, oldTitle string, ignored map[string]bool) (c []Conversion) {
	add := func(key string, o *keys.Override) {
		if o == nil || o.Amount() == 0 || ignored[key] {
			return
		}
		a, b := old.resolveOverride(o), l.resolveOverride(o)
		if a.Amount != b.Amount || a.Per != b.Per {
			c = append(c, Conversion{key, oldTitle, a, b})
		}
	}
	add("", l.defaultOverride)
	read := 0
	for key, settings := range l.settings.After("") {
		read++
		if read > maxPreviewKeys || l.lineage != old.lineage {
			break
		}
		add(key, l.keyOverride(settings))
	}
	return c
}

// deniedUntil returns when all limits of a metric serve a key, or 0 if there is no such limit.
func deniedUntil(limits []*Limit, metric, key string, now budget.Instant) (until budget.Instant) {
	for _, l := range limits {
		if l.spec.Metric == metric {
			until = max(until, l.ReadyAt(key, 1, now))
		}
	}
	return until
}
