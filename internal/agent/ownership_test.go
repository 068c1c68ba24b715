package agent

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/cluster/claims"
	"github.com/leased-io/leased/internal/ops/plan"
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
	files, err := budget.ParseFiles(budget.File{Name: "ci.yaml", Data: []byte(budgetsOf(entries...))})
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

func TestRemovedPlanStaysForTheKeysOfOthers(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.launch(f.path(), budgetsOf("api=5 "+proPlan+", keys: {own: {plan: pro}}")).stop()
		f.setKey(budget.KeySettings{Key: "other", Plan: "pro"})
		g := f.launch(f.path(), budgetsOf("api=6"))
		g.want(200, `"limit":6,`, "/v1/check", checkOf("api", "own"))
		g.want(200, `"limit":50,`, "/v1/check", checkOf("api", "other"))
		g.stop()
		f.setKey(budget.KeySettings{Key: "other"})
		f.launch(f.path(), budgetsOf("api=6"))
		if st, err := f.ops().GetBudget(t.Context(), "api", ""); err != nil || st.Budget.Plans != nil {
			t.Errorf("got %+v, %v, want no plan", st.Budget, err)
		}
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
		f.config.Fleet = "shop"
		f.launch(f.path(), budgetsOf("api=5 keys: {ann: {blocked: true}}", "shop=1")).stop()
		f.config.Fleet = "blog"
		g := f.launch(f.path(), budgetsOf("api=5", "blog=1"))
		sleep(2 * settleTime)
		f.wantBudgets("api=5 blog=1 shop=1")
		g.want(429, "", "/v1/check", checkOf("api", "ann"))
		if !strings.Contains(g.log.String(), "another path or name") {
			t.Errorf("the log does not say why the block stays:\n%s", &g.log)
		}
		f.config.Fleet = "shop"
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

// sharedBudget returns a budget file in which an agent may admit a key's whole amount in an outage.
func sharedBudget(keys string) string {
	return budgetsOf("api=5 degraded: {share: 1}, " + proPlan + ", keys: {" + keys + "}")
}

// An agent fell back to the key settings of its file, although an operator had removed them.
func TestOutageKeepsAnOperatorsKeyEdits(t *testing.T) {
	const keys = "ann: {blocked: true}, bob: {plan: pro}, spam: {blocked: true}, " +
		"cat: {limits: [{metric: requests, amount: 1}]}, dan: {blocked: true, blocked_for: 5m}"
	inBubble(t, func(t *testing.T, f *fixture) {
		write(t, f.path(), sharedBudget(keys))
		f.start()
		for _, key := range []string{"ann", "bob", "cat"} {
			f.setKey(budget.KeySettings{Key: key})
		}
		sleep(4 * time.Minute)
		later := f.launch(f.path(), sharedBudget(keys))
		f.cluster.Stop()
		wantEdits := func(g *fixture) {
			t.Helper()
			g.want(200, "", "/v1/check", checkOf("api", "ann"))
			g.want(200, "", "/v1/check", checkOf("api", "cat"))
			g.want(200, "", "/v1/check", checkOf("api", "cat"))
			g.want(429, "blocked", "/v1/check", checkOf("api", "spam"))
		}
		for _, g := range []*fixture{f, later} {
			wantEdits(g)
			g.want(429, "blocked", "/v1/check", checkOf("api", "dan"))
			for range 5 {
				g.want(200, "", "/v1/check", checkOf("api", "bob"))
			}
			g.want(503, "", "/v1/check", checkOf("api", "bob"))
		}
		sleep(time.Minute)
		f.want(200, "", "/v1/check", checkOf("api", "dan"))
		later.want(200, "", "/v1/check", checkOf("api", "dan"))

		write(t, f.path(), sharedBudget(keys+", eve: {blocked: true}"))
		sleep(settleTime)
		wantEdits(f)
		f.want(429, "blocked", "/v1/check", checkOf("api", "eve"))
	})
}

// Reading the keys must not count as a reload, after which the file's amount would apply.
func TestOutageRightAfterAKeyEditKeepsAPatch(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		g := f.launch(f.path(), sharedBudget("ann: {blocked: true}"))
		f.put("api=7 degraded: {share: 1}, " + proPlan)
		g.want(200, `"limit":7,`, "/v1/check", checkOf("api", "bob"))
		f.setKey(budget.KeySettings{Key: "ann"})
		sleep(claims.Interval)
		f.cluster.Stop()
		for range 7 {
			g.want(200, "", "/v1/check", checkOf("api", "ann"))
		}
		g.want(503, "", "/v1/check", checkOf("api", "ann"))
	})
}

