package cost_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/cost"
)

type (
	named   = map[string]int64
	credits = []budget.Credits
)

func perMinute(metric string, amount budget.Credits) budget.Limit {
	return budget.Limit{Metric: metric, Kind: budget.KindWindow, Amount: amount, Per: time.Minute}
}

// resolve resolves a cost that is a number or a map.
func resolve(l cost.Layout, dst credits, c any) error {
	switch n := c.(type) {
	case int:
		return l.ResolveN(dst, int64(n))
	case int64:
		return l.ResolveN(dst, n)
	}
	return l.Resolve(dst, c.(named))
}

func TestSharesAgreeWithADefaultCost(t *testing.T) {
	limits := []budget.Limit{perMinute("cents", 9), perMinute("images", 9), perMinute("requests", 9)}
	levels := budget.Levels{
		{Budget: "team", Limits: 2, Weights: []budget.Weight{{Metric: "cents", Cost: "a", Times: 5}}},
		{Budget: "org", Limits: 1, Shadow: true},
	}
	layout := cost.NewLayout(limits, levels, budget.Rules{DefaultMetric: "a"})
	want := make(credits, len(limits))
	if err := layout.ResolveN(want, 7); err != nil {
		t.Fatal(err)
	}
	for i, s := range layout.Shares() {
		got, ofParent := 7*s.Default.PerUnit+s.Default.PerCall, i == 2
		if got != want[i] || s.Shadow != ofParent || (s.Parent == "org") != ofParent {
			t.Errorf("limit %d: got %d credits and %+v, want %d", i, got, s, want[i])
		}
	}
}

func TestAShadowShareIsRedundantIfAnEnforcedLimitCountsItsMetric(t *testing.T) {
	limits := []budget.Limit{perMinute("cents", 9), perMinute("pages", 9), perMinute("tokens", 9),
		perMinute("cents", 9)}
	levels := budget.Levels{
		{Budget: "team", Limits: 3, Shadow: true},
		{Budget: "org", Limits: 1, Weights: []budget.Weight{{Metric: "cents", Cost: "pages", Times: 5}}},
	}
	layout := cost.NewLayout(limits, levels, budget.Rules{})
	for i, want := range []bool{true, true, false, false} {
		if got := layout.Shares()[i].Redundant; got != want {
			t.Errorf("limit %d (%s): got %t, want %t", i, limits[i].Metric, got, want)
		}
	}
}

