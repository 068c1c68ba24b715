//go:build nightly

package agent

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

func TestDroppedBudgetStaysWhileItHasAnOperatorsBlock(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.launch(f.path(), budgetsOf("api=1", "blocks=1")).stop()
		f.block("blocks", "spam")
		f.launch(f.path(), budgetsOf("api=1"))
		sleep(time.Hour + settleTime)
		f.wantBudgets("api=1 blocks=1")
		_, err := f.ops().SetKeys(t.Context(), "blocks", []budget.KeySettings{{Key: "spam"}},
			admin.SetKeysOptions{})
		must(t, err)
		sleep(time.Hour + settleTime)
		f.wantBudgets("api=1")
	})
}

// Three versions of 4,000 rules once filled the cluster, and the agent could not start again.
func TestDroppedRulesMakeRoom(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		dir := t.TempDir()
		run := func(version string) *fixture {
			var rules strings.Builder
			for i := range 4000 {
				fmt.Fprintf(&rules, "- {key: %s, value: v%d, rate_limit: {unit: day}}\n", version, i)
			}
			g := newFixture(t, f.cluster)
			g.config.BudgetFiles, g.config.EnvoyDir = nil, dir
			write(t, filepath.Join(dir, "d.yaml"), "domain: d\ndescriptors:\n"+rules.String())
			g.readsOnce = true
			g.start()
			synctest.Wait()
			return g
		}
		a, _ := run("a"), run("b")
		c := run("c")
		f.wantCommands(0) // the other agents still have their rules
		c.want(503, "not in the cluster yet", "/readyz", "")
		a.stop()
		sleep(3 * settleTime)
		c.want(200, "ok", "/readyz", "")
		if all, err := f.ops().Budgets(t.Context()); err != nil || len(all) != 8000 {
			t.Errorf("got %d budgets and %v, want 8000", len(all), err)
		}
	})
}

func TestReloadReplacesMoreThanHalfOfTheCluster(t *testing.T) {
	version := func(prefix string, more ...string) string {
		for i := range 5001 {
			more = append(more, fmt.Sprintf("%s%d=1", prefix, i))
		}
		return budgetsOf(more...)
	}
	inBubble(t, func(t *testing.T, f *fixture) {
		write(t, f.path(), version("a"))
		f.start()
		write(t, f.path(), version("b", "team=1 parent: nowhere"))
		f.wantCommands(0) // nothing makes room for a version that is rejected
		write(t, f.path(), version("b"))
		for deadline := time.Now().Add(settleTime); time.Now().Before(deadline); {
			f.send("/v1/check", checkOf("a0", "ann"))
			sleep(100 * time.Millisecond)
		}
		f.wantMetric(`leased_agent_config_current{source="budgets"} 1`)
		if sleep(settleTime); strings.Count(f.log.String(), "deleted budgets") != 1 {
			t.Errorf("want one round of deletions:\n%s", &f.log)
		}
		if all, err := f.ops().Budgets(t.Context()); err != nil || len(all) != 5001 {
			t.Errorf("got %d budgets and %v, want 5001", len(all), err)
		}
	})
}
