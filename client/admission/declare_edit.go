package admission

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/ownership"
)

// edit is what a declaration would do to the cluster's budget.
type edit struct {
	ownership.Merged
	old     admin.BudgetStatus // zero if the budget is missing
	mode    DeclareMode
	version codeVersion
	isGuest bool
	changes bool // the definition changes, not only its record
}

func newEdit(old admin.BudgetStatus, b budget.Budget, o DeclareOptions) *edit {
	e, stored := &edit{old: old, mode: o.Mode, version: versionOf(b)}, old.Budget
	if o.Limits != nil && stored.Name != "" {
		e.Budget = withLimits(stored, o.Limits)
	} else {
		// Operators make a budget regional, and the libraries cannot declare that.
		if !b.Regional.Enabled() {
			stored.Regional = budget.Regional{}
		}
		w := ownership.Writer{Kind: ownership.Code, Version: e.version.version, Guest: !o.Overwrite,
			Force: o.force, Yield: o.Mode == DeclareRenew}
		e.Merged = w.Merge(stored, b, false)
		e.Budget.Regional = cmp.Or(e.Budget.Regional, old.Budget.Regional)
	}
	e.isGuest = !o.Overwrite
	e.changes = !e.Foreign && !isStored(e.Budget, old.Budget)
	return e
}

// isStored reports whether putting b would leave the stored definition as it is.
func isStored(b, stored budget.Budget) bool { return stored.Equal(b.Adopt(stored).FitBlocked()) }

// withLimits returns a budget in which each of limits replaces the one with its metric and period,
// or is added. It has no sources, so a put leaves the stored ones as they are.
func withLimits(stored budget.Budget, limits []budget.Limit) budget.Budget {
	b := stored
	b.Limits, b.Sources = slices.Clone(b.Limits), nil
	for _, l := range limits {
		i := slices.IndexFunc(b.Limits, func(m budget.Limit) bool { return m.Selector() == l.Selector() })
		if i < 0 {
			i = slices.IndexFunc(b.Limits, func(m budget.Limit) bool {
				return m.Metric == l.Metric && m.Concurrent() == l.Concurrent() &&
					(m.Per == l.Per || l.Concurrent())
			})
		}
		if i < 0 {
			b.Limits = append(b.Limits, l)
		} else {
			b.Limits[i] = l
		}
	}
	b = b.Canonical()
	b.Plans = budget.CarryPlans(stored, b)
	return b.Canonical()
}

// checkNoKeySettings fails if a key of a budget has a permanent setting. Only an operator can have
// written one, so a declaration that merely omits its keys must not erase it.
func checkNoKeySettings(ctx context.Context, c *admin.Client, name string) error {
	for k, err := range c.Keys(ctx, name) {
		if err != nil {
			return err
		}
		if k.Plan != "" || k.Blocked && k.BlockedFor == 0 ||
			slices.ContainsFunc(k.Overrides, func(o budget.KeyOverride) bool { return o.For == 0 }) {
			return invalidf("keyed: is false, must be true while keys have plans, blocks or overrides: " +
				"remove those with 'leased key clear' and 'leased key unblock'")
		}
	}
	return nil
}

// keepPlansInUse keeps the plans that the edit would remove although keys have them.
func (e *edit) keepPlansInUse(ctx context.Context, c *admin.Client) error {
	removed := slices.DeleteFunc(budget.CarryPlans(e.old.Budget, e.Budget), func(p budget.Plan) bool {
		_, stays := e.Budget.Plan(p.Name)
		return stays
	})
	if len(removed) == 0 {
		return nil
	}
	counts, err := c.KeyCounts(ctx, e.Budget.Name)
	for _, p := range removed {
		if counts.Plans[p.Name] > 0 {
			e.Budget = ownership.KeepPlan(e.Budget, p)
		}
	}
	return err
}

// explain says why the budget that is stored after the edit differs from the declaration.
func (e *edit) explain(stored budget.Budget, refusal error) string {
	switch {
	case refusal != nil:
		return fmt.Sprintf("the change was refused: %v", refusal)
	case stored.Owner.Source != "":
		return fmt.Sprintf("it is defined in %s of an agent: change it there", stored.Owner.Source)
	case e.Foreign && len(stored.Sources) > 0:
		return fmt.Sprintf("it comes from %s: change it there, or declare it with overwrite",
			ownership.Origin{Sources: stored.Sources}.From())
	case e.Foreign:
		return "it comes from a command, an API call or a release of leased before 0.5.0: " +
			"declare it once with overwrite to replace it"
	case e.Budget.Sources != nil && ownership.VersionOf(stored, ownership.Code) != e.version.version:
		return "a process with another version of the code has declared it since"
	case len(e.Kept) == 0:
		return "it has settings that the code has not written"
	}
	kept := make([]string, len(e.Kept))
	for i, origin := range e.Kept {
		kept[i] = origin.String()
	}
	return "it has settings that the code has not written: " + strings.Join(kept, ", ")
}
