package budgetfile

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/leased-io/leased/budget"
)

// Marshal writes budgets as a budget file that Parse reads. A budget that has an entry in keys gets
// a keys field. Fields with default values are omitted, and equal input gives equal output.
//
// Marshal fails if Parse would reject the result: the input is invalid, or too large for one file.
// For many keys, use MarshalWithKeysFiles.
func Marshal(budgets []budget.Budget, keys map[string][]budget.KeySettings) ([]byte, error) {
	return MarshalWithKeysFiles(budgets, keys, nil)
}

// MarshalWithKeysFiles is like Marshal, but a budget that has an entry in files gets a keys_file
// field with that path instead of its keys. The caller writes those CSV files.
func MarshalWithKeysFiles(
	budgets []budget.Budget, keys map[string][]budget.KeySettings, files map[string]string,
) ([]byte, error) {
	w := &yamlWriter{}
	w.line("budgets:")
	for _, b := range budgets {
		b = b.Canonical()
		w.budget(b)
		if path, ok := files[b.Name]; ok {
			w.line("    keys_file: %s", scalar(path))
		} else if settings, ok := keys[b.Name]; ok && (b.Keyed || len(settings) > 0) {
			w.keys(b, settings)
		}
	}
	if _, err := Parse(w.out); err != nil {
		return nil, fmt.Errorf("budget: cannot write a valid budget file: %w", err)
	}
	return w.out, nil
}

// yamlWriter writes the layout that the documentation uses: one limit, plan or key in each line.
type yamlWriter struct{ out []byte }

func (w *yamlWriter) line(format string, args ...any) {
	w.out = append(fmt.Appendf(w.out, format, args...), '\n')
}

func (w *yamlWriter) budget(b budget.Budget) {
	w.line("  - name: %s", scalar(b.Name))
	if b.Template != "" {
		w.line("    key: %s", scalar(b.Template))
	} else if b.Keyed {
		w.line("    keyed: true")
	}
	if b.Parent != "" {
		w.line("    parent: %s", scalar(b.Parent))
	}
	if len(b.Limits) > 0 {
		w.line("    limits:")
	}
	for _, l := range b.Limits {
		w.line("      - %s", limitFields(l))
	}
	w.rules(b.Rules)
	w.weights(b.Weights)
	if s := b.Sharing; s != nil {
		var f flow
		f.add(true, "by", scalar(s.By))
		f.add(len(s.Weights) > 0, "weights", portionFields(s.Weights))
		f.add(len(s.Guaranteed) > 0, "guaranteed", portionFields(s.Guaranteed))
		f.add(s.Reserved > 0, "reserved", s.Reserved)
		w.line("    sharing: %s", f)
	}
	if h := b.History; h != nil {
		w.line("    history: {hours: %d, days: %d, keys: %d}", h.Hours, h.Days, h.Keys)
	}
	if len(b.Plans) > 0 {
		w.line("    plans:")
	}
	for _, p := range b.Plans {
		var amounts []string
		for _, a := range p.Limits {
			amounts = append(amounts, amountFields(b, budget.KeyOverride{LimitAmount: a}).String())
		}
		w.line("      %s: [%s]", scalar(p.Name), strings.Join(amounts, ", "))
	}
}

func (w *yamlWriter) rules(r budget.Rules) {
	if r.Mode != budget.ModeLeased {
		w.line("    mode: %s", r.Mode)
	}
	if r.Degraded == budget.DegradedShare {
		w.line("    degraded: {share: %d}", r.Share)
	} else if r.Degraded != budget.DegradedClosed {
		w.line("    degraded: %s", r.Degraded)
	}
	if r.Regional.Enabled() {
		w.line("    regional: %s", r.Regional)
	}
	if r.DefaultMetric != "" {
		w.line("    default_metric: %s", scalar(r.DefaultMetric))
	}
	var metrics []string
	for _, metric := range r.Unlimited {
		metrics = append(metrics, scalar(metric))
	}
	if len(metrics) > 0 {
		w.line("    unlimited: [%s]", strings.Join(metrics, ", "))
	}
}

