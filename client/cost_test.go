package client

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

func TestCostVector(t *testing.T) {
	a, b, b2 := perMinute("a", 10), perMinute("b", 10), perMinute("b", 20)
	b2.Per *= 60
	for _, test := range []struct {
		name   string
		limits []budget.Limit
		cost   admission
		want   lease.Cost // nil: ErrCost
	}{
		{"n of one", []budget.Limit{a}, admission{n: 3}, lease.Cost{3}},
		{"n of two limits of one metric", []budget.Limit{b, b2}, admission{n: 3}, lease.Cost{3, 3}},
		{"n of two metrics", []budget.Limit{a, b}, admission{n: 3}, nil},
		{"largest n", []budget.Limit{a}, admission{n: 1 << 53}, lease.Cost{1 << 53}},
		{"n too large", []budget.Limit{a}, admission{n: 1<<53 + 1}, nil},
		{"by metric", []budget.Limit{a, b, b2}, admission{byMetric: Cost{"a": 1, "b": 2}},
			lease.Cost{1, 2, 2}},
		{"one metric of two", []budget.Limit{a, b, b2}, admission{byMetric: Cost{"b": 2}},
			lease.Cost{0, 2, 2}},
		{"a zero beside", []budget.Limit{a, b}, admission{byMetric: Cost{"a": 0, "b": 2}},
			lease.Cost{0, 2}},
		{"only zeros", []budget.Limit{a, b}, admission{byMetric: Cost{"a": 0, "b": 0}},
			lease.Cost{0, 0}},
		{"too large", []budget.Limit{a, b}, admission{byMetric: Cost{"a": 1<<53 + 1}}, nil},
		{"unknown", []budget.Limit{a, b}, admission{byMetric: Cost{"c": 1}}, nil},
	} {
		lay := newLayout(test.limits, nil, nil)
		got := make(lease.Cost, len(test.limits))
		got[0] = 99 // of the cost before
		err := lay.write(got, test.cost)
		if (test.want == nil) != errors.Is(err, ErrCost) || (test.want != nil) != (err == nil) {
			t.Errorf("%s: got error %v", test.name, err)
		}
		if err == nil && !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}

// appAndOrg are the limits of a budget and of the one above it, which look alike, and their
// weights.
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
	above := budget.Levels{{Budget: "app", Limits: 1}, {Budget: "org", Limits: 2}}
	above[1].Weights = []budget.Weight{
		{Metric: "tokens", Cost: "words", Times: 4}, {Metric: "usd", Cost: "words", Times: 1}}
	for _, test := range []struct {
		name   string
		levels budget.Levels
		cost   admission
		want   lease.Cost
		err    string
	}{
		{"all names", levels, admission{byMetric: Cost{"input": 2, "output": 3}},
			lease.Cost{17, 17, 2_000_009}, ""}, // the parent's tokens weigh what the child says
		{"one of them", levels, admission{byMetric: Cost{"output": 3}}, lease.Cost{15, 15, 9}, ""},
		{"by the parent's weights", above, admission{byMetric: Cost{"words": 3}},
			lease.Cost{12, 12, 3}, ""},
		{"n of several", levels, admission{n: 1}, nil, "by name: input, output"},
		{"a metric that is weighed", levels, admission{byMetric: Cost{"usd": 1}}, nil,
			`unknown metric "usd", the budget has: input, output`},
		{"a product that is too large", levels, admission{byMetric: Cost{"input": 1 << 40}}, nil,
			"input is 1099511627776 at a weight of 1000000 usd each"},
		{"a sum that is too large", levels,
			admission{byMetric: Cost{"input": 9_007_199_254, "output": 300_000}}, nil,
			"output is 300000 at a weight of 3 usd each"},
		{"negative", levels, admission{byMetric: Cost{"input": -1}}, nil, "input is -1"},
		{"zeros", levels, admission{byMetric: Cost{"input": 0}}, lease.Cost{0, 0, 0}, ""},
		{"none", levels, admission{byMetric: noCost}, nil, "no metric specified"},
		{"n of one", single, admission{n: 3}, lease.Cost{12}, ""},
		{"n that is too large", single, admission{n: 1 << 52}, nil, "words is 4503599627370496"},
	} {
		lay := newLayout(limits, test.levels, nil)
		if len(test.levels) == 1 {
			lay = newLayout(limits[:1], test.levels, nil)
		}
		got := make(lease.Cost, len(lay.limits))
		got[0] = 99 // of the cost before
		err := lay.write(got, test.cost)
		if test.err != "" {
			if !errors.Is(err, ErrCost) || !strings.Contains(err.Error(), test.err) {
				t.Errorf("%s: got error %v, want %s", test.name, err, test.err)
			}
		} else if err != nil || !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, %v, want %v", test.name, got, err, test.want)
		}
	}
}

