package budgetfile

import (
	"errors"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/yamlfile"
)

// amount reads an integer that must be there.
func (r *fileReader) amount(f yamlfile.Fields, name, allowed string) budget.Credits {
	n, ok := r.Require(f, name, "an integer, "+allowed)
	if !ok {
		return 0
	}
	amount, _ := r.amountOf(n, f.At(name), allowed)
	return amount
}

// optional reads an integer that may be left out, but not be 0: that is how Validate knows that it
// was left out.
func (r *fileReader) optional(f yamlfile.Fields, name, allowed string) budget.Credits {
	n, ok := f.Values[name]
	if !ok {
		return 0
	}
	amount, ok := r.amountOf(n, f.At(name), allowed)
	if ok && amount == 0 {
		r.Refuse(r.Position(n), f.At(name), yamlfile.Shown(n), allowed)
	}
	return amount
}

// amountOf reads a whole number.
func (r *fileReader) amountOf(n *yaml.Node, path, allowed string) (budget.Credits, bool) {
	if !yamlfile.IsText(n) {
		r.Refuse(r.Position(n), path, yamlfile.Shown(n), "an integer, "+allowed)
		return 0, false
	}
	amount, err := ParseAmount(n.Value)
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
