package plan

import (
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

// creditWarnings names the resets and credits that end, or may end early, when the budget of st
// becomes next. Next has no limits if the budget is deleted.
func creditWarnings(st admin.BudgetStatus, next budget.Budget) (lines []string) {
	for i, j := range budget.CarryOver(st.Budget, next) {
		from, use := st.Budget.Limits[i], st.Limits[i]
		if use.CreditedAccounts == 0 || st.Budget.SameKeys(next) && keepsAccounts(from, next) {
			continue
		}
		var loss string
		switch {
		case j < 0 || next.Limits[j].Concurrent() || !use.KeepsCredits:
			loss = "its resets and credits end; repeat them with 'leased key reset' or " +
				"'leased key credit'"
		case !from.Independent():
			continue // it has no credits beyond the usage
		case !next.Limits[j].Independent():
			loss = "credits beyond an account's usage end, because only a fixed window holds them"
		case next.Limits[j].Per < from.Per:
			loss = "its credits end with the current window of " +
				next.Limits[j].Title(next.Limits)
		default:
			continue
		}
		accounts := "1 account"
		if use.CreditedAccounts > 1 {
			accounts = fmt.Sprintf("%d accounts", use.CreditedAccounts)
		}
		lines = append(lines, fmt.Sprintf("budget %s: %s has %s with a reset or credit: %s",
			st.Budget.Name, from.Title(st.Budget.Limits), accounts, loss))
	}
	return lines
}

// keepsAccounts reports whether next has the limit l, perhaps with another amount.
func keepsAccounts(l budget.Limit, next budget.Budget) bool {
	return slices.ContainsFunc(next.Limits, l.Same)
}
