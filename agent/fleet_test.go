package agent

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/transport/reports/claims"
)

// settleTime covers the expiry of claims, and the repairs of a budget and its parent after that.
const settleTime = claims.TTL + 4*claims.Interval

// budgetsOf returns a budget file. Each entry is NAME=AMOUNT, and may continue with further fields.
func budgetsOf(entries ...string) string {
	text := "budgets:\n"
	for _, entry := range entries {
		name, rest, _ := strings.Cut(entry, "=")
		amount, more, _ := strings.Cut(rest, " ")
		text += fmt.Sprintf("- {name: %s, keyed: true, limits: [{metric: requests, amount: %s, "+
			"per: 1d}], %s}\n", name, amount, more)
	}
	return text
}

// launch starts another agent of f's cluster. It reads text from path once, as a pod does that has
// its own copy of the file. Without a path, it has no files.
func (f *fixture) launch(path, text string) *fixture {
	f.t.Helper()
	g := newFixture(f.t, f.cluster)
	if g.config.BudgetFiles = nil; path != "" {
		g.config.BudgetFiles = []string{write(f.t, path, text)}
	}
	g.readsOnce, g.config.Source = true, f.config.Source
	g.start()
	synctest.Wait()
	return g
}

func (f *fixture) path() string { return f.config.BudgetFiles[0] }

func (f *fixture) ops() *admin.Client { return f.cluster.Client().Admin() }

// wantBudgets checks the cluster's budgets, as NAME=AMOUNT.
func (f *fixture) wantBudgets(want string) {
	f.t.Helper()
	all, err := f.ops().Budgets(f.t.Context())
	must(f.t, err)
	var got []string
	for _, st := range all {
		got = append(got, fmt.Sprintf("%s=%d", st.Budget.Name, st.Budget.Limits[0].Amount))
	}
	if slices.Sort(got); strings.Join(got, " ") != want {
		f.t.Errorf("the cluster has %v, want %s", got, want)
	}
}

// wantCommands lets the agents settle twice over, and checks how many commands they send.
func (f *fixture) wantCommands(want int64) {
	f.t.Helper()
	before := f.cluster.Commands()
	if sleep(2 * settleTime); f.cluster.Commands()-before != want {
		f.t.Errorf("got %d commands, want %d", f.cluster.Commands()-before, want)
	}
}

func (f *fixture) wantDrift(source string, n int) {
	f.t.Helper()
	f.wantMetric(fmt.Sprintf("leased_agent_config_drift_budgets{source=%q} %d", source, n))
}

// put writes budgets as an operator does.
func (f *fixture) put(entries ...string) {
	f.t.Helper()
	all, err := budgetfile.Parse([]byte(budgetsOf(entries...)))
	must(f.t, err)
	for _, b := range all {
		f.cluster.Put(b)
	}
}

func (f *fixture) delete(names ...string) {
	f.t.Helper()
	synctest.Wait() // a repair pass that is due would recreate a child before its parent is deleted
	for _, name := range names {
		must(f.t, f.ops().DeleteBudget(f.t.Context(), name))
	}
	synctest.Wait()
}

func (f *fixture) block(name, key string) {
	f.t.Helper()
	_, err := f.ops().SetKeys(f.t.Context(), name, []budget.KeySettings{{Key: key, Blocked: true}},
		admin.SetKeysOptions{})
	must(f.t, err)
}

func checkOf(name, key string) string { return fmt.Sprintf(`{"budget": %q, "key": %q}`, name, key) }

