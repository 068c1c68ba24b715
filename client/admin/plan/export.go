package plan

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/keymatch"
)

// Export is the part of a cluster's configuration that budget files can express.
type Export struct {
	Budgets []budget.Budget // sorted by name
	// Keys has the permanent settings of each budget that has any, sorted by key.
	Keys map[string][]budget.KeySettings
	// Notes say what was left out.
	Notes []string
}

// ReadExport reads the budgets in a scope and, if withKeys is set, their key settings. It calls
// onResponse as its requests progress.
func ReadExport(
	ctx context.Context, c *admin.Client, scope Scope, withKeys bool, onResponse func(),
) (*Export, error) {
	r, err := newReader(ctx, c, onResponse)
	if err != nil {
		return nil, err
	}
	e := &Export{Keys: map[string][]budget.KeySettings{}}
	slices.SortFunc(r.budgets, func(a, b admin.BudgetStatus) int {
		return strings.Compare(a.Budget.Name, b.Budget.Name)
	})
	var derived sample
	for _, st := range r.budgets {
		b := st.Budget
		if !scope.Includes(b.Name) {
			if len(scope) == 0 {
				derived.add(b.Name)
			}
			continue
		}
		e.Budgets = append(e.Budgets, b)
		if common := effectsOf(st, admin.KeyCounts{}, b).common; common.total > 0 {
			e.note(b.Name, "overrides for all keys are not exported: "+common.String())
		}
		if withKeys {
			if err := e.readKeys(ctx, r, b); err != nil {
				return nil, err
			}
		}
	}
	if derived.total > 0 {
		e.Notes = append(e.Notes, "budgets that agents derive are not exported: "+derived.String())
	}
	return e, nil
}

func (e *Export) readKeys(ctx context.Context, r *reader, b budget.Budget) error {
	temporary := 0
	err := r.eachKey(ctx, b, func(k budget.KeySettings) error {
		kept := permanent(k)
		if !kept.Equal(k) {
			temporary++
		}
		if !kept.Empty() {
			e.Keys[b.Name] = append(e.Keys[b.Name], kept)
		}
		return nil
	})
	slices.SortFunc(e.Keys[b.Name], func(a, b budget.KeySettings) int {
		return strings.Compare(a.Key, b.Key)
	})
	if keys := e.Keys[b.Name]; len(keys) > 0 && err == nil {
		e.Keys[b.Name] = OmitCopies(b, keys)
	}
	if temporary > 0 {
		e.note(b.Name, fmt.Sprintf("temporary settings of %s are not exported", countKeys(temporary)))
	}
	return err
}

// OmitCopies removes the accounts that have the same settings as their names. Releases up to 0.4.0
// stored such copies. The keys must be sorted.
func OmitCopies(b budget.Budget, keys []budget.KeySettings) []budget.KeySettings {
	template := b.KeyTemplate()
	return slices.DeleteFunc(slices.Clone(keys), func(k budget.KeySettings) bool {
		name := keymatch.Name(template, k.Key)
		if name == k.Key {
			return false
		}
		i, found := slices.BinarySearchFunc(keys, name,
			func(k budget.KeySettings, name string) int { return strings.Compare(k.Key, name) })
		k.Key = name
		return found && k.Equal(keys[i])
	})
}

func (e *Export) note(name, text string) { e.Notes = append(e.Notes, "budget "+name+": "+text) }

// permanent returns k without its temporary block and overrides.
func permanent(k budget.KeySettings) budget.KeySettings {
	if k.BlockedFor > 0 {
		k.Blocked, k.BlockedFor = false, 0
	}
	k.Overrides = slices.DeleteFunc(slices.Clone(k.Overrides), func(o budget.KeyOverride) bool {
		return o.For > 0
	})
	return k
}
