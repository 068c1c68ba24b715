package plan

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/keymatch"
)

// Change is the outcome of a step, or its prediction. It is the JSON output of 'budget apply'.
type Change struct {
	Name         string   `json:"name"`
	Change       string   `json:"change"`                   // created, changed, deleted or unchanged
	Revision     uint64   `json:"revision,omitempty"`       // after a change that was applied
	CompliesInMS int64    `json:"complies_in_ms,omitempty"` // until all limiters have the change
	Diff         []string `json:"diff,omitempty"`           // lines that begin with "- " or "+ "
	// Keys is the number of keys whose settings change. Diff shows the first ones.
	Keys int `json:"keys,omitempty"`
}

// Preview returns the changes that Apply would make.
func (p *Plan) Preview() []Change {
	changes := make([]Change, len(p.Steps))
	for i, s := range p.Steps {
		changes[i] = s.change(admin.PutResult{Created: s.current.Name == "", Changed: !s.isNoOp()})
	}
	return changes
}

// Changes returns the outcome of each step that has a result.
func (p *Plan) Changes() []Change {
	changes := []Change{}
	for _, s := range p.Steps {
		if s.Result != nil {
			changes = append(changes, s.change(s.Result.PutResult))
		}
	}
	return changes
}

func (s Step) change(r admin.PutResult) Change {
	c := Change{Name: s.Desired.Name, Change: Outcome(r), Revision: r.Revision,
		CompliesInMS: r.Complies.Milliseconds()}
	if s.Delete {
		c.Change = "deleted"
	}
	if !s.unchanged {
		desired := s.Desired
		desired.DefaultMetric = s.stored().DefaultMetric
		c.Diff = diff(s.current, desired)
	}
	c.Diff, c.Keys = append(c.Diff, s.keys.diff(s.current, s.Desired)...), s.ChangedKeys
	return c
}

// Outcome returns created, changed or unchanged.
func Outcome(r admin.PutResult) string {
	switch {
	case r.Created:
		return "created"
	case r.Changed:
		return "changed"
	}
	return "unchanged"
}

// moneyFields matches the fields of a limit on money in a line of a diff, and amountField the
// amounts among them.
var (
	moneyFields = regexp.MustCompile(`\{metric: ` + money.Metric + `, amount: [^}]*`)
	amountField = regexp.MustCompile(`(amount|burst): \d+`)
)

// WithDollars returns a line of Change.Diff with its amounts of money in dollars, as an exported
// budget file has them.
func WithDollars(line string) string {
	return moneyFields.ReplaceAllStringFunc(line, func(fields string) string {
		fields = strings.Replace(fields, "metric: "+money.Metric+", ", "", 1)
		return amountField.ReplaceAllStringFunc(fields, func(field string) string {
			name, digits, _ := strings.Cut(field, " ")
			n, _ := strconv.ParseInt(digits, 10, 64) // diff has formatted it from an int64
			return name + " " + money.Format(n)
		})
	})
}

// diff returns the lines that differ between two budgets.
func diff(current, desired budget.Budget) (lines []string) {
	old, now := fileLines(current), fileLines(desired)
	for _, line := range old {
		if !slices.Contains(now, line) {
			lines = append(lines, "- "+line)
		}
	}
	for _, line := range now {
		if !slices.Contains(old, line) {
			lines = append(lines, "+ "+line)
		}
	}
	return lines
}

