package budgetcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/documents"
	"github.com/leased-io/leased/internal/keymatch"
)

// keyDetails holds what 'leased budget get' shows about a budget's keys. A field is nil if it does
// not apply, or if the client may not read it.
type keyDetails struct {
	counts   *admin.KeyCounts
	settings *budget.KeySettings // of the requested key
	origins  []documents.Origin
	dormant  dormantView
}

// planView is a plan in JSON output.
type planView struct {
	Name   string          `json:"name"`
	Keys   *int            `json:"keys,omitempty"` // the number of assigned keys, if known
	Limits []planLimitView `json:"limits"`
}

type planLimitView struct {
	Metric string         `json:"metric"`
	Kind   budget.Kind    `json:"kind"`
	Per    string         `json:"per"`
	Zone   string         `json:"zone,omitempty"`
	Amount budget.Credits `json:"amount"`
	Burst  budget.Credits `json:"burst,omitempty"`
}

// readKeyDetails reads the key counts of a budget, and the settings of a key unless it is empty.
func readKeyDetails(
	ctx context.Context, c *admin.Client, b budget.Budget, key string,
) (d keyDetails, err error) {
	if len(b.Sources) > 0 {
		d.origins, err = c.Origins(ctx, b.Name, key)
	}
	if err != nil {
		return d, err
	}
	if !b.Keyed {
		d.dormant, err = readDormant(ctx, c, b)
	} else if key == "" {
		var counts admin.KeyCounts
		if counts, err = c.KeyCounts(ctx, b.Name); err == nil {
			d.counts, d.dormant = &counts, dormantCounts(b, counts)
		}
	} else {
		var k admin.ResolvedKey
		if k, err = c.ResolveKey(ctx, b.Name, key); err == nil {
			d.settings, d.dormant = &k.Effective, dormantKey(k.Dormant)
		}
	}
	if errors.Is(err, admin.ErrNotAllowed) {
		return d, nil
	}
	return d, err
}

func planViews(b budget.Budget) (views []planView) {
	for _, p := range b.Plans {
		view := planView{Name: p.Name, Limits: []planLimitView{}}
		for _, a := range p.Limits {
			view.Limits = append(view.Limits,
				planLimitView{a.Metric, a.Kind, budget.FormatPer(a.Per), a.Zone, a.Amount, a.Burst})
		}
		views = append(views, view)
	}
	return views
}

// addTo completes the JSON view of the budget.
func (d keyDetails) addTo(view *budgetView) {
	view.Origins = d.origins
	view.Dormant = d.dormant
	if d.settings != nil {
		view.Plan, view.Blocked = d.settings.Plan, d.settings.Blocked
	}
	if d.counts != nil {
		view.Keys, view.BlockedKeys = d.counts.Keys, d.counts.Blocked
		for i, p := range view.Plans {
			view.Plans[i].Keys = new(d.counts.Plans[p.Name])
		}
	}
}

// print writes the plans of a budget and the summary of its keys. It writes nothing for a budget
// that uses none of these features.
func (d keyDetails) print(out io.Writer, status admin.BudgetStatus) error {
	b := status.Budget
	var lines []string
	if more := status.OverridesTotal - len(status.Overrides); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more overrides: 'leased key export %s' lists all",
			more, b.Name))
	}
	lines = append(lines, originLines(d.origins)...)
	if h := b.History; h != nil {
		lines = append(lines, fmt.Sprintf("usage history: %d hours, %d days, %d keys",
			h.Hours, h.Days, h.Keys))
	}
	if k := d.settings; k != nil && (k.Plan != "" || k.Blocked) {
		name := keymatch.Name(b.KeyTemplate(), k.Key)
		lines = append(lines, fmt.Sprintf("key %q: %s", name, describeKey(b, *k)))
	}
	if c := d.counts; c != nil && (c.Blocked > 0 || len(b.Plans) > 0) {
		lines = append(lines, fmt.Sprintf("%s with settings, %d blocked", display.Count(c.Keys, "key"),
			c.Blocked))
	}
	lines = append(lines, d.dormant.lines("dormant: ")...)
	if err := cli.PrintLines(out, lines...); err != nil || len(b.Plans) == 0 {
		return err
	}
	rows := [][]string{{"PLAN", "KEYS", "LIMITS"}}
	for _, p := range b.Plans {
		keys, amounts := "-", []string{"as the budget"}
		if d.counts != nil {
			keys = strconv.Itoa(d.counts.Plans[p.Name])
		}
		for i, a := range p.Limits {
			amounts = append(amounts[:i], describeAmount(b, budget.KeyOverride{LimitAmount: a}))
		}
		rows = append(rows, []string{p.Name, keys, strings.Join(amounts, ", ")})
	}
	return display.Table(out, rows)
}