func TestRolloutAndRollback(t *testing.T) {
	v1, v2 := budgetsOf("api=1", "old=1", "same=1"), budgetsOf("api=2", "new=1", "same=1")
	for name, tc := range map[string]struct {
		restartOld, rollBack bool
		commands             int64
		want                 string
	}{
		"rollout":               {false, false, 1, "api=2 new=1 same=1"},
		"an old agent restarts": {true, false, 2, "api=2 new=1 same=1"},
		"the new agent is gone": {false, true, 1, "api=1 new=1 old=1 same=1"},
		"rollback":              {true, true, 1, "api=1 old=1 same=1"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(_ *testing.T, f *fixture) {
				old, next := f.launch(f.path(), v1), f.launch(f.path(), v2)
				both, behind := "api=2 new=1 old=1 same=1", old
				if tc.restartOld {
					old.stop()
					old = f.launch(f.path(), v1)
					both, behind = "api=1 new=1 old=1 same=1", next
				}
				f.wantCommands(0)
				f.wantBudgets(both)
				behind.wantDrift("budgets", 1)
				if tc.rollBack {
					old, next = next, old
				}
				old.stop()
				f.wantCommands(tc.commands)
				f.wantBudgets(tc.want)
				next.wantDrift("budgets", 0)
			})
		})
	}
}

func TestKeySettingsConverge(t *testing.T) {
	const plans = "api=1 plans: {a: [{metric: requests, amount: 5}], " +
		"b: [{metric: requests, amount: 7}]}, keys: {acme: {plan: %s}}"
	inBubble(t, func(_ *testing.T, f *fixture) {
		next := f.launch(f.path(), budgetsOf(fmt.Sprintf(plans, "b")))
		old := f.launch(f.path(), budgetsOf(fmt.Sprintf(plans, "a")))
		f.wantCommands(0)
		next.wantDrift("budgets", 1)
		old.stop()
		f.wantCommands(1)
		next.want(200, `"limit":7,`, "/v1/check", checkOf("api", "acme"))
	})
}

// A program that reads a budget and writes it back also sends its owner.
func TestRevertedDefinitionStays(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.put("api=1")
		g := f.launch(f.path(), budgetsOf("api=2"))
		st, err := f.ops().GetBudget(t.Context(), "api", "")
		must(t, err)
		st.Budget.Limits[0].Amount = 1
		f.cluster.Put(st.Budget)
		f.wantCommands(0)
		f.wantBudgets("api=1")
		g.wantDrift("budgets", 1)
	})
}

func TestOnlyOwnBudgetsAreRemoved(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.put("manual=1", "adopted=1")
		f.launch(f.path(), budgetsOf("samepath=1")).stop()
		write(t, f.path(), budgetsOf("api=1", "adopted=1", "shared=1", "parent=1", "org=1",
			"team=1 parent: org"))
		f.start()
		f.launch(filepath.Join(t.TempDir(), "b.yaml"), budgetsOf("api=1", "stopped=1")).stop()
		f.launch(filepath.Join(t.TempDir(), "b.yaml"), budgetsOf("shared=1"))
		f.put("child=1 parent: parent")
		write(t, f.path(), budgetsOf("api=1"))
		f.wantCommands(4) // two deletions, and the release of the adopted and the shared budget
		f.wantBudgets("adopted=1 api=1 child=1 manual=1 parent=1 samepath=1 shared=1 stopped=1")
		f.want(200, `"matches":true`, "/v1/declare", declaration("adopted", 5, true))
	})
}

func TestCopyOfAnOwnedBudgetStays(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.launch(f.path(), budgetsOf("api=1")).stop()
		st, err := f.ops().GetBudget(t.Context(), "api", "")
		must(t, err)
		st.Budget.Name = "copy"
		f.cluster.Put(st.Budget)
		f.launch(f.path(), budgetsOf("api=1"))
		f.wantCommands(0)
		f.wantBudgets("api=1 copy=1")
	})
}

func TestRemovalKeepsCountsAndBlocksForARollback(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		all := budgetsOf("api=1", "used=5", "blocks=1", "listed=1 keys: {spam: {blocked: true}}")
		write(t, f.path(), all)
		f.start()
		f.want(200, `"remaining":4`, "/v1/check", checkOf("used", "ann"))
		f.block("blocks", "spam")
		write(t, f.path(), budgetsOf("api=1"))
		sleep(settleTime)
		f.wantBudgets("api=1 blocks=1")
		f.want(404, "", "/v1/check", checkOf("used", "ann"))
		write(t, f.path(), all)
		sleep(reloadTime)
		f.want(200, `"remaining":3`, "/v1/check", checkOf("used", "ann"))
		f.want(429, "blocked", "/v1/check", checkOf("blocks", "spam"))
	})
}