func TestCostVector(t *testing.T) {
	a, b, b2 := perMinute("a", 10), perMinute("b", 10), perMinute("b", 20)
	b2.Per *= 60
	for _, test := range []struct {
		name   string
		limits []budget.Limit
		cost   any
		want   credits // nil: cost.ErrInvalid
	}{
		{"n of one", []budget.Limit{a}, 3, credits{3}},
		{"n of two limits of one metric", []budget.Limit{b, b2}, 3, credits{3, 3}},
		{"n of two metrics", []budget.Limit{a, b}, 3, nil},
		{"largest n", []budget.Limit{a}, int64(1 << 53), credits{1 << 53}},
		{"n too large", []budget.Limit{a}, int64(1<<53 + 1), nil},
		{"by metric", []budget.Limit{a, b, b2}, named{"a": 1, "b": 2}, credits{1, 2, 2}},
		{"one metric of two", []budget.Limit{a, b, b2}, named{"b": 2}, credits{0, 2, 2}},
		{"one zero amount", []budget.Limit{a, b}, named{"a": 0, "b": 2}, credits{0, 2}},
		{"only zeros", []budget.Limit{a, b}, named{"a": 0, "b": 0}, credits{0, 0}},
		{"too large", []budget.Limit{a, b}, named{"a": 1<<53 + 1}, nil},
		{"unknown", []budget.Limit{a, b}, named{"c": 1}, nil},
	} {
		lay := cost.NewLayout(test.limits, nil, budget.Rules{})
		got := make(credits, len(test.limits))
		got[0] = 99 // left over from an earlier cost
		err := resolve(lay, got, test.cost)
		if (test.want == nil) != errors.Is(err, cost.ErrInvalid) || (test.want != nil) != (err == nil) {
			t.Errorf("%s: got error %v", test.name, err)
		}
		if err == nil && !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}

// appAndOrg returns the limits and weights of a budget and its parent. Both limit tokens.
func appAndOrg() ([]budget.Limit, budget.Levels) {
	tokens, usd := perMinute("tokens", 100), perMinute("usd", 1<<53)
	return []budget.Limit{tokens, tokens, usd}, budget.Levels{
		{Budget: "app", Limits: 1, Weights: []budget.Weight{
			{Metric: "tokens", Cost: "input", Times: 1}, {Metric: "tokens", Cost: "output", Times: 5}}},
		{Budget: "org", Limits: 2, Weights: []budget.Weight{
			{Metric: "usd", Cost: "input", Times: 1_000_000}, {Metric: "usd", Cost: "output", Times: 3}}},
	}
}

func TestWeightedCosts(t *testing.T) {
	limits, levels := appAndOrg()
	single := budget.Levels{{Budget: "app", Limits: 1, Weights: []budget.Weight{
		{Metric: "tokens", Cost: "words", Times: 4}}}}
	parent := budget.Levels{{Budget: "app", Limits: 1}, {Budget: "org", Limits: 2}}
	parent[1].Weights = []budget.Weight{
		{Metric: "tokens", Cost: "words", Times: 4}, {Metric: "usd", Cost: "words", Times: 1}}
	for _, test := range []struct {
		name   string
		levels budget.Levels
		cost   any
		want   credits
		err    string
	}{
		{"all names", levels, named{"input": 2, "output": 3},
			credits{17, 17, 2_000_009}, ""}, // the parent uses the child's weights for tokens
		{"one of them", levels, named{"output": 3}, credits{15, 15, 9}, ""},
		{"by the parent's weights", parent, named{"words": 3}, credits{12, 12, 3}, ""},
		{"n of several", levels, 1, nil, "by name: input, output"},
		{"a weighted metric", levels, named{"usd": 1}, nil,
			`unknown metric "usd", the budget has: input, output`},
		{"a product that is too large", levels, named{"input": 1 << 40}, nil,
			"input is 1099511627776 at a weight of 1000000 usd each"},
		{"a sum that is too large", levels,
			named{"input": 9_007_199_254, "output": 300_000}, nil,
			"output is 300000 at a weight of 3 usd each"},
		{"negative", levels, named{"input": -1}, nil, "input is -1"},
		{"zeros", levels, named{"input": 0}, credits{0, 0, 0}, ""},
		{"none", levels, named{}, nil, "no metric specified"},
		{"n of one", single, 3, credits{12}, ""},
		{"n that is too large", single, int64(1 << 52), nil, "words is 4503599627370496"},
	} {
		lay := cost.NewLayout(limits, test.levels, budget.Rules{})
		if len(test.levels) == 1 {
			lay = cost.NewLayout(limits[:1], test.levels, budget.Rules{})
		}
		got := make(credits, len(lay.Limits()))
		got[0] = 99 // left over from an earlier cost
		err := resolve(lay, got, test.cost)
		if test.err != "" {
			if !errors.Is(err, cost.ErrInvalid) || !strings.Contains(err.Error(), test.err) {
				t.Errorf("%s: got error %v, want %s", test.name, err, test.err)
			}
		} else if err != nil || !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, %v, want %v", test.name, got, err, test.want)
		}
	}
}

func TestResolveUsage(t *testing.T) {
	lay := cost.NewLayout([]budget.Limit{perMinute("a", 10), perMinute("b", 10)}, nil, budget.Rules{})
	for _, test := range []struct {
		reserved, used named
		want           credits
		err            string
	}{
		{named{"a": 1, "b": 5}, nil, credits{1, 5}, ""},
		{named{"a": 1, "b": 5}, named{"b": 0}, credits{1, 0}, ""},
		{named{"a": 1}, named{"b": 7}, credits{1, 7}, ""},
		{named{"a": 1}, named{"a": -1}, nil, "a is -1, must be in 0.."},
		{named{"a": 1}, named{"d": 1, "c": 1}, nil, `unknown metric "c", the budget has: a, b`},
		{named{"a": 1, "c": 1}, nil, nil, `unknown metric "c"`},
		{nil, nil, nil, "no metric specified"},
	} {
		reserved, got := lay.Copy(nil, test.reserved), make(credits, 2)
		if !maps.Equal(reserved.Map(), test.reserved) {
			t.Errorf("got the copy %v of %v", reserved, test.reserved)
		}
		err := lay.ResolveUsage(got, reserved, test.used)
		if test.err == "" && (err != nil || !slices.Equal(got, test.want)) ||
			test.err != "" && (err == nil || !strings.Contains(err.Error(), test.err)) {
			t.Errorf("%+v: got %v, %v", test, got, err)
		}
	}
}
