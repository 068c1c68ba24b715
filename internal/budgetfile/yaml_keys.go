package budgetfile

import (
	"errors"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/errtext"
	"github.com/leased-io/leased/internal/yamlfile"
)

// history reads {hours: n, days: n, keys: n}. An omitted field has its default.
func (r *fileReader) history(f yamlfile.Fields, at places) *budget.History {
	n, ok := f.Values["history"]
	if !ok {
		return nil
	}
	m, ok := r.Mapping(n, f.At("history"), "hours", "days", "keys")
	if !ok {
		return nil
	}
	at.note(m, "history.", "hours", "days", "keys")
	read := func(name string, otherwise, most int) int {
		if _, set := m.Values[name]; !set {
			return otherwise
		}
		return int(max(math.MinInt32, min(math.MaxInt32, r.amount(m, name, "0.."+strconv.Itoa(most)))))
	}
	return &budget.History{
		Hours: read("hours", budget.DefaultHistoryHours, budget.MaxHistoryHours),
		Days:  read("days", budget.DefaultHistoryDays, budget.MaxHistoryDays),
		Keys:  read("keys", budget.DefaultHistoryKeys, budget.MaxHistoryKeys),
	}
}

// plans reads {name: [{metric: m, amount: n}, ...], ...}.
func (r *fileReader) plans(
	f yamlfile.Fields, at places, limits []budget.Limit,
) (plans []budget.Plan) {
	n, ok := f.Values["plans"]
	if !ok {
		return nil
	}
	at["plans"] = r.Position(n)
	r.Names(n, f.At("plans"), "plans", func(name string, value *yaml.Node) {
		field := "plans[" + strconv.Itoa(len(plans)) + "]"
		at[field+".name"] = r.Position(value)
		plan := budget.Plan{Name: name}
		for _, o := range r.amounts(value, f.At(""), field+".limits", at, limits, false) {
			plan.Limits = append(plan.Limits, o.LimitAmount)
		}
		plans = append(plans, plan)
	})
	return plans
}

var amountFieldNames = []string{"metric", "amount", "per", "align", "zone", "kind", "burst"}

// amounts reads the list of amounts of a plan or, with temporary, of a key. Its path in the file is
// prefix + field, and its positions are stored in at under field.
func (r *fileReader) amounts(
	n *yaml.Node, prefix, field string, at places, limits []budget.Limit, temporary bool,
) (amounts []budget.KeyOverride) {
	if at[field] = r.Position(n); !yamlfile.Is(n, yaml.SequenceNode) {
		r.Refuse(at[field], prefix+field, yamlfile.Shown(n),
			"a list, such as [{metric: requests, amount: 1000}]")
		return nil
	}
	known := slices.Clone(amountFieldNames)
	if temporary {
		known = append(known, "for")
	}
	for i, item := range n.Content {
		name := field + "[" + strconv.Itoa(i) + "]"
		f, ok := r.Mapping(r.refuseInherited(item, prefix+name, known), prefix+name, known...)
		var o budget.KeyOverride
		if ok {
			at[name] = f.Pos
			at.note(f, name+".", known...)
			o = budget.KeyOverride{LimitAmount: r.limitAmount(f, limits), For: r.optionalPer(f, "for")}
		}
		amounts = append(amounts, o)
	}
	return amounts
}

// limitAmount reads an amount of one of the canonical limits. Of limits that differ only in
// alignment, per selects the unaligned one, and align the aligned one.
func (r *fileReader) limitAmount(f yamlfile.Fields, limits []budget.Limit) budget.LimitAmount {
	a := budget.LimitAmount{
		Metric: r.metric(f),
		Per:    r.optionalPer(f, "per"),
		Kind:   r.kind(f),
		Zone:   r.Text(f, "zone", false),
		Amount: r.amount(f, "amount", allowedAmount),
		Burst:  r.optional(f, "burst", budget.AllowedBurst),
	}
	align := yamlfile.Choice(r.Reader, f, "align", calendarUnits...)
	if align != "" && a.Per == 0 {
		a.Per = nominalPeriod(align)
	}
	name := a.Selector()
	name.Align = align
	if i, err := name.Find(limits); err == nil && a.Zone == "" {
		a.Zone = limits[i].ExactSelector(limits).Zone
	}
	return a
}

