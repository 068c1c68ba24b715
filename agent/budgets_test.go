package agent

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/leased-io/leased/agent/internal/envoy"
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/inline"
)

// TestDerivedBudgetsAreNotPruned: package plan recognizes the names that the front ends derive.
func TestDerivedBudgetsAreNotPruned(t *testing.T) {
	rules, err := envoy.Parse([]budgetfile.File{{Name: "rules.yaml", Data: []byte(envoyRules)}})
	must(t, err)
	shared, _ := inline.Shared("login", budget.Limit{Amount: 5, Per: time.Minute})
	for _, b := range append(rules.Budgets(), shared) {
		if (plan.Scope{}).Includes(b.Name) || (plan.Scope{"*"}).Includes(b.Name) {
			t.Errorf("%s would be pruned", b.Name)
		}
	}
}

// TestKeysFileIsAppliedAndWatched: a change of only the keys file is a new configuration.
func TestKeysFileIsAppliedAndWatched(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		const (
			current = `leased_agent_config_current{source="budgets"} `
			request = `{"budget": "tenants", "key": "acme"}`
		)
		file := write(t, f.config.BudgetFiles[0], `budgets:
- name: tenants
  keyed: true
  limits: [{metric: requests, amount: 2, per: 1m}]
  plans: {pro: [{metric: requests, amount: 20}], business: [{metric: requests, amount: 200}]}
  keys_file: keys.csv
`)
		keys := write(t, filepath.Join(filepath.Dir(file), "keys.csv"), "key,plan\nacme,pro\n")
		f.start()
		f.want(200, `"limit":20,`, "/v1/check", request)
		write(t, keys, "key,plan\nacme,business\n")
		sleep(reloadTime)
		f.want(200, `"limit":200,`, "/v1/check", request)
		write(t, keys, "key,plan\nacme,gold\n")
		sleep(reloadTime)
		f.wantMetric(current + "0")
		f.want(200, `"limit":200,`, "/v1/check", request)
	})
}