// fileLines formats b in the syntax of budget files, without defaults and with one line per limit.
func fileLines(b budget.Budget) (lines []string) {
	add := func(set bool, format string, args ...any) {
		if set {
			lines = append(lines, fmt.Sprintf(format, args...))
		}
	}
	add(b.Keyed && b.Template == "", "keyed: true")
	add(b.Template != "", "key: %q", b.Template)
	add(b.Parent != "", "parent: %s", b.Parent)
	for _, l := range b.Limits {
		text := fmt.Sprintf("limit: {metric: %s, amount: %d", l.Metric, l.InForce())
		if l.Align != "" {
			text += fmt.Sprintf(", align: %s, zone: %s", l.Align, l.Zone)
		} else {
			text += ", per: " + budget.FormatPer(l.Per)
		}
		switch l.Kind {
		case budget.KindWindow:
			if l.FirstHit {
				text += ", first_hit: true"
			}
		case budget.KindSliding:
			text += fmt.Sprintf(", kind: sliding, slots: %d", l.Slots)
		case budget.KindBucket:
			text += ", kind: bucket"
			if !l.Blocked {
				text += fmt.Sprintf(", burst: %d", l.Burst)
			}
		default:
			text += ", kind: " + string(l.Kind)
		}
		lines = append(lines, text+"}")
	}
	for _, w := range b.Weights {
		lines = append(lines, fmt.Sprintf("weight: {%s: {%s: %d}}", w.Metric, w.Cost, w.Times))
	}
	for _, p := range b.Plans {
		amounts := make([]string, len(p.Limits))
		for i, a := range p.Limits {
			amounts[i] = formatAmount(b, a, 0)
		}
		add(true, "plan: {%s: [%s]}", p.Name, strings.Join(amounts, ", "))
	}
	if h := b.History; h != nil {
		add(true, "history: {hours: %d, days: %d, keys: %d}", h.Hours, h.Days, h.Keys)
	}
	add(b.Mode != "" && b.Mode != budget.ModeLeased, "mode: %s", b.Mode)
	add(b.Degraded == budget.DegradedShare, "degraded: {share: %d}", b.Share)
	add(b.Degraded == budget.DegradedOpen, "degraded: open")
	add(b.Regional.Enabled(), "regional: %s", b.Regional)
	add(b.DefaultMetric != "", "default_metric: %s", b.DefaultMetric)
	add(len(b.Unlimited) > 0, "unlimited: [%s]", strings.Join(b.Unlimited, ", "))
	if s := b.Sharing; s != nil {
		add(true, "sharing: {by: %s, weights: {%s}, guaranteed: {%s}, reserved: %d}", s.By,
			formatPortions(s.Weights), formatPortions(s.Guaranteed), s.Reserved)
	}
	return lines
}

// formatAmount formats the amount of a plan or key. remaining is 0 unless it is temporary.
func formatAmount(b budget.Budget, a budget.LimitAmount, remaining time.Duration) string {
	period := "per: " + budget.FormatPer(a.Per)
	if i, err := a.Find(b.Limits); err == nil && b.Limits[i].Align != "" {
		period = "align: " + string(b.Limits[i].Align)
	}
	if a.Zone != "" && a.Zone != budget.NoZone {
		period += ", zone: " + a.Zone
	}
	text := fmt.Sprintf("{metric: %s, amount: %d, %s", a.Metric, a.Amount, period)
	if a.Kind != budget.KindWindow {
		text += ", kind: " + string(a.Kind)
	}
	if a.Burst != 0 {
		text += fmt.Sprintf(", burst: %d", a.Burst)
	}
	if remaining != 0 {
		text += ", for: " + budget.FormatPer(remaining.Round(time.Second))
	}
	return text + "}"
}

// formatKey formats a key's settings in the syntax of budget files.
func formatKey(b budget.Budget, k budget.KeySettings) string {
	var fields, amounts []string
	if k.Plan != "" {
		fields = append(fields, "plan: "+k.Plan)
	}
	if k.Blocked {
		fields = append(fields, "blocked: true")
	}
	if k.BlockedFor != 0 {
		fields = append(fields, "for: "+budget.FormatPer(k.BlockedFor.Round(time.Second)))
	}
	for _, o := range k.Overrides {
		amounts = append(amounts, formatAmount(b, o.LimitAmount, o.For))
	}
	if len(amounts) > 0 {
		fields = append(fields, "limits: ["+strings.Join(amounts, ", ")+"]")
	}
	name := keymatch.Name(b.KeyTemplate(), k.Key)
	return fmt.Sprintf("key %q: {%s}", name, strings.Join(fields, ", "))
}

func formatPortions(portions []budget.Portion) string {
	parts := make([]string, len(portions))
	for i, p := range portions {
		parts[i] = fmt.Sprintf("%q: %d", p.Tenant, p.N)
	}
	return strings.Join(parts, ", ")
}
