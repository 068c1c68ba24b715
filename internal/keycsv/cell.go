package keycsv

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/spelling"
)

// booleans has the words of the blocked column, including those that localized spreadsheets write.
var booleans = map[string]bool{
	"yes": true, "y": true, "true": true, "t": true, "1": true, "x": true, "on": true,
	"wahr": true, "ja": true, "vrai": true, "oui": true, "verdadero": true, "vero": true,
	"": false, "no": false, "n": false, "false": false, "f": false, "0": false, "off": false,
	"falsch": false, "nein": false, "faux": false, "non": false, "falso": false,
}

// Numbers whose thousands separator is a comma or a point, with optional decimals that are zero.
var (
	commaGroups = regexp.MustCompile(`^([1-9]\d{0,2}(?:,\d{3})+)(\.0+)?$`)
	pointGroups = regexp.MustCompile(`^([1-9]\d{0,2}(?:\.\d{3})+)(,0+)?$`)
)

// set stores the value of a cell in k. The error describes the allowed values.
func (r *reader) set(k *budget.KeySettings, c column, cell string) (err error) {
	switch c.field {
	case budget.KeyPlan:
		name, _ := fromText(cell)
		k.Plan, err = FindPlan(r.budget, name)
	case budget.KeyBlock:
		k.Blocked, k.BlockedFor, err = parseBlocked(trim(cell))
	default:
		if cell = trim(cell); cell != "" {
			o := budget.KeyOverride{LimitAmount: c.limit}
			err = r.parseOverride(&o, strings.ToLower(cell), c.metricName)
			k.Overrides = append(k.Overrides, o)
		}
	}
	return err
}

// FindPlan returns the name of b's plan that name means, ignoring letter case unless plans differ
// only in that. An empty name means no plan. The error describes the allowed values.
func FindPlan(b budget.Budget, name string) (string, error) {
	found, matches := "", 0
	for _, p := range b.Plans {
		if p.Name == name {
			return p.Name, nil
		}
		if strings.EqualFold(p.Name, name) {
			found = p.Name
			matches++
		}
	}
	if name == "" || matches == 1 {
		return found, nil
	}
	if len(b.Plans) == 0 {
		return "", fmt.Errorf("budget %s has no plans: define them in its budget file", b.Name)
	}
	names := make([]string, len(b.Plans))
	for i, p := range b.Plans {
		names[i] = p.Name
	}
	hint := ""
	if meant := spelling.Nearest(strings.ToLower(name), names); meant != "" {
		hint = "did you mean " + meant + "? "
	}
	return "", fmt.Errorf("%sbudget %s has the plans %s", hint, b.Name, strings.Join(names, ", "))
}

func parseBlocked(cell string) (blocked bool, duration time.Duration, err error) {
	if blocked, ok := booleans[strings.ToLower(cell)]; ok {
		return blocked, 0, nil
	}
	if duration, err = budgetfile.ParsePer(cell); err != nil || duration <= 0 {
		return false, 0, errors.New("yes, no, or a duration such as 2h")
	}
	return true, duration, nil
}

// parseOverride reads "AMOUNT[ burst N][ for DURATION]".
func (r *reader) parseOverride(o *budget.KeyOverride, cell, metricName string) (err error) {
	cell, duration, temporary := strings.Cut(cell, " for ")
	if temporary {
		if o.For, err = budgetfile.ParsePer(trim(duration)); err != nil || o.For <= 0 {
			return errors.New(`a duration after "for", such as 2h`)
		}
	}
	amount, burst, hasBurst := strings.Cut(cell, " burst ")
	if o.Amount, err = r.parseAmount(metricName, o.Metric, trim(amount)); err == nil && hasBurst {
		o.Burst, err = r.parseAmount(metricName, o.Metric, trim(burst))
	}
	return err
}

// parseAmount reads an amount as budgetfile.ParseAmountOf does. A spreadsheet separates cells with
// commas where the decimal mark is a point, and with semicolons where it is a comma, so the
// separator decides what 1,000 and 1.000 mean. In other cases, they are rejected as ambiguous.
func (r *reader) parseAmount(name, metric, text string) (budget.Credits, error) {
	if n, err := strconv.ParseUint(text, 10, 53); err == nil && text[0] != '0' && name == metric {
		return budget.Credits(n), nil
	}
	separator := r.header.separator
	if m := commaGroups.FindStringSubmatch(text); m != nil && (separator == ',' || m[2] != "") {
		text = strings.ReplaceAll(m[1], ",", "")
	}
	if m := pointGroups.FindStringSubmatch(text); m != nil && (separator == ';' || m[2] != "") {
		text = strings.ReplaceAll(m[1], ".", "")
	}
	n, err := budgetfile.ParseAmountOf(name, metric, text)
	if errors.Is(err, budgetfile.ErrAmount) || err == nil && (n < 0 || n > budget.MaxAmount) {
		return 0, fmt.Errorf("a whole number in 0..%d, or an empty cell", int64(budget.MaxAmount))
	}
	return n, err
}
