package summary

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/impact"
	"github.com/leased-io/leased/internal/keymatch"
	"github.com/leased-io/leased/internal/shadow"
)

// level is the reported budget or one of its ancestors. Keys are grouped by their current settings.
type level struct {
	admin.BudgetStatus
	template budget.Template
	series   []shadow.LimitSeries // by limit
	// resolver has every key with settings. If the caller may not list them, it is nil, and settings
	// caches the effective settings by account.
	resolver *keymatch.Resolver
	settings map[string]budget.KeySettings
	rows     map[rowID]*impact.Limit
}

// rowID identifies a limit and the source of its amount.
type rowID struct {
	limit     int
	plan, key string
}

func (r *reader) addLevel(ctx context.Context, b admin.BudgetStatus) error {
	lv := &level{BudgetStatus: b, template: b.Budget.KeyTemplate(),
		settings: map[string]budget.KeySettings{}, rows: map[rowID]*impact.Limit{}}
	for i := range b.Limits {
		lv.series = append(lv.series, shadow.IDOf(b.Budget.Name, &b.Limits[i].Limit).Series())
		lv.row(i, budget.KeySettings{})
	}
	if r.levels = append(r.levels, lv); !b.Budget.Keyed {
		return nil
	}
	var keys []budget.KeySettings
	for k, err := range r.admin.Keys(ctx, b.Budget.Name) {
		if errors.Is(err, admin.ErrNotAllowed) {
			return nil
		} else if err != nil {
			return err
		}
		r.Progress()
		keys = append(keys, k)
	}
	lv.resolver = keymatch.NewResolver(b.Budget, keys)
	return nil
}

// settingsOf returns the settings of the account that labels select in a level. They are empty if
// the labels do not determine the account, or the caller may not read it.
func (r *reader) settingsOf(
	ctx context.Context, lv *level, labels budget.Labels,
) (k budget.KeySettings, err error) {
	key, unknown := lv.template.Key(labels)
	k, cached := lv.settings[key]
	switch {
	case unknown != nil || key == "":
	case lv.resolver != nil:
		k, _ = lv.resolver.Resolve(key)
	case !cached:
		var resolved admin.ResolvedKey
		resolved, err = r.admin.ResolveKey(ctx, lv.Budget.Name, key)
		if k = resolved.Effective; errors.Is(err, admin.ErrNotAllowed) {
			err = nil
		}
		r.Progress()
		lv.settings[key] = k
	}
	return k, err
}

// row returns the row of limit i that a key with some settings counts in.
func (lv *level) row(i int, k budget.KeySettings) *impact.Limit {
	id, limit := rowID{limit: i}, lv.Limits[i].Limit
	apply := func(a budget.LimitAmount, source rowID) {
		if at, err := a.Find(lv.Budget.Limits); err == nil && at == i {
			id, limit = source, limit.With(a.Resolve(lv.Budget.Limits[i]))
		}
	}
	plan, _ := lv.Budget.Plan(k.Plan)
	for _, a := range plan.Limits {
		apply(a, rowID{limit: i, plan: k.Plan})
	}
	for _, o := range k.Overrides {
		apply(o.LimitAmount, rowID{limit: i, key: keymatch.Name(lv.template, k.Key)})
	}
	if lv.rows[id] == nil {
		lv.rows[id] = &impact.Limit{Budget: lv.Budget.Name, Plan: id.plan, Key: id.key, Limit: limit}
	}
	return lv.rows[id]
}

// addKey adds a key to the report and to the rows of its limits.
func (r *reader) addKey(ctx context.Context, key string) error {
	t := r.byKey[key]
	k := impact.Key{Key: keymatch.Name(r.levels[0].template, key), Counts: t.counts(),
		Blocked: t[shadow.Blocked] > 0}
	var labels budget.Labels
	if key != "" {
		labels, _ = r.levels[0].template.Match(key)
	}
	for depth, lv := range r.levels {
		settings, err := r.settingsOf(ctx, lv, labels)
		if err != nil {
			return err
		}
		if depth == 0 {
			k.Plan = settings.Plan
		}
		for i, series := range lv.series {
			row := lv.row(i, settings)
			if row.Denied += int64(t[series.Denied]); settings.Blocked || row.Limit.Blocked {
				continue // no amount would admit the key
			}
			need := row.Limit
			need.Amount, need.Burst = t[series.Amount], t[series.Burst]
			row.Smallest.Amount = max(row.Smallest.Amount, need.Amount)
			row.Smallest.Burst = max(row.Smallest.Burst, need.Burst)
			if depth == 0 && (need.Amount > row.Limit.Amount || need.Burst > row.Limit.Burst) {
				k.Needs = append(k.Needs, need)
			}
		}
	}
	if key != "" && k.Requests > 0 {
		r.result.AddKey(k)
	}
	return nil
}

// limitRows lists each limit with the budget's amount first, then plans, then overrides.
func (r *reader) limitRows() (rows []impact.Limit) {
	for _, lv := range r.levels {
		for _, id := range slices.SortedFunc(maps.Keys(lv.rows), func(a, b rowID) int {
			return cmp.Or(cmp.Compare(a.limit, b.limit), cmp.Compare(a.key, b.key),
				cmp.Compare(a.plan, b.plan))
		}) {
			row := *lv.rows[id]
			if lv != r.levels[0] && lv.Budget.Mode != budget.ModeShadow && row.Smallest.Amount == 0 &&
				row.Denied == 0 {
				continue // limiters do not report the limits of an enforced parent
			}
			if row.Smallest.Amount > budget.MaxAmount {
				row.Smallest = impact.Amount{}
			}
			rows = append(rows, row)
		}
	}
	return rows
}
