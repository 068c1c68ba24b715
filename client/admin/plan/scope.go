package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

// Agents derive budgets with these names from Envoy rules, ThrottleKit policies and inline limits.
var derivedPrefixes = []string{"envoy/", "throttlekit/"}

const inlineSuffix = ":inline"

// IsDerived reports whether a budget has the name of one that agents create on their own.
func IsDerived(name string) bool {
	return hasDerivedPrefix(name) || strings.HasSuffix(name, inlineSuffix)
}

func hasDerivedPrefix(name string) bool {
	return slices.ContainsFunc(derivedPrefixes, func(p string) bool {
		return strings.HasPrefix(name, p)
	})
}

// Scope selects budgets by patterns: a name, or a prefix followed by *. The empty Scope selects all
// budgets. A derived budget is selected only by its name, or by a prefix such as "envoy/*".
type Scope []string

// Validate returns an error for the first malformed pattern.
func (s Scope) Validate() error {
	for _, pattern := range s {
		if pattern == "" || strings.ContainsAny(strings.TrimSuffix(pattern, "*"), "*?[], ") {
			return fmt.Errorf("%q is not allowed: want a budget name, or a prefix and then *", pattern)
		}
	}
	return nil
}

// Includes reports whether the scope selects a budget.
func (s Scope) Includes(name string) bool {
	if len(s) == 0 {
		return !IsDerived(name)
	}
	return slices.ContainsFunc(s, func(pattern string) bool {
		prefix, open := strings.CutSuffix(pattern, "*")
		return pattern == name ||
			open && strings.HasPrefix(name, prefix) && (!IsDerived(name) || hasDerivedPrefix(prefix))
	})
}

// omitted returns the sorted names of the existing budgets in the scope that are not listed.
func (s Scope) omitted(existing []admin.BudgetStatus, listed []budget.Budget) (names []string) {
	isListed := make(map[string]bool, len(listed))
	for _, b := range listed {
		isListed[b.Name] = true
	}
	for _, st := range existing {
		if name := st.Budget.Name; !isListed[name] && s.Includes(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
