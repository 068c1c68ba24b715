package budgetfile

import (
	"errors"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/internal/yamlfile"
)

// metric reads the metric of a limit, a plan or an override. An amount in dollars implies it.
func (r *fileReader) metric(f yamlfile.Fields) string {
	amount := fieldText(f, "amount")
	return money.ImpliedMetric(r.Text(f, "metric", !money.InDollars(amount)), amount)
}

// fieldText returns the text of a field, or "" if the field is missing.
func fieldText(f yamlfile.Fields, name string) string {
	if n, ok := f.Values[name]; ok {
		return n.Value
	}
	return ""
}

// amount reads an integer that must be there.
func (r *fileReader) amount(f yamlfile.Fields, name, allowed string) budget.Credits {
	n, ok := r.Require(f, name, "an integer, "+allowed)
	if !ok {
		return 0
	}
	amount, _ := r.amountOf(n, f.At(name), allowed, parserOf(f, name))
	return amount
}

// optional reads an integer that may be left out, but not be 0: that is how Validate knows that it
// was left out.
func (r *fileReader) optional(f yamlfile.Fields, name, allowed string) budget.Credits {
	n, ok := f.Values[name]
	if !ok {
		return 0
	}
	amount, ok := r.amountOf(n, f.At(name), allowed, parserOf(f, name))
	if ok && amount == 0 {
		r.Refuse(r.Position(n), f.At(name), yamlfile.Shown(n), allowed)
	}
	return amount
}

// amountParser parses the text of a number. The error describes what is allowed.
type amountParser func(text string) (budget.Credits, error)

// parserOf returns the parser of a field. Only amount and burst are in the unit of a metric.
func parserOf(f yamlfile.Fields, field string) amountParser {
	if field != "amount" && field != "burst" {
		return ParseAmount
	}
	name := fieldText(f, "metric")
	metric := money.ImpliedMetric(name, fieldText(f, "amount"))
	return func(text string) (budget.Credits, error) { return ParseAmountOf(name, metric, text) }
}

// amountOf reads a number.
func (r *fileReader) amountOf(
	n *yaml.Node, path, allowed string, parse amountParser,
) (budget.Credits, bool) {
	if !yamlfile.IsText(n) {
		r.Refuse(r.Position(n), path, yamlfile.Shown(n), "an integer, "+allowed)
		return 0, false
	}
	amount, err := parse(n.Value)
	switch {
	case errors.Is(err, ErrAmount):
		r.Refuse(r.Position(n), path, yamlfile.Shown(n), "an integer, "+allowed)
	case err != nil:
		r.Refuse(r.Position(n), path, yamlfile.Shown(n), err.Error())
	}
	return amount, err == nil
}

// per reads a period that must be there.
func (r *fileReader) per(f yamlfile.Fields, name string) time.Duration {
	return r.duration(f, name, budget.AllowedPer+", with its unit, such as 30s, 1h30m or 1d")
}

// duration reads a required duration.
func (r *fileReader) duration(f yamlfile.Fields, name, allowed string) time.Duration {
	n, ok := r.Require(f, name, allowed)
	if !ok {
		return 0
	}
	if !yamlfile.IsText(n) {
		r.Refuse(r.Position(n), f.At(name), yamlfile.Shown(n), allowed)
		return 0
	}
	per, err := ParsePer(n.Value)
	if err != nil {
		hint := twoPeriods(n.Value)
		if hint == "" {
			hint = allowed
		}
		r.Refuse(r.Position(n), f.At(name), yamlfile.Shown(n), hint)
	}
	return per
}
