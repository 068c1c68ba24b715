package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
)

// describeTemplate adds what a change of the key template does to accounts and to callers.
func (p *Plan) describeTemplate(s *Step) {
	if s.current.Name == "" || s.Delete || s.current.SameKeys(s.Desired) {
		return
	}
	add := func(lines *[]string, text string) {
		*lines = append(*lines, "budget "+s.Desired.Name+": "+text)
	}
	old, next := s.current.KeyTemplate(), s.Desired.KeyTemplate()
	switch {
	case !s.Desired.Keyed:
		add(&p.Notes, "the usage of the keys is not carried over: the budget starts with one empty "+
			"account")
	case !s.current.Keyed:
		add(&p.Notes, "keys start with empty accounts, and with any settings that lay dormant")
	default:
		add(&p.Notes, "keys whose names change start with empty accounts, and without blocks or plans; "+
			"a key that keeps its name keeps its usage and settings")
	}
	if !slices.Equal(slices.Sorted(slices.Values(old.Labels())),
		slices.Sorted(slices.Values(next.Labels()))) {
		add(&p.DenialWarnings, fmt.Sprintf("callers must send %s; requests with %s will be rejected "+
			"as invalid", formatLabels(next.Labels()), formatLabels(old.Labels())))
	}
}

func formatLabels(names []string) string {
	switch {
	case len(names) == 0:
		return "no key"
	case len(names) > 1:
		return "the labels " + strings.Join(names, ", ")
	case names[0] == "key":
		return "a plain key"
	}
	return "only the label " + names[0]
}

// carried returns the current budget as CarryOver must see it. Overrides and credits stay with the
// name of their key, whichever template builds it.
func (s *Step) carried() budget.Budget {
	b := s.current
	if b.Keyed {
		b.Template = s.Desired.Template
	}
	return b
}