// TestALimitAboveDecides: the decision names the budget whose limit it is, and nothing is spent.
func TestALimitAboveDecides(t *testing.T) {
	bubble(t, 1, func(t *testing.T, _ *fake.Cluster, c *Client) {
		limits, levels := appAndOrg()
		limits[1].Amount = 10
		l := unattended(c, "app", limits, levels...)
		d := l.AllowCost(Cost{"output": 2, "input": 1})
		want(t, d, TooLarge)
		if d.LimitOf != "org" || d.Budget != "app" || d.Metric != "tokens" || d.Cost != 11 ||
			!strings.Contains(d.Err().Error(), `exceeds the limit of 10 tokens per 1m0s of budget "org"`) {
			t.Errorf("got %+v: %v", d, d.Err())
		}
		l.denial = denial{limit: 1, left: 3, until: l.clock.now().Mono + int64(time.Minute)}
		if d = l.deniedLocked(l.clock.now()); d.LimitOf != "org" || !strings.Contains(d.Err().Error(),
			`tokens per 1m0s of budget "org" has 3 left`) {
			t.Errorf("got %+v: %v", d, d.Err())
		}
		l.denial.limit, l.denial.by = 0, nil
		if d = l.deniedLocked(l.clock.now()); d.LimitOf != "app" ||
			strings.Contains(d.Err().Error(), "of budget") {
			t.Errorf("got %+v: %v", d, d.Err())
		}
		var owners []string
		for _, of := range l.Status().Limits {
			owners = append(owners, of.Budget)
		}
		if !slices.Equal(owners, []string{"app", "org", "org"}) {
			t.Errorf("the limits are of %v", owners)
		}
	})
}

// A cost of nothing is admitted by every method, whatever is left and whoever waits: code that
// passes a computed price used to refuse what is free.
func TestWhatCostsNothingIsAdmitted(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("spend", perMinute("microdollars", 10))
		l := open(t, c, "spend")
		free := Cost{"microdollars": 0}
		all := func(when string) {
			t.Helper()
			decided, err := l.Decide(t.Context(), 0)
			byCost, errCost := l.DecideCost(t.Context(), free)
			for i, d := range []Decision{l.AllowN(0), l.AllowCost(free), decided, byCost} {
				if d.Verdict != Allowed {
					t.Errorf("%s: way %d: got %v: %v", when, i, d.Verdict, d.Err())
				}
			}
			err = errors.Join(err, errCost, l.Wait(t.Context(), 0), l.WaitCost(t.Context(), free))
			if err != nil {
				t.Errorf("%s: %v", when, err)
			}
			want(t, l.AllowN(-1), Invalid)
			want(t, l.AllowCost(Cost{"microdollars": -1}), Invalid)
		}
		all("with credits")
		if err := l.Wait(t.Context(), 10); err != nil {
			t.Fatal(err)
		}
		all("with none left")
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- l.Wait(ctx, 5) }()
		pass(time.Millisecond)
		all("while somebody waits")
		cancel()
		wantErr(t, <-done, context.Canceled)
		f.Node("a:1").Kill()
		pass(2 * time.Minute)
		l.Allow()
		pass(2 * time.Second)
		want(t, l.Allow(), Unavailable)
		all("without a coordinator")
		if got := f.Used("spend", "", 0); got > 10 {
			t.Errorf("%d are charged", got)
		}
	})
}