func TestRemovalKeepsCreditsForARollback(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		write(t, f.path(), budgetsOf("api=1", "paid=5"))
		f.start()
		_, err := f.ops().CreditAccount(t.Context(), "paid",
			admin.CreditTarget{Key: "ann", Metric: "requests"}, 100)
		must(t, err)
		write(t, f.path(), budgetsOf("api=1"))
		sleep(settleTime)
		write(t, f.path(), budgetsOf("api=1", "paid=5"))
		sleep(reloadTime)
		st, err := f.ops().GetBudget(t.Context(), "paid", "ann")
		if must(t, err); st.Limits[0].Left != 105 {
			t.Errorf("%d credits are left, want 105", st.Limits[0].Left)
		}
	})
}

// After an outage, the first agent to report must not take the others for gone.
func TestNothingIsRemovedRightAfterAnOutage(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		f.launch(f.path(), budgetsOf("api=1", "old=1"))
		f.launch(f.path(), budgetsOf("api=2"))
		sleep(settleTime)
		f.cluster.Stop()
		sleep(settleTime)
		f.cluster.Start()
		f.wantCommands(0)
	})
}

func TestDeletedBudgetsAreCreatedAgain(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		write(t, f.path(), budgetsOf("org=5 keys: {spam: {blocked: true}}", "team=9 parent: org"))
		f.start()
		f.want(200, "", "/v1/check", checkOf("team", "ann"))
		f.delete("team", "org")
		f.want(429, "blocked", "/v1/check", checkOf("team", "spam"))
		f.want(200, "", "/v1/check", checkOf("team", "ann"))
		f.delete("team", "org")
		sleep(2 * claims.Interval)
		f.wantBudgets("org=5 team=9")
		f.want(429, "blocked", "/v1/check", checkOf("org", "spam"))
	})
}

func TestAgentIsNotReadyWithoutItsBudget(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.put("org=5")
		write(t, f.path(), budgetsOf("team=9 parent: org"))
		f.start()
		f.delete("team", "org")
		sleep(settleTime)
		f.want(503, "is not in the cluster", "/readyz", "")
		f.want(400, "cannot create", "/v1/check", checkOf("team", "ann"))
		f.wantDrift("budgets", 1)
		f.put("org=5")
		sleep(settleTime)
		f.want(200, "ok", "/readyz", "")
	})
}

func TestDriftIsReportedAndNotUndone(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.withEnvoy()
		f.start()
		_, rules := f.send("/rlconfig", "")
		_, name, _ := strings.Cut(strings.TrimSpace(rules), "budget: ")
		_, err := f.ops().SetLimit(t.Context(), name, admin.LimitSetting{Metric: "requests", Amount: 3})
		must(t, err)
		f.wantCommands(0)
		f.wantDrift("envoy", 0)
		f.want(200, "in_force: 3 per day, budget: ", "/rlconfig", "")
		_, err = f.ops().PatchBudget(t.Context(), name, func(b *budget.Budget) error {
			b.Limits[0].Amount = 9
			return nil
		})
		must(t, err)
		f.wantCommands(0)
		f.wantDrift("envoy", 1)
		f.want(200, "in_force: 9 per day, budget: ", "/rlconfig", "")
		f.block(name, "spam")
		if sleep(settleTime); strings.Count(f.log.String(), "drift:") != 1 {
			t.Errorf("want one line about drift:\n%s", &f.log)
		}
	})
}

// The end of a rollout is an edit of the settings in which the versions differ, and of no others.
func TestConvergenceKeepsEditsOfOtherSettings(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		f.launch(f.path(), budgetsOf("api=2", "edited=1 mode: strict"))
		old := f.launch(f.path(), budgetsOf("api=1", "edited=1"))
		f.put("api=7", "edited=7")
		old.stop()
		f.wantCommands(2)
		f.wantBudgets("api=2 edited=7")
	})
}

