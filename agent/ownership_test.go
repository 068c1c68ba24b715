package agent

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/documents"
	"github.com/leased-io/leased/transport/reports/claims"
)

const proPlan = "plans: {pro: [{metric: requests, amount: 50}]}"

func (f *fixture) setKey(k budget.KeySettings) {
	f.t.Helper()
	_, err := f.ops().SetKeys(f.t.Context(), "api", []budget.KeySettings{k}, admin.SetKeysOptions{})
	must(f.t, err)
}

// apply does what 'leased budget apply' does.
func (f *fixture) apply(o plan.Options, entries ...string) *plan.Plan {
	f.t.Helper()
	files, err := budgetfile.ParseFiles(
		budgetfile.File{Name: "ci.yaml", Data: []byte(budgetsOf(entries...))})
	must(f.t, err)
	p, err := o.Prepare(f.t.Context(), f.ops(), files, func() {})
	must(f.t, err)
	must(f.t, p.Apply(f.t.Context(), f.ops(), plan.ApplyOptions{}))
	return p
}

func TestRestartIsNoEdit(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		const keys = "keys: {ann: {blocked: true}, bob: {blocked: true, blocked_for: 5s}"
		f.launch(f.path(), budgetsOf("api=5 "+keys+"}")).stop()
		f.put("api=7")
		f.setKey(budget.KeySettings{Key: "ann"})
		sleep(settleTime)
		g := f.launch(f.path(), budgetsOf("api=5 "+keys+", eve: {blocked: true}}"))
		g.want(200, `"limit":7,`, "/v1/check", checkOf("api", "ann"))
		g.want(200, "", "/v1/check", checkOf("api", "bob"))
		g.want(429, "", "/v1/check", checkOf("api", "eve"))
		g.stop()
		f.launch(f.path(), budgetsOf("api=9")).want(200, `"limit":9,`, "/v1/check", checkOf("api", "eve"))
	})
}

func TestAssignmentsOfOthersOutlastTheirPlan(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		f.launch(f.path(), budgetsOf("api=5 "+proPlan+", keys: {own: {plan: pro}}")).stop()
		f.setKey(budget.KeySettings{Key: "other", Plan: "pro"})
		g := f.launch(f.path(), budgetsOf("api=6"))
		g.want(200, `"limit":6,`, "/v1/check", checkOf("api", "other"))
		g.stop()
		g = f.launch(f.path(), budgetsOf("api=6 "+proPlan))
		g.want(200, `"limit":6,`, "/v1/check", checkOf("api", "own"))
		g.want(200, `"limit":50,`, "/v1/check", checkOf("api", "other"))
	})
}

// Each release has its own directory.
func TestFileKeepsItsIdentityInAnotherCheckout(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		checkout := func() string { return filepath.Join(t.TempDir(), "budgets.yaml") }
		const both = "api=5 keys: {ann: {blocked: true}, bob: {blocked: true}}"
		f.launch(checkout(), budgetsOf(both)).stop()
		f.setKey(budget.KeySettings{Key: "ann"})
		g := f.launch(checkout(), budgetsOf(both))
		g.want(200, "", "/v1/check", checkOf("api", "ann"))
		g.want(429, "", "/v1/check", checkOf("api", "bob"))
		g.stop()
		g = f.launch(checkout(), budgetsOf("api=5 keys: {ann: {blocked: true}}"))
		sleep(2 * settleTime)
		g.want(200, "", "/v1/check", checkOf("api", "ann"))
		g.want(200, "", "/v1/check", checkOf("api", "bob"))
	})
}

// Each directory once added an entry, which displaced the operator's, and outlived its document.
func TestManyCheckoutsLeaveOneEntry(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		checkout := func() string { return filepath.Join(t.TempDir(), "budgets.yaml") }
		f.put("api=5")
		f.block("api", "ann")
		const both = "api=5 keys: {ann: {blocked: true}, bob: {blocked: true}}"
		for range 20 {
			f.launch(checkout(), budgetsOf(both)).stop()
		}
		g := f.launch(checkout(), budgetsOf("api=5"))
		sleep(2 * settleTime)
		g.want(429, "", "/v1/check", checkOf("api", "ann"))
		g.want(200, "", "/v1/check", checkOf("api", "bob"))
	})
}

// Another agent of the version has stopped after it has written the first page of keys.
func TestInterruptedRollbackIsCompleted(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		g := f.launch(f.path(), budgetsOf("api=5 keys: {ann: {blocked: true}}"))
		st, err := f.ops().GetBudget(t.Context(), "api", "")
		must(t, err)
		f.launch(f.path(), budgetsOf("api=5"))
		sleep(settleTime)
		_, err = f.ops().Merge(t.Context(),
			documents.Write{Source: st.Documents[0].Source, Budget: st.Budget}, admin.MergeOptions{})
		must(t, err)
		sleep(claims.Interval * 3 / 2)
		g.want(429, "", "/v1/check", checkOf("api", "ann"))
	})
}

