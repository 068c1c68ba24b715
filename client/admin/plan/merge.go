package plan

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/documents"
	"github.com/leased-io/leased/internal/keymatch"
)

// maxKeysInDiff bounds the keys that the diff of one budget shows.
const maxKeysInDiff = 20

// merge is what the leader has done with a write, or would do.
type merge struct {
	admin.MergeResult
	write documents.Write
	keys  keyChanges
}

// keyChanges summarizes the changes of one budget's keys.
type keyChanges struct {
	first                    []documents.KeyChange
	done, pruned             int
	dropped, unblocked, kept sample
	// overrides has the earlier overrides of the keys whose overrides change, and vacated counts by
	// plan the keys that leave it.
	overrides map[string][]budget.KeyOverride
	vacated   map[string]int
}

// runMerge sends a write. It calls onPage with the number of keys that have changed so far.
func runMerge(
	ctx context.Context, c *admin.Client, w documents.Write, o admin.MergeOptions, onPage func(int),
) (m merge, err error) {
	m.keys = keyChanges{overrides: map[string][]budget.KeyOverride{}, vacated: map[string]int{}}
	o.OnPage = func(page admin.MergePage) {
		m.keys.add(page, w.Budget.KeyTemplate())
		onPage(m.keys.done)
	}
	m.write = w
	m.MergeResult, err = c.Merge(ctx, w, o)
	m.After.Sources = nil
	return m, err
}

func (k *keyChanges) add(page admin.MergePage, template budget.Template) {
	k.first = append(k.first, page.Changes[:min(len(page.Changes), maxKeysInDiff-len(k.first))]...)
	k.done += len(page.Changes)
	for _, change := range page.Changes {
		before := change.Before
		if change.Fields&budget.KeyOverrides != 0 {
			k.overrides[before.Key] = before.Overrides
		}
		if before.Plan != change.After.Plan {
			k.vacated[before.Plan]++
		}
		switch change.Effect {
		case documents.Dropped:
			k.dropped.add(strconv.Quote(keymatch.Name(template, before.Key)))
		case documents.Unblocked, documents.Lifted:
			k.unblocked.add(strconv.Quote(keymatch.Name(template, before.Key)))
		default:
		}
		if change.Effect >= documents.Pruned {
			k.pruned++
		}
	}
	for _, text := range page.Kept {
		k.kept.add(text)
	}
}

// excludeFrom removes the keys that change from a budget's overrides and counts. The diff shows
// what becomes of them.
func (k *keyChanges) excludeFrom(st *admin.BudgetStatus, counts *admin.KeyCounts) {
	st.Overrides = slices.DeleteFunc(slices.Clone(st.Overrides),
		func(o admin.Override) bool { return k.overrides[o.Key] != nil })
	for _, overrides := range k.overrides {
		for _, o := range overrides {
			if i, err := o.Find(st.Budget.Limits); err == nil && i < len(counts.Overrides) {
				counts.Overrides[i]--
			}
		}
	}
	for plan := range counts.Plans {
		counts.Plans[plan] -= k.vacated[plan]
	}
}

// preview returns the dry run of each budget of the files, by name.
func (o Options) preview(
	ctx context.Context, r *reader, writes []documents.Write,
) (map[string]merge, error) {
	merges := make([]merge, len(writes))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrent)
	for i, w := range writes {
		group.Go(func() (err error) {
			if len(w.Keys) > 0 && r.statuses[w.Budget.Name].Budget.Keyed {
				w.Keys, err = AddCopies(ctx, r.client, w.Budget.Name, slices.Clip(w.Keys), r.onResponse)
			}
			if err == nil {
				merges[i], err = runMerge(ctx, r.client, w,
					admin.MergeOptions{DryRun: true, Conditions: o.Conditions}, func(int) { r.onResponse() })
			}
			return err
		})
	}
	err := group.Wait()
	byName := make(map[string]merge, len(merges))
	for _, m := range merges {
		byName[m.write.Budget.Name] = m
	}
	return byName, err
}

// describeMerge adds the warnings and notes about usage, and the settings of keys and of others.
func (p *Plan) describeMerge(s *Step) {
	add := func(lines *[]string, items sample, format string) {
		if items.total > 0 {
			*lines = append(*lines, "budget "+s.Desired.Name+": "+fmt.Sprintf(format, &items))
		}
	}
	for _, text := range s.UsageWarnings {
		p.OverrideWarnings = append(p.OverrideWarnings, "budget "+s.Desired.Name+": "+text)
	}
	for _, text := range s.UsageNotes {
		p.Notes = append(p.Notes, "budget "+s.Desired.Name+": "+text)
	}
	add(&p.OverrideWarnings, sampleOf(s.Replaced),
		"these settings of others are changed or removed: %s")
	add(&p.OverrideWarnings, s.keys.unblocked, "these keys are unblocked: %s")
	add(&p.OverrideWarnings, s.keys.dropped,
		"these keys lose settings that the files no longer have: %s")
	add(&p.Notes, sampleOf(s.Kept),
		"these settings of others stay: %s; 'leased budget apply --prune' replaces them")
	advice := "'leased budget apply' removes them with --prune-keys, and blocks of listed keys " +
		"with --unblock"
	if s.write.Source.Name == "" {
		advice += "; standard input removes its own settings only with --source"
	}
	add(&p.Notes, s.keys.kept, "these key settings of others stay: %s; "+advice)
	if s.write.PruneKeys && s.write.Fields == 0 && s.Desired.Keyed {
		p.Notes = append(p.Notes, "budget "+s.Desired.Name+": --prune-keys has no effect without a "+
			"list of keys; write 'keys: {}' to remove the settings of all keys")
	}
}

func sampleOf(items []string) sample {
	return sample{items[:min(len(items), maxSampled)], len(items)}
}

// diff returns the lines of a diff for the first keys.
func (k *keyChanges) diff(before, after budget.Budget) (lines []string) {
	for _, change := range k.first {
		if !change.Before.Empty() {
			lines = append(lines, "- "+formatKey(before, change.Before))
		}
		if !change.After.Empty() {
			lines = append(lines, "+ "+formatKey(after, change.After))
		}
	}
	return lines
}

func countKeys(n int) string {
	if n == 1 {
		return "1 key"
	}
	return strconv.Itoa(n) + " keys"
}
