package transport

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
)

// mayReadAccount reports whether a caller may read the limits, settings and current usage of the
// account that a key, or else labels, select. That includes the accounts in ancestors that its own
// accounts are charged to, because their limits apply to it.
func mayReadAccount(
	g access.Grants, st *fsm.State, name, key string, labels budget.Labels,
) bool {
	if g.MayRead(name, labelsOf(key, labels)) {
		return true
	}
	template, keyed := st.KeyTemplate(name)
	if !keyed {
		return false
	}
	if key == "" {
		var err error
		if key, err = template.Key(labels); err != nil {
			return false
		}
	}
	labels, ok := template.Match(key)
	return ok && (g.MayReadKey(name, template, key) ||
		slices.ContainsFunc(st.Below(name), func(child string) bool {
			t, _ := st.KeyTemplate(child)
			return child != name && g.MayReadThrough(child, t, labels)
		}))
}
