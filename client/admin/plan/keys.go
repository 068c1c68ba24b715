package plan

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/keymatch"
	"github.com/leased-io/leased/internal/ownership"
)

// maxKeysInDiff bounds the keys that the diff of one budget shows.
const maxKeysInDiff = 20

// keyChanges are the changes of one budget's key settings.
type keyChanges struct {
	// clears and sets have the new settings by the fields that change, so that a concurrent change of
	// another field, such as a block, is not overwritten. Clears come first, to free capacity.
	clears, sets map[budget.KeyFields][]budget.KeySettings
	// records has the keys of which only the record changes.
	records []budget.KeySettings
	// superseded has the existing overrides that the files change or remove.
	superseded map[keyLimit]bool

	changed int // keys
	reduced int // keys that lose a setting because of Prune or Unblock
	growth  int // of the table of keys, without keys that are only blocked
	diff    []string
}

// keyLimit identifies an override by its key and the index of a limit in the edited budget.
type keyLimit struct {
	key   string
	limit int
}

// keyPlanner compares the keys of one budget with the list in the files.
type keyPlanner struct {
	writer   ownership.Writer
	text     ownership.KeyText // with the fields that all keys have in common
	previous budget.Budget
	next     budget.Budget
	template budget.Template // of next
	changes  keyChanges

	assigned         map[string]int // keys of each plan after the changes
	lifted, kept     sample         // blocks
	dropped          sample         // keys that lose a setting because the files have dropped it
	otherFile        sample         // keys that keep a setting of another file of this kind of source
	unlistedSettings int            // keys that keep a setting which prune would remove
}

// planKeys adds the key changes to a step. Without a list of keys, it only removes the settings
// that the source has written.
func (p *Plan) planKeys(ctx context.Context, r *reader, s *Step, files *budgetfile.Parsed) error {
	name := s.Desired.Name
	want, hasList := files.Keys[name]
	k := keyPlanner{writer: s.writer, previous: s.current, next: s.stored(),
		text: ownership.KeyText{IsRepeated: p.options.Reapplied[name]}, assigned: map[string]int{}}
	k.template = k.next.KeyTemplate()
	k.text.IsAdopted = s.writer.Guest && s.current.Name != "" && len(s.current.Sources) == 0
	switch {
	case s.Delete:
		return nil
	case !s.Desired.Keyed && len(s.current.Plans) > 0:
		// The keys leave their plans first. A process cannot ask an operator to move the others.
		k.next, want = s.current, nil
		if s.writer.Kind != ownership.Apply {
			k.writer.Prune, k.text.Fields = true, budget.KeyPlan
		}
	case !s.Desired.Keyed || !hasList && !ownership.HasKeys(s.current, s.writer.Kind):
		return p.planRemovedPlans(ctx, r, s, files, nil)
	case hasList:
		k.text.Fields = files.KeyFields[name]
	}
	if err := k.compareAll(ctx, r, s, want); err != nil {
		return err
	}
	r.onResponse()
	if s.keys = k.changes; s.keys.changed > 0 {
		s.Result, p.waves = nil, max(p.waves, 1)
	}
	k.report(p, name)
	err := p.planRemovedPlans(ctx, r, s, files, k.assigned)
	if !s.Desired.Keyed { // the last write removes all settings and records of keys
		s.keys.records = nil
		if s.interim == nil {
			s.keys = keyChanges{}
		}
	}
	return err
}