// weights writes canonical weights, which are sorted by metric.
func (w *yamlWriter) weights(weights []budget.Weight) {
	if len(weights) > 0 {
		w.line("    weights:")
	}
	var costs flow
	for i, weight := range weights {
		costs.add(true, scalar(weight.Cost), weight.Times)
		if i+1 == len(weights) || weights[i+1].Metric != weight.Metric {
			w.line("      %s: %s", scalar(weight.Metric), costs)
			costs = nil
		}
	}
}

func (w *yamlWriter) keys(b budget.Budget, keys []budget.KeySettings) {
	if len(keys) == 0 {
		w.line("    keys: {}")
		return
	}
	w.line("    keys:")
	for _, k := range keys {
		var amounts []string
		for _, o := range k.Overrides {
			amounts = append(amounts, amountFields(b, o).String())
		}
		var f flow
		f.add(k.Plan != "", "plan", scalar(k.Plan))
		f.add(k.Blocked, "blocked", true)
		f.add(k.BlockedFor != 0, "blocked_for", budget.FormatPer(k.BlockedFor))
		f.add(len(amounts) > 0, "limits", "["+strings.Join(amounts, ", ")+"]")
		w.line("      %s: %s", scalar(k.Key), f)
	}
}

func limitFields(l budget.Limit) (f flow) {
	f.add(true, "metric", scalar(l.Metric))
	f.add(l.Kind != budget.KindWindow, "kind", l.Kind)
	f.add(true, "amount", l.InForce())
	f.add(l.Align == "", "per", budget.FormatPer(l.Per))
	f.add(l.Slots != 0 && l.Slots != budget.DefaultSlots, "slots", l.Slots)
	// A bucket that was created blocked has MaxAmount as a placeholder for both numbers.
	f.add(l.Burst != 0 && (l.Burst != l.Amount || l.Blocked && l.Burst != budget.MaxAmount), "burst", l.Burst)
	f.add(l.Align != "", "align", l.Align)
	f.add(l.Zone != "" && l.Zone != budget.UTCZone, "zone", scalar(l.Zone))
	f.add(l.FirstHit, "first_hit", true)
	return f
}

// amountFields writes the period and the kind only where they are needed to identify the limit.
func amountFields(b budget.Budget, o budget.KeyOverride) (f flow) {
	i, invalid := o.Find(b.Limits)
	_, needsPer := budget.LimitAmount{Metric: o.Metric}.Find(b.Limits)
	_, needsKind := budget.LimitAmount{Metric: o.Metric, Per: o.Per}.Find(b.Limits)
	f.add(true, "metric", scalar(o.Metric))
	f.add(o.Kind != "" && (invalid != nil || needsKind != nil), "kind", o.Kind)
	f.add(true, "amount", o.Amount)
	if invalid == nil && b.Limits[i].Align != "" {
		f.add(o.Per != 0 && needsPer != nil, "align", b.Limits[i].Align)
	} else {
		f.add(o.Per != 0 && (invalid != nil || needsPer != nil), "per", budget.FormatPer(o.Per))
	}
	f.add(o.Burst != 0, "burst", o.Burst)
	f.add(o.For != 0, "for", budget.FormatPer(o.For))
	return f
}

func portionFields(portions []budget.Portion) (f flow) {
	for _, p := range portions {
		f.add(true, scalar(p.Tenant), p.N)
	}
	return f
}

// flow is the fields of a YAML flow mapping.
type flow []string

func (f *flow) add(present bool, name string, value any) {
	if present {
		*f = append(*f, fmt.Sprintf("%s: %v", name, value))
	}
}

func (f flow) String() string { return "{" + strings.Join(f, ", ") + "}" }

var (
	plainScalar = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_./@-]*$`)
	yamlKeyword = regexp.MustCompile(`(?i)^(true|false|null|yes|no|on|off|y|n)$`)
)

// scalar returns s as a YAML string. Go's escape sequences are a subset of YAML's.
func scalar(s string) string {
	if plainScalar.MatchString(s) && !yamlKeyword.MatchString(s) {
		return s
	}
	return strconv.Quote(s)
}