// optionalPer reads a positive duration, and returns 0 if the field is missing.
func (r *fileReader) optionalPer(f yamlfile.Fields, name string) time.Duration {
	n, ok := f.Values[name]
	if !ok {
		return 0
	}
	before := len(r.Problems)
	per := r.per(f, name)
	if per <= 0 && len(r.Problems) == before {
		r.Refuse(r.Position(n), f.At(name), yamlfile.Shown(n), "a positive duration, or omit the field")
	}
	return per
}

// keySettings reads the keys and keys_file fields of b. It validates keys only if b is valid.
func (r *fileReader) keySettings(f yamlfile.Fields, b budget.Budget, valid bool) {
	n, inline := f.Values["keys"]
	if file, ok := f.Values["keys_file"]; ok {
		path := r.TextOf(file, f.At("keys_file"))
		switch pos := r.Position(file); {
		case !yamlfile.IsText(file):
		case inline:
			r.Refuse(pos, f.At("keys_file"), "a file together with keys", "only one of the two fields")
		case path == "" || !b.Keyed:
			r.Refuse(pos, f.At("keys_file"), budget.Quote(path),
				"the path of a CSV file, in a keyed budget")
		case filepath.IsAbs(path):
			r.keysFiles[b.Name] = path
		default:
			r.keysFiles[b.Name] = filepath.Join(filepath.Dir(pos.File), path)
		}
	}
	if !inline {
		return
	}
	if !b.Keyed {
		r.Refuse(r.Position(n), f.At("keys"), yamlfile.Shown(n), "only with keyed: true or key")
		return
	}
	keys := []budget.KeySettings{}
	r.Names(n, f.At("keys"), "keys", func(key string, value *yaml.Node) {
		path, before := f.At("keys."+budget.Quote(key)), len(r.Problems)
		at := places{"": r.Position(value)}
		k := r.key(key, value, path, at, b.Limits)
		if valid && len(r.Problems) == before {
			r.validateKey(k, b, path, at)
			keys = append(keys, k.Canonical(b))
		}
	})
	r.keys[b.Name] = keys
}

// key reads {plan: name, blocked: bool, blocked_for: duration, limits: [...]}.
func (r *fileReader) key(
	key string, n *yaml.Node, path string, at places, limits []budget.Limit,
) budget.KeySettings {
	f, ok := r.Mapping(n, path, "plan", "blocked", "blocked_for", "limits")
	if !ok {
		return budget.KeySettings{}
	}
	at.note(f, "", "plan", "blocked_for")
	k := budget.KeySettings{Key: key, Plan: r.Text(f, "plan", false), Blocked: r.Boolean(f, "blocked"),
		BlockedFor: r.optionalPer(f, "blocked_for")}
	if list, ok := f.Values["limits"]; ok {
		k.Overrides = r.amounts(list, path+".", "limits", at, limits, true)
	}
	return k
}

// validateKey reports each validation error of k at the position of its field.
func (r *fileReader) validateKey(k budget.KeySettings, b budget.Budget, path string, at places) {
	err := k.Validate(b)
	errs := []error{err}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		errs = joined.Unwrap()
	}
	for _, err := range errs {
		fe, ok := errors.AsType[*budget.FieldError](err)
		if ok && !r.refuseUnknownPeriod(fe, b, k.Overrides, path, at) {
			pos, known := at[fe.Field]
			if !known {
				pos = at[""]
			}
			r.refuseField(pos, path, fe, b)
		}
	}
}

// allowedOneLimit begins FieldError.Allowed if an amount selects no limit, or several.
const allowedOneLimit = "the name of exactly one "

// refuseField reports a validation error of b or of one of its keys.
func (r *fileReader) refuseField(
	pos yamlfile.Place, path string, fe *budget.FieldError, b budget.Budget,
) {
	if fe.Allowed == budget.AllowedAmount && strings.HasSuffix(fe.Field, ".amount") {
		fe.Allowed = allowedAmount
	}
	if rest, found := strings.CutPrefix(fe.Allowed, allowedOneLimit); found {
		fe.Allowed = "a metric, with per, align, zone or kind if necessary, that selects exactly one " +
			rest
	}
	limits := canonicalLimits(b)
	r.Refuse(pos, path+"."+fe.Field, errtext.NameLimits(fe.Value, limits),
		errtext.NameLimits(fe.Allowed, limits))
}