func TestAdditionsEndWhenTheFileDropsTheBudget(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		f.apply(plan.Options{}, "api=5")
		f.launch(f.path(), budgetsOf("api=9 keys: {ann: {blocked: true}}", "own=1")).stop()
		g := f.launch(f.path(), budgetsOf("own=1"))
		sleep(2 * settleTime)
		g.want(200, `"limit":5,`, "/v1/check", checkOf("api", "ann"))
	})
}

func TestFileRemovesKeysThatHavePlans(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		f.launch(f.path(), budgetsOf("api=5 "+proPlan)).stop()
		f.setKey(budget.KeySettings{Key: "other", Plan: "pro"})
		g := f.launch(f.path(), strings.Replace(budgetsOf("api=6"), "keyed: true, ", "", 1))
		g.want(200, `"limit":6,`, "/v1/check", `{"budget": "api"}`)
	})
}

// The files do not fit a child that an operator has added.
func TestStoredStateDoesNotPreventTheStart(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		f.launch(f.path(), budgetsOf("api=5")).stop()
		f.put("child=1 parent: api")
		g := f.launch(f.path(),
			strings.Replace(budgetsOf("api=6", "new=1"), "keyed: true", `key: "{org}"`, 1))
		g.want(200, "", "/readyz", "")
		g.want(200, `"limit":5,`, "/v1/check", checkOf("api", "ann"))
		g.wantMetric(`leased_agent_config_current{source="budgets"} 0`)
		f.wantBudgets("api=5 child=1 new=1")
		sleep(settleTime)
		g.wantDrift("budgets", 1)
		f.delete("child")
		sleep(2 * settleTime)
		f.wantBudgets("api=6 new=1")
	})
}

func TestHandoverToAPipeline(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.launch(f.path(), budgetsOf("api=5", "own=1")).stop()
		if p := f.apply(plan.Options{Prune: true}, "api=5"); len(p.Notes) != 1 {
			t.Errorf("got the notes %q, want one about the budget that is spared", p.Notes)
		}
		f.launch(f.path(), budgetsOf("own=1"))
		sleep(2 * settleTime)
		f.wantBudgets("api=5 own=1")
		f.apply(plan.Options{Prune: true}, "other=2")
		f.wantBudgets("other=2 own=1")
	})
}

func TestNamedFleetsWithOnePathKeepEachOthersSettings(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.config.Source = "shop"
		f.launch(f.path(), budgetsOf("api=5 keys: {ann: {blocked: true}}", "shop=1")).stop()
		f.config.Source = "blog"
		g := f.launch(f.path(), budgetsOf("api=5", "blog=1"))
		sleep(2 * settleTime)
		f.wantBudgets("api=5 blog=1 shop=1")
		g.want(429, "", "/v1/check", checkOf("api", "ann"))
		f.config.Source = "shop"
		nextRelease := filepath.Join(t.TempDir(), filepath.Base(f.path()))
		f.launch(nextRelease, budgetsOf("api=5")).want(200, "", "/v1/check", checkOf("api", "ann"))
	})
}

func TestMissingParentDoesNotPreventARestart(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		f.launch(f.path(), budgetsOf("api=5")).stop()
		g := f.launch(f.path(), budgetsOf("api=6 parent: later"))
		g.want(200, `"limit":5,`, "/v1/check", checkOf("api", "ann"))
	})
}

func TestStatedDefaultReplacesAnAgentsMode(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.launch(f.path(), budgetsOf("api=5 mode: shadow"))
		for _, step := range []struct {
			file string
			want budget.Mode
		}{{"api=5", budget.ModeShadow}, {"api=5 mode: leased", budget.ModeLeased}} {
			f.apply(plan.Options{}, step.file)
			st, err := f.ops().GetBudget(t.Context(), "api", "")
			if err != nil || st.Budget.Mode != step.want {
				t.Errorf("%s: got %+v, %v", step.file, st.Budget, err)
			}
		}
	})
}

func TestRollbackConvergesBesideAnUnrelatedOverride(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		good := strings.Replace(budgetsOf("api=5"), "}]", "}, {metric: tokens, amount: 9, per: 1d}]", 1)
		f.launch(f.path(), good)
		canary := f.launch(f.path(), strings.Replace(good, "5", "1", 1))
		_, err := f.ops().SetLimit(t.Context(), "api", admin.LimitSetting{Metric: "tokens", Amount: 50})
		must(t, err)
		canary.stop()
		sleep(2 * settleTime)
		f.wantBudgets("api=5")
	})
}

func TestDroppedBudgetWithAnImpliedDefaultMetricIsDeleted(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		tokens := strings.Replace(budgetsOf("old=5", "api=1"), "requests", "tokens", 1)
		f.launch(f.path(), tokens).stop()
		f.launch(f.path(),
			strings.Replace(tokens, "}]", "}, {metric: requests, amount: 9, per: 1d}]", 1)).stop()
		f.launch(f.path(), budgetsOf("api=1"))
		sleep(2 * settleTime)
		f.wantBudgets("api=1")
	})
}