func TestReloadDuringAnOutageIsInUse(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.withEnvoy()
		f.start()
		f.want(200, "5 per day", "/rlconfig", "")
		f.cluster.Stop()
		write(t, filepath.Join(f.config.EnvoyDir, "d.yaml"), strings.Replace(envoyRules, "5", "9", 1))
		sleep(reloadTime + claims.Interval)
		f.want(200, "9 per day", "/rlconfig", "")
		f.cluster.Start()
		sleep(settleTime)
		f.want(200, `"limitRemaining":8`, "/json", checkEnvoy)
	})
}

func TestRejectedVersionIsNotInUse(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		write(t, f.path(), budgetsOf("api=1"))
		f.start()
		write(t, f.path(), budgetsOf("team=1 parent: nowhere"))
		f.wantCommands(0)
		f.wantMetric(`leased_agent_config_current{source="budgets"} 0`)
		if n := strings.Count(f.log.String(), "cannot write"); n != 1 {
			t.Errorf("got %d warnings, want 1:\n%s", n, &f.log)
		}
		f.want(404, "", "/v1/check", checkOf("team", "ann"))
		f.delete("api")
		f.want(200, "", "/v1/check", checkOf("api", "ann"))
	})
}

func TestDerivedBudgetsAreRemovedAcrossARestart(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		dir := t.TempDir()
		run := func(domain, key string) *fixture {
			g := newFixture(t, f.cluster)
			g.config.BudgetFiles, g.config.EnvoyDir = nil, filepath.Join(dir, "envoy")
			write(t, filepath.Join(g.config.EnvoyDir, "d.yaml"), strings.NewReplacer(
				"domain: d", "domain: "+domain, "key: k", "key: "+key).Replace(envoyRules))
			g.config.ThrottleKitFile = write(t, filepath.Join(dir, "policies.yaml"), fmt.Sprintf(
				"limiters: {%s: %s, %s: %[2]s}", domain, "{strategy: gcra, limit: 5, period: 1m}", key))
			g.start()
			return g
		}
		run("other", "a").stop()
		run("edge", "b").stop()
		run("edge", "c")
		f.wantCommands(2)
		all, err := f.ops().Budgets(t.Context())
		must(t, err)
		for _, st := range all {
			if name := st.Budget.Name; name == "throttlekit/b" || strings.HasPrefix(name, "envoy/edge/b/") {
				t.Errorf("%s was not removed", name)
			}
		}
	})
}

func declaration(name string, amount int, update bool) string {
	return fmt.Sprintf(`{"update": %t, "budget": {"name": %q, "keyed": true, "limits": `+
		`[{"metric": "requests", "amount": %d, "per": "1d"}]}}`, update, name, amount)
}

func TestCallersCannotDeclareConfiguredBudgets(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		owner, other := f.launch(f.path(), budgetsOf("api=2")), f.launch("", "")
		for _, g := range []*fixture{owner, other} {
			g.want(403, "b.yaml", "/v1/declare", declaration("api", 9, true))
			g.want(200, `"matches":true`, "/v1/declare", declaration("api", 2, true))
			g.want(200, `"matches":false`, "/v1/declare", declaration("api", 9, false))
			g.want(403, "--envoy-config", "/v1/declare", declaration("envoy/d/k", 9, false))
			g.want(403, "ThrottleKit", "/v1/declare", declaration("throttlekit/p", 9, false))
			f.delete("api")
			g.want(200, `"matches":false`, "/v1/declare", declaration("api", 9, false))
			f.wantBudgets("api=2")
		}
		owner.stop()
		sleep(settleTime)
		other.want(403, "b.yaml", "/v1/declare", declaration("api", 9, true))
	})
}

// An agent that may only lease from existing budgets runs without owners, and stops asking.
func TestAgentWithoutThePermissionToChange(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.put("api=2")
		f.putAccess(access.Client{Name: "agent", Lease: []access.Scope{{Budget: "*"}}})
		f.options = []client.Option{client.WithToken("agent"), client.TokenInPlainText()}
		write(t, f.path(), budgetsOf("api=2"))
		f.start()
		f.wantCommands(0)
		f.want(200, "ok", "/readyz", "")
		if n := strings.Count(f.log.String(), "cannot record the source"); n != 1 {
			t.Errorf("got %d attempts, want 1:\n%s", n, &f.log)
		}
	})
}
