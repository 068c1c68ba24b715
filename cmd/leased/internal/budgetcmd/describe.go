package budgetcmd

import (
	"fmt"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/admin"
)

const shadowModeLine = "mode shadow: the limits deny nothing; " +
	"limiters count the requests that they would deny"

// ruleLines returns a line for each rule of a budget that differs from the default.
func ruleLines(b budget.Budget) (lines []string) {
	switch b.Mode {
	case budget.ModeShadow:
		lines = append(lines, shadowModeLine)
	case budget.ModeStrict:
		lines = append(lines, "mode strict: every admission requires a request to the cluster")
	}
	switch b.Degraded {
	case budget.DegradedOpen:
		lines = append(lines, "degraded open: limiters admit all requests while no leader is reachable")
	case budget.DegradedShare:
		for _, l := range b.Limits {
			extra, _ := b.Extra(l)
			span := "per " + l.ID().Period()
			if l.Kind == budget.KindSlots {
				span = "at a time"
			}
			lines = append(lines, fmt.Sprintf("degraded share %d: while no leader is reachable, each "+
				"limiter admits up to %s %s locally", b.Share, money.Quantity(extra, l.Metric), span))
		}
	}
	if r := b.Regional; r.Enabled() {
		lines = append(lines, fmt.Sprintf("regional: limiters that opt in keep serving for %s without "+
			"the cluster, and hold up to %d %% of each short limit", budget.FormatPer(r.Survive), r.Percent))
	}
	return lines
}

// sharingLines describes a budget's sharing settings.
func sharingLines(s *budget.Sharing) (lines []string) {
	if s == nil {
		return nil
	}
	lines = append(lines, fmt.Sprintf("shared by %s: the remaining capacity is divided among its "+
		"values by demand and weight%s", s.By, formatPortions(s.Weights, "")))
	if len(s.Guaranteed) > 0 {
		lines = append(lines, "guaranteed while they have demand"+formatPortions(s.Guaranteed, " %"))
	}
	if s.Reserved > 0 {
		lines = append(lines, fmt.Sprintf("reserved: the last %d %% are for high priority only; low "+
			"priority leaves %d %%", s.Reserved, min(100, 2*s.Reserved)))
	}
	return lines
}

// formatPortions returns a colon and a list of tenants with their portions, or "" if there are
// none.
func formatPortions(portions []budget.Portion, unit string) string {
	var text strings.Builder
	for i, p := range portions {
		sep := ", "
		if i == 0 {
			sep = ": "
		}
		fmt.Fprintf(&text, "%s%q %d%s", sep, p.Tenant, p.N, unit)
	}
	return text.String()
}

// hierarchyLines describes the key template, the parent and the weights of each budget.
func hierarchyLines(budgets []admin.BudgetStatus) (lines []string) {
	for _, status := range budgets {
		b := status.Budget
		if b.Template != "" {
			lines = append(lines, fmt.Sprintf("%s: key %s", b.Name, b.Template))
		}
		if b.Parent != "" {
			lines = append(lines, fmt.Sprintf("%s: parent %s", b.Name, b.Parent))
		}
		for i := 0; i < len(b.Weights); {
			metric := b.Weights[i].Metric
			var parts []string
			for ; i < len(b.Weights) && b.Weights[i].Metric == metric; i++ {
				parts = append(parts, fmt.Sprintf("%d x %s", b.Weights[i].Times, b.Weights[i].Cost))
			}
			lines = append(lines, fmt.Sprintf("%s: %s is %s", b.Name, metric, strings.Join(parts, " + ")))
		}
	}
	return lines
}
