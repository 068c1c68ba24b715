package devcmd

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
)

// maxListedBudgets keeps the list of budgets to about one line.
const maxListedBudgets = 8

// banner returns the addresses, the nodes, and commands to try.
func (o *options) banner(c *cluster, budgets []admin.BudgetStatus) string {
	var b strings.Builder
	data := c.dir
	if c.temporary {
		data += " (removed at exit)"
	}
	rows := [][]string{
		{"  HTTP API", "http://" + o.http.value},
		{"  Web UI", "http://" + o.ui.value},
		{"  Cluster API", o.api.value},
		{"  Budgets", budgetNames(budgets)},
		{"  Data and logs", data},
	}
	if o.traceDir != "" {
		rows = append(rows, []string{"  Traces", o.traceDir})
	}
	for _, n := range c.nodes {
		rows = append(rows, []string{"  Node " + n.config.ID,
			"pid " + strconv.Itoa(n.process.PID()) + ", API " + n.config.API})
	}
	b.WriteString("leased: cluster is ready\n\n")
	_ = display.Table(&b, rows) // a Builder does not fail
	b.WriteString("\nTry in another terminal:\n\n")
	for _, command := range o.suggestions(c, budgets) {
		fmt.Fprintf(&b, "  %s\n", command)
	}
	b.WriteString("\nPress Ctrl-C to stop.\n")
	return b.String()
}

func budgetNames(budgets []admin.BudgetStatus) string {
	var names []string
	for _, b := range budgets[:min(len(budgets), maxListedBudgets)] {
		names = append(names, b.Budget.Name)
	}
	switch more := len(budgets) - len(names); {
	case len(budgets) == 0:
		return "none"
	case more > 0:
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}

// suggestions returns shell commands that work as printed.
func (o *options) suggestions(c *cluster, budgets []admin.BudgetStatus) (commands []string) {
	if o.cliEndpoints != o.api.value {
		commands = append(commands, "export "+cli.EndpointsEnv+"="+o.api.value)
	}
	if b, ok := exampleBudget(budgets); ok {
		commands = append(commands,
			fmt.Sprintf("curl -i %s/v1/check -d %s", o.http.value, shellQuote(exampleRequest(b))))
	}
	restart := "is not restarted"
	if o.restartDelay > 0 {
		restart = "is restarted after " + o.restartDelay.String()
	}
	first := c.nodes[0]
	commands = append(commands, "leased budget list", "leased top",
		fmt.Sprintf("%s   # the cluster keeps serving; %s %s", killCommand(first.process.PID()),
			first.config.ID, restart),
		"leased status")
	if o.traceDir != "" {
		commands = append(commands, "leased trace check "+shellQuote(o.traceDir))
	}
	return commands
}

// exampleBudget chooses a budget that /v1/check accepts, and that needs no labels of a parent. It
// prefers a keyed one, because the limit of one key is usually the quickest to reach by hand.
func exampleBudget(budgets []admin.BudgetStatus) (chosen budget.Budget, ok bool) {
	isSlots := func(l budget.Limit) bool { return l.Kind == budget.KindSlots }
	for _, status := range budgets {
		b := status.Budget
		usable := b.Parent == "" && len(b.Limits) > 0 && !slices.ContainsFunc(b.Limits, isSlots)
		if usable && (!ok || b.Keyed && !chosen.Keyed) {
			chosen, ok = b, true
		}
	}
	return chosen, ok
}

// exampleRequest returns a body for /v1/check with a cost of 1. The budget must have a limit.
func exampleRequest(b budget.Budget) string {
	request := struct {
		Budget string            `json:"budget"`
		Key    string            `json:"key,omitempty"`
		Labels map[string]string `json:"labels,omitempty"`
		Cost   map[string]int    `json:"cost,omitempty"`
	}{Budget: b.Name, Labels: map[string]string{}}
	if b.Template != "" {
		for _, label := range b.KeyTemplate().Labels() {
			request.Labels[label] = "ann"
		}
	} else if b.Keyed {
		request.Key = "ann"
	}
	if len(b.Weights) > 0 {
		request.Cost = map[string]int{b.Weights[0].Cost: 1}
	} else if len(b.Limits) > 1 || len(b.Unlimited) > 0 {
		request.Cost = map[string]int{b.Limits[0].Metric: 1}
	}
	body, _ := json.Marshal(request) // these types always encode
	return string(body)
}

var plainWord = regexp.MustCompile(`^[\w./-]+$`)

// shellQuote quotes text for a POSIX shell, if it needs that.
func shellQuote(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