// An agent that dropped a budget of somebody else only gave up its ownership.
func TestDroppedBudgetLosesTheAgentsAdditions(t *testing.T) {
	const additions = "mode: strict, plans: {pro: [], gold: []}, " +
		"keys: {spam: {blocked: true}, ann: {plan: pro}}"
	for name, create := range map[string]func(*fixture){
		"apply":    func(f *fixture) { f.apply(plan.Options{}, "api=5 degraded: open") },
		"operator": func(f *fixture) { f.put("api=5 degraded: open") },
	} {
		inBubble(t, func(t *testing.T, f *fixture) {
			create(f)
			f.put("child=1 parent: api")
			text := strings.Replace(budgetsOf("api=7 degraded: open, "+additions, "own=1"),
				"}]", "}, {metric: tokens, amount: 9, per: 1d}]", 1)
			f.launch(f.path(), text).stop()
			f.launch(f.path(), text).stop()
			others := []budget.KeySettings{{Key: "bob", Plan: "gold"}, {Key: "eve", Blocked: true}}
			for _, k := range others {
				f.setKey(k)
			}
			f.launch(f.path(), budgetsOf("own=1"))
			sleep(2 * settleTime)
			st, err := f.ops().GetBudget(t.Context(), "api", "")
			must(t, err)
			want, err := budget.Parse([]byte(budgetsOf("api=7 degraded: open, plans: {gold: []}")))
			must(t, err)
			got := st.Budget
			if got.Owner.Source != "" || len(got.Sources) > 0 && got.Sources[0].Kind == "agent" {
				t.Errorf("%s: the agent still owns %+v", name, got)
			}
			if got.Owner = (budget.Owner{}); !got.Equal(want[0].Adopt(got)) {
				t.Errorf("%s: got %+v, want %+v", name, got, want[0])
			}
			var keys []budget.KeySettings
			for k, err := range f.ops().Keys(t.Context(), "api") {
				must(t, err)
				keys = append(keys, k)
			}
			if !slices.EqualFunc(keys, others, budget.KeySettings.Equal) {
				t.Errorf("%s: got the keys %+v, want %+v", name, keys, others)
			}
			f.wantCommands(0)
		})
	}
}

func TestDroppedBudgetKeepsAnAdditionThatAnOperatorHasChanged(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		f.apply(plan.Options{}, "api=5")
		f.launch(f.path(), budgetsOf("api=5 mode: shadow, "+proPlan, "own=1")).stop()
		f.put("api=5 mode: shadow, " + strings.Replace(proPlan, "50", "60", 1))
		g := f.launch(f.path(), budgetsOf("own=1"))
		sleep(2 * settleTime)
		f.setKey(budget.KeySettings{Key: "ann", Plan: "pro"})
		g.want(200, `"limit":60,`, "/v1/check", checkOf("api", "ann"))
	})
}

// The agent's limit has replaced the operator's, and a budget needs a limit.
func TestDroppedBudgetKeepsItsLastLimit(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		f.put("api=5")
		text := budgetsOf("api=7 keys: {spam: {blocked: true}}", "own=1")
		f.launch(f.path(), strings.Replace(text, "1d", "1h", 1)).stop()
		g := f.launch(f.path(), budgetsOf("own=1"))
		sleep(2 * settleTime)
		g.want(200, `"limit":7,`, "/v1/check", checkOf("api", "spam"))
	})
}