// compareAll compares each key that has settings or a record, or that want lists.
func (k *keyPlanner) compareAll(
	ctx context.Context, r *reader, s *Step, want []budget.KeySettings,
) error {
	records, err := r.keyRecords(ctx, s.current)
	if err != nil {
		return err
	}
	index, compared := make(map[string]int, len(want)), make([]bool, len(want))
	for i, w := range want {
		index[w.Key] = i
	}
	successors, template := budget.CarryOver(s.carried(), k.next), k.next.KeyTemplate()
	visit := func(stored budget.KeySettings) error {
		stored.Record = records[stored.Key]
		current, err := s.carryOver(ctx, r, stored, k.next, successors)
		var w budget.KeySettings
		i, isListed := index[stored.Key]
		if isListed {
			compared[i] = true
		} else if !stored.Empty() { // its settings would take precedence over those of its name
			i, isListed = index[keymatch.Name(template, stored.Key)]
		}
		if isListed {
			w = want[i]
			w.Key = stored.Key
		}
		k.compare(stored, current, w, isListed)
		delete(records, stored.Key)
		return err
	}
	err = r.eachKey(ctx, s.current, visit)
	for i, w := range want {
		if !compared[i] && err == nil {
			err = visit(budget.KeySettings{Key: w.Key})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(records)) {
		if err == nil {
			err = visit(budget.KeySettings{Key: key})
		}
	}
	return err
}

// carryOver returns the settings that a key has after the step has put its budget.
func (s *Step) carryOver(
	ctx context.Context, r *reader, k budget.KeySettings, next budget.Budget, successors []int,
) (budget.KeySettings, error) {
	if s.unchanged {
		return k, nil
	}
	limits, err := r.overriddenLimits(ctx, s.current, k)
	if err != nil {
		return k, err
	}
	old := k.Overrides
	k.Overrides = nil
	for n, o := range old {
		if i := limits[n]; i >= 0 && successors[i] >= 0 {
			o.LimitAmount = o.Resolve(next.Limits[successors[i]])
			k.Record = ownership.CarryOverride(k.Record, old[n], o)
			k.Overrides = append(k.Overrides, o)
		}
	}
	return k.Canonical(next), nil
}

// compare records the change of one key, if there is any. current holds the stored settings,
// converted to the new limits.
func (k *keyPlanner) compare(stored, current, want budget.KeySettings, isListed bool) {
	text := k.text
	text.Settings, text.IsListed = want.Canonical(k.next), isListed
	merge := func(prune, unblock bool) budget.KeySettings {
		w := k.writer
		w.Prune, w.Unblock = prune, unblock
		return w.MergeKey(current, text).Canonical(k.next)
	}
	prune, unblock := k.writer.Prune, k.writer.Unblock
	quoted := strconv.Quote(keymatch.Name(k.template, current.Key))
	next := merge(prune, unblock)
	k.assigned[next.Plan]++
	if k.writer.Name != "" && k.writer.IsFromOtherFile(next) {
		k.otherFile.add(quoted)
	}
	if blocksMore(current, next) {
		k.lifted.add(quoted)
	} else if (isListed || prune) && blocksMore(next, next.Merge(text.Settings, text.Fields)) {
		k.kept.add(quoted)
	}
	if k.writer.Kind == ownership.Apply && !prune && !current.Empty() &&
		!merge(true, unblock && isListed).Equal(next) {
		k.unlistedSettings++
	}
	fields := changedFields(current, next)
	hasNewRecord := next.Record != stored.Record
	if fields == 0 {
		if hasNewRecord {
			k.changes.records = append(k.changes.records,
				budget.KeySettings{Key: next.Key, Record: next.Record})
		}
		return
	}
	if losesSetting(current, next) && (prune || unblock) && !merge(false, false).Equal(next) {
		k.changes.reduced++
	} else if losesSetting(current, next) && !blocksMore(current, next) {
		k.dropped.add(quoted)
	}
	k.changes.add(k.next, current, next, fields, hasNewRecord)
	if k.changes.changed > maxKeysInDiff {
		return
	}
	if !stored.Empty() {
		k.changes.diff = append(k.changes.diff, "- "+formatKey(k.previous, stored))
	}
	if !next.Empty() {
		k.changes.diff = append(k.changes.diff, "+ "+formatKey(k.next, next))
	}
}

func losesSetting(current, next budget.KeySettings) bool {
	return blocksMore(current, next) || next.Plan == "" && current.Plan != "" ||
		len(next.Overrides) < len(current.Overrides)
}

// changedFields returns the fields in which two canonical settings differ.
func changedFields(a, b budget.KeySettings) (fields budget.KeyFields) {
	if a.Plan != b.Plan {
		fields |= budget.KeyPlan
	}
	if a.Blocked != b.Blocked || a.BlockedFor != b.BlockedFor {
		fields |= budget.KeyBlock
	}
	if !slices.Equal(a.Overrides, b.Overrides) {
		fields |= budget.KeyOverrides
	}
	return fields
}

// blocksMore reports whether a blocks the key, or one of its limits, and b does not.
func blocksMore(a, b budget.KeySettings) bool {
	if b.Blocked {
		return false
	}
	return a.Blocked || slices.ContainsFunc(a.Overrides, func(o budget.KeyOverride) bool {
		return o.Amount == 0 && !slices.ContainsFunc(b.Overrides, func(p budget.KeyOverride) bool {
			return p.LimitAmount == o.LimitAmount
		})
	})
}

func (c *keyChanges) add(
	b budget.Budget, current, next budget.KeySettings, fields budget.KeyFields, hasNewRecord bool,
) {
	if c.changed == 0 {
		c.clears = map[budget.KeyFields][]budget.KeySettings{}
		c.sets = map[budget.KeyFields][]budget.KeySettings{}
		c.superseded = map[keyLimit]bool{}
	}
	batches := c.sets
	switch {
	case next.Empty():
		batches = c.clears
		c.growth--
	case current.Empty() && fields != budget.KeyBlock:
		c.growth++
	}
	if hasNewRecord {
		fields |= budget.KeyRecord
	}
	batches[fields] = append(batches[fields], budget.KeySettings{}.Merge(next, fields))
	c.changed++
	for _, o := range current.Overrides {
		isKept := func(p budget.KeyOverride) bool { return p.LimitAmount == o.LimitAmount }
		if i, err := o.Find(b.Limits); err == nil && !slices.ContainsFunc(next.Overrides, isKept) {
			c.superseded[keyLimit{current.Key, i}] = true
		}
	}
}

// report adds the warnings and notes about the keys of a budget to the plan.
func (k *keyPlanner) report(p *Plan, name string) {
	if k.lifted.total > 0 {
		p.OverrideWarnings = append(p.OverrideWarnings,
			fmt.Sprintf("budget %s: these keys are unblocked: %s", name, &k.lifted))
	}
	if k.dropped.total > 0 {
		p.OverrideWarnings = append(p.OverrideWarnings, fmt.Sprintf("budget %s: these keys lose "+
			"settings that the files no longer have: %s", name, &k.dropped))
	}
	if k.kept.total > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("budget %s: these keys stay blocked although the files "+
			"do not block them: %s; --unblock lifts permanent blocks", name, &k.kept))
	}
	if k.otherFile.total > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("budget %s: these keys keep settings from a file with "+
			"another path or name: %s; 'leased budget apply --prune --unblock' removes them", name,
			&k.otherFile))
	}
	if k.unlistedSettings > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("budget %s: the files omit settings of %s; they stay "+
			"without --prune", name, countKeys(k.unlistedSettings)))
	}
}

func countKeys(n int) string {
	if n == 1 {
		return "1 key"
	}
	return strconv.Itoa(n) + " keys"
}
