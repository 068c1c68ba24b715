package plan

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

// TestEffectsAreBounded: the warning names blocks first, and counts the overrides that the cluster
// does not list.
func TestEffectsAreBounded(t *testing.T) {
	file := func(metric, per string) budget.Budget {
		return parsed(t, "budgets: [{name: b, keyed: true, limits: [{metric: "+metric+
			", amount: 1, per: "+per+"}]}]").Budgets[0]
	}
	st := admin.BudgetStatus{Budget: file("m", "1s")}
	for i := range 20 {
		st.Overrides = append(st.Overrides,
			admin.Override{Key: string(rune('a' + i)), Amount: budget.Credits(19 - i)})
	}
	counts := admin.KeyCounts{Overrides: []int{5000}}
	e := effectsOf(st, counts, file("other", "1s"))
	text := e.dormant.String()
	if !strings.HasPrefix(text, `m/1s=0 for key "t", m/1s=19 for key "a"`) ||
		!strings.HasSuffix(text, ", and 4990 more") {
		t.Errorf("another metric: %s", text)
	}
	if e = effectsOf(st, counts, file("m", "2s")); e.dormant.total != 0 {
		t.Errorf("another period: %+v", e)
	}
}

// TestPruneMakesRoom: deletions come first only if the other changes need that.
func TestPruneMakesRoom(t *testing.T) {
	const limits = ", limits: [{metric: m, amount: 1, per: 1h}]}\n"
	family := "budgets:\n- {name: a" + limits + "- {name: b, parent: a" + limits
	existing := statusOf(parsed(t, family).Budgets)
	for fields, deletesFirst := range map[string]bool{`key: "{org}"`: true, "mode: strict": false} {
		p, err := newPlan(parsed(t, "budgets:\n- {name: a, "+fields+limits), existing, []string{"b"})
		if err != nil || p.Steps[0].Delete != deletesFirst || p.Steps[1].wave != 1 {
			t.Fatalf("%s: got %+v, %v", fields, p, err)
		}
		if err := p.checkCapacity(admin.FreeCapacity{RemovedLimits: 2}); err != nil {
			t.Errorf("%s: %v", fields, err)
		}
		if err := p.checkCapacity(admin.FreeCapacity{}); err == nil {
			t.Errorf("%s: a deletion fits into a full table of removed limits", fields)
		}
	}
}
