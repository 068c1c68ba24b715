package node

import (
	"slices"

	"github.com/leased-io/leased/core/access"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/fsm"
)

// viewer is what somebody may see who looks at the node. What he may not see is not collected for
// him, so it fills no list of his, counts nowhere, and no search finds it.
type viewer struct {
	access.Grants
	all bool // he may see everything: then there are no levels
	// names has the budgets that he may see, those above his own included: their limits are his, too.
	names map[string]bool
	// levels has the hierarchies that he may see a level of: by budget, its name and those above it.
	levels map[string][]string
}

func newViewer(g access.Grants) *viewer {
	return &viewer{Grants: g, all: g.MayReadAll(), names: map[string]bool{},
		levels: map[string][]string{}}
}

// meet tells of a budget that there is, by its name and those of all above it.
func (v *viewer) meet(levels []string) {
	switch lowest := slices.IndexFunc(levels, v.MaySee); {
	case lowest < 0:
		return
	case lowest == 0:
		for _, name := range levels {
			v.names[name] = true
		}
	}
	v.levels[levels[0]] = levels
}

// seen returns the levels at which the viewer may see a session of a budget: the lowest one at
// which he may read how somebody with these labels uses it, and all above. There are none if the
// session does not exist for him.
func (v *viewer) seen(of string, labels budget.Labels) []string {
	levels := v.levels[of]
	for i, name := range levels {
		if v.MayRead(name, labels) {
			return levels[i:]
		}
	}
	return nil
}

// reduce returns what the viewer may see of a holder, or false if that is nothing. Whoever may read
// a budget sees all that hold credits of it. Those of budgets below, which he may not see, look
// like holders of his own.
func (v *viewer) reduce(h fsm.Holder) (fsm.Holder, bool) {
	if v.all {
		return h, true
	}
	levels := v.seen(h.Budget, h.Labels)
	if len(levels) == 0 {
		return h, false
	}
	hidden := func(of string) bool { return !slices.Contains(levels, of) }
	h.Accounts = slices.DeleteFunc(h.Accounts,
		func(k fsm.AccountKey) bool { return hidden(k.Budget) })
	h.Holdings = slices.DeleteFunc(h.Holdings, func(o fsm.Holding) bool { return hidden(o.Budget) })
	// Processes are shown to their own client, and to those who may read all of their budget.
	if !v.MayRead(h.Budget, nil) && (h.Client == "" || h.Client != v.Name) {
		h.Client, h.Program, h.Host = "", "", ""
	}
	if h.Budget != levels[0] {
		h.Budget, h.Labels = levels[0], nil
		for _, k := range h.Accounts {
			if k.Budget == h.Budget {
				h.Labels = budget.Labels{{Name: "key", Value: k.Key}}
			}
		}
	}
	return h, true
}
