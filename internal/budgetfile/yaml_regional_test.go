package budgetfile_test

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/internal/budgetfile"
)

func regionalFile(regional, limit, fields string) []byte {
	return []byte("budgets:\n- name: b\n  regional: " + regional +
		"\n  limits: [{" + limit + "}]\n  " + fields + "\n")
}

func TestRegionalBudgetsRoundTrip(t *testing.T) {
	for _, limit := range []string{
		"amount: 2, per: 1s, kind: sliding", "amount: 2, per: 1m, kind: bucket",
		"amount: 0, per: 1s, kind: sliding", "amount: 0, per: 1s, kind: bucket, burst: 1",
		"amount: 1, per: 1h", "amount: 1, align: hour", "amount: 1, per: 1d, kind: sliding",
		"amount: 1000, per: 1s, kind: bucket, burst: 1", "amount: 3600, per: 1h, burst: 2",
	} {
		const child = "mode: shadow\n- {name: c, keyed: true, parent: b, unlimited: [hits]}"
		budgets, err := budgetfile.Parse(regionalFile("{survive: 2 minutes}", "metric: m, "+limit, child))
		if err != nil {
			t.Fatalf("%s: %v", limit, err)
		}
		file, err := budgetfile.Marshal(budgets, nil)
		if !strings.Contains(string(file), "    regional: {survive: 2m, percent: 50}\n") {
			t.Errorf("%s: got %v and\n%s", limit, err, file)
		}
	}
}

// Each mistake gets one error, with its line, field, value and an alternative.
func TestInvalidRegionalBudgets(t *testing.T) {
	const on, sliding = "{survive: 2m}", "metric: m, amount: 10, per: 1s, kind: sliding"
	for _, c := range []struct{ regional, limit, fields, line, field, advice string }{
		{"{}", sliding, "", "3", "regional.survive: missing", "1s..3m"},
		{"{percent: 5}", sliding, "", "3", "regional.survive: missing", "1s..3m"},
		{"true", sliding, "", "3", "regional: ", "{survive: 2m, percent: 50}"},
		{"2m", sliding, "", "3", "regional: ", "{survive: 2m, percent: 50}"},
		{"{survive: 0s}", sliding, "", "3", "regional.survive: 0s", "1s..3m"},
		{"{survive: 120}", sliding, "", "3", "regional.survive: ", "add a unit"},
		{"{survive: 181s}", sliding, "", "3", "regional.survive: 3m1s", "degraded"},
		{"{survive: 2m, percent: 0}", sliding, "", "3", "regional.percent: ", "1..100"},
		{"{survive: 2m, percent: -1}", sliding, "", "3", "regional.percent: ", "1..100"},
		{"{survive: 2m, percent: 50%}", sliding, "", "3", "regional.percent: ", "1..100"},
		{"{survive: 2m, percent: 101}", sliding, "", "3", "regional.percent: 101", "1..100"},
		{on, sliding, "keyed: true", "5", "keyed: true", "home region"},
		{on, sliding, `key: "{org}"`, "5", `key: "{org}"`, "home region"},
		{on, sliding, "parent: p", "5", `parent: "p"`, "remove parent"},
		{on, sliding, "mode: strict", "5", `mode: "strict"`, "mode: leased"},
		{on, sliding, "sharing: {by: team}", "5", `sharing: by "team"`, "its own regional budget"},
		{on, sliding, "unlimited: [microdollars]", "5", "unlimited: ", "separate budget"},
		{on, sliding, "weights: {m: {microdollars: 1}}", "5", "weights: ", "separate budget"},
		{on, "metric: microdollars, amount: 9, per: 1d", "", "4", "metric: ", "separate budget"},
		{on, "metric: m, amount: 9, per: 1m, kind: slots", "", "4", `kind: "slots"`, "separate budget"},
		{on, "metric: m, amount: 9, per: 59m", "", "4", "per: 59m", "kind: sliding"},
		{on, "metric: m, amount: 9, align: minute", "", "4", `align: "minute"`, "kind: sliding"},
		{on, "metric: m, amount: -1, per: 1s, kind: sliding", "", "4", "amount: ", "0.."},
		{"{survive: 2m, percent: 9}", sliding, "", "4", "limits[0]: 10 per 1s", "percent to 10"},
		{on, "metric: m, amount: 1, per: 1s, kind: bucket, burst: 9", "", "4", "1 per 1s", "longer per"},
		{on, "metric: m, amount: 3600, per: 1h, burst: 1", "", "4", "a burst of 1", "raise the burst"},
	} {
		_, err := budgetfile.Parse(regionalFile(c.regional, c.limit, c.fields))
		if err == nil || !strings.HasPrefix(err.Error(), c.line+":") ||
			!strings.Contains(err.Error(), c.field) || !strings.Contains(err.Error(), c.advice) ||
			strings.Contains(err.Error(), "\n") {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
