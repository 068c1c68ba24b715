package budget_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// level is a budget with one limit.
func level(name, template, parent string) budget.Budget {
	return budget.Budget{Name: name, Template: template, Parent: parent, Limits: []budget.Limit{
		{Metric: "requests", Amount: 10, Per: time.Minute}}}.Canonical()
}

func TestLine(t *testing.T) {
	many := level("many", "", "")
	many.Limits = nil
	for i := range 16 {
		many.Limits = append(many.Limits,
			budget.Limit{Metric: "requests", Amount: 1, Per: time.Duration(i+1) * time.Hour})
	}
	all := map[string]budget.Budget{}
	for _, b := range []budget.Budget{level("org", "org/{org}", ""),
		level("team", "{org}/{team}", "org"), level("key", "{org}/{team}/{key}", "team"),
		level("other", "{team}", "org"), level("a", "", "b"), level("b", "", "a"),
		level("lost", "", "nowhere"), level("crowd", "", "many"), many.Canonical(),
		level("l1", "", ""), level("l2", "", "l1"), level("l3", "", "l2"), level("l4", "", "l3"),
		level("l5", "", "l4"), level("l6", "", "l5"), level("l7", "", "l6"),
	} {
		if err := b.Validate(); err != nil {
			t.Fatal(err)
		}
		all[b.Name] = b
	}
	named := func(name string) (budget.Budget, bool) { b, ok := all[name]; return b, ok }
	for _, c := range []struct{ of, line, err string }{
		{of: "org", line: "org"},
		{of: "key", line: "key team org"},
		{of: "l6", line: "l6 l5 l4 l3 l2 l1"},
		{of: "lost", line: "lost ..."},
		{of: "a", err: `parent: a < b < a is not allowed: a line of parents that ends`},
		{of: "l7", err: `parent: 7 levels is not allowed: at most 6`},
		{of: "crowd", err: `limits: 17 limits in crowd < many is not allowed: at most 16 in all levels`},
		{of: "other", err: `parent: "org" is not allowed: a budget whose key needs only labels of ` +
			`"{team}"; "org/{org}" has org, and budget "other" has none of that name`},
	} {
		line, whole, err := budget.Hierarchy(all[c.of], named)
		var names []string
		for _, b := range line {
			names = append(names, b.Name)
		}
		if err == nil && !whole {
			names = append(names, "...")
		}
		text := ""
		if err != nil {
			text = err.Error()
		}
		if got := strings.Join(names, " "); got != c.line || text != c.err {
			t.Errorf("Line(%s) = %q, %q\nwant %q, %q", c.of, got, text, c.line, c.err)
		}
	}
}

func TestParentsFirst(t *testing.T) {
	in := []budget.Budget{level("key", "", "team"), level("x", "", "y"), level("y", "", "x"),
		level("team", "", "org"), level("alone", "", ""), level("org", "", "outside")}
	var got []string
	for _, b := range budget.ParentsFirst(in) {
		got = append(got, b.Name)
	}
	if want := "alone org team key x y"; strings.Join(got, " ") != want {
		t.Errorf("ParentsFirst = %v, want %s", got, want)
	}
}

func TestLevels(t *testing.T) {
	limits := slices.Concat(level("a", "", "").Limits, level("b", "", "").Limits,
		level("c", "", "").Limits)
	good := budget.Levels{{Budget: "a", Limits: 2}, {Budget: "b", Limits: 1, Weights: []budget.Weight{
		{Metric: "requests", Cost: "calls", Times: 3}}}}
	if err := good.Validate(limits); err != nil {
		t.Error(err)
	}
	for i, want := range []string{"a", "a", "b"} {
		if l, _ := good.Of(i); l.Budget != want {
			t.Errorf("limit %d is of %q, want %q", i, l.Budget, want)
		}
	}
	for _, c := range []struct {
		levels budget.Levels
		want   string
	}{
		{budget.Levels{{Budget: "", Limits: 3}}, "levels[0].budget"},
		{budget.Levels{{Budget: "a", Limits: 4}}, "levels[0].limits"},
		{budget.Levels{{Budget: "a", Limits: 2}}, "levels: 1 limits of none"},
		{budget.Levels{{Budget: "a", Limits: 3, Weights: []budget.Weight{
			{Metric: "tokens", Cost: "calls", Times: 3}}}}, "levels[0].weights.tokens.calls"},
		{make(budget.Levels, 7), "parent: 7 levels"},
	} {
		if err := c.levels.Validate(limits); err == nil || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%v: %v, want %s", c.levels, err, c.want)
		}
	}
}
