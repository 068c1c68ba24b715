package budgetcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

// A reset reported the whole amount as left while the credits of a killed holder stayed charged.
func TestResetNotesCreditsThatStayCharged(t *testing.T) {
	limit := budget.Limit{Metric: "requests", Amount: 100, Per: time.Hour}
	result := admin.CreditResult{Limits: []admin.LimitCredit{{Limit: limit, Left: 100}}}
	for left, want := range map[budget.Credits]string{100: " -\n", 44: " 44 left now: leased"} {
		var out strings.Builder
		status := admin.BudgetStatus{Limits: []admin.LimitUsage{{Limit: limit, Left: left}}}
		if err := printCredit(&out, result, 0, status); err != nil ||
			!strings.Contains(out.String(), want) {
			t.Errorf("%d left: got %q, %v; want it to contain %q", left, out.String(), err, want)
		}
	}
}
