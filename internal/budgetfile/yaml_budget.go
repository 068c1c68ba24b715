package budgetfile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/yamlfile"
)

// fileReader turns syntax trees into budgets, and collects every problem on the way.
type fileReader struct {
	*yamlfile.Reader
	budgets []budget.Budget
	named   map[string]yamlfile.Place // of each budget's name
	sources map[string]source         // of the good budgets, by name

	keys      map[string][]budget.KeySettings // by budget
	keysFiles map[string]string
	warnings  []string
}

// source says where a budget is in its file.
type source struct {
	path    string // such as "budgets[0]"
	places  places
	written budget.Budget // as it is in the file
}

// places has the positions of a budget's fields by their paths within it. Its own position has the
// path "".
type places map[string]yamlfile.Place

// note keeps the positions of some fields of f. Where one is missing, that is the position of f.
func (p places) note(f yamlfile.Fields, prefix string, names ...string) {
	for _, name := range names {
		p[prefix+name] = f.PosOf(name)
	}
}

var budgetFieldNames = []string{"name", "keyed", "key", "parent", "limits", "weights",
	"mode", "degraded", "unlimited", "sharing", "plans", "keys", "keys_file", "history", "regional",
	"default_metric"}

// budget reads one budget, and keeps it if nothing is wrong with it.
func (r *fileReader) budget(n *yaml.Node, path string) {
	before := len(r.Problems)
	f, ok := r.Mapping(n, path, budgetFieldNames...)
	if !ok {
		return
	}
	at := places{"": f.Pos}
	at.note(f, "", "name", "keyed", "key", "parent", "limits")
	b := budget.Budget{Name: r.Text(f, "name", true), Keyed: r.Boolean(f, "keyed")}
	b.Rules = r.rules(f, at)
	b.Template, b.Parent = r.template(f), r.Text(f, "parent", false)
	for _, name := range []string{"key", "parent"} {
		if n, ok := f.Values[name]; ok && yamlfile.IsText(n) && n.Value == "" {
			r.Refuse(r.Position(n), f.At(name), budget.Quote(""), "a non-empty string, or omit the field")
		}
	}
	if _, set := f.Values["keyed"]; set && !b.Keyed && b.Template != "" {
		r.Refuse(f.PosOf("keyed"), f.At("keyed"), "false", "true, or omit the field, when key is set")
	}
	if f.Values["key"] != nil && b.Template == "" && len(r.Problems) > before {
		// A rejected key template must not also make plans and keys errors.
		b.Keyed = b.Keyed || cmp.Or(f.Values["plans"], f.Values["keys"], f.Values["keys_file"]) != nil
	}
	b.Weights = r.weights(f, at)
	b.Sharing = r.sharing(f, at)
	var bursts burstFields
	b.Limits, bursts = r.limits(f, at, len(b.Unlimited) > 0)
	b.Plans, b.History = r.plans(f, at, canonicalLimits(b)), r.history(f, at)
	if names := b.CostNames(); b.DefaultMetric != "" && !slices.Contains(names, b.DefaultMetric) {
		r.Refuse(f.PosOf("default_metric"), f.At("default_metric"), budget.Quote(b.DefaultMetric),
			"one of the budget's metrics: "+strings.Join(names, ", "))
	}
	r.validate(b, source{path, at, b}, bursts, before)
	canonical := b.Canonical()
	r.keySettings(f, canonical, len(r.Problems) == before)
	if first, dup := r.named[b.Name]; dup && b.Name != "" {
		r.Refuse(at["name"], path+".name", budget.Quote(b.Name), fmt.Sprintf(
			"a unique name (already defined at %s)", first))
	} else {
		r.named[b.Name] = at["name"]
	}
	if len(r.Problems) == before {
		r.budgets = append(r.budgets, canonical)
		r.sources[b.Name] = source{path, at, b}
	}
}

// template reads a budget's key. YAML takes {user} without quotes for a mapping.
func (r *fileReader) template(f yamlfile.Fields) string {
	n, ok := f.Values["key"]
	if !ok || !yamlfile.Is(n, yaml.MappingNode) || len(n.Content) != 2 ||
		yamlfile.Shown(n.Content[1]) != "null" {
		return r.Text(f, "key", false)
	}
	label := n.Content[0]
	if len(label.Content) > 0 { // {{user}}
		label = label.Content[0]
	}
	r.Refuse(r.Position(n), f.At("key"), "a mapping",
		"quotes, as in "+budget.Quote("{"+cmp.Or(label.Value, "user")+"}"))
	return ""
}

// validate adds what Validate finds in b. It leaves out a field if there was a problem with reading
// the field, a part of it, or what the field is a part of. These are the problems from the index
// before on.
func (r *fileReader) validate(b budget.Budget, from source, bursts burstFields, before int) {
	var reported []string
	for _, p := range r.Problems[before:] {
		var fe *budget.FieldError
		if errors.As(p, &fe) {
			reported = append(reported, fe.Field)
			reported = append(reported, dependentFields(fe.Field)...)
		}
	}
	for _, fe := range bursts.rename(b.Problems()) {
		field := from.path + "." + fe.Field
		if slices.ContainsFunc(reported, func(other string) bool {
			return other == field || strings.HasPrefix(other, field+".") ||
				strings.HasPrefix(field, other+".")
		}) || r.refuseUnknownPeriod(fe, b, nil, from.path, from.places) {
			continue
		}
		pos := from.places[fe.Field]
		if pos == (yamlfile.Place{}) {
			pos = from.places[""]
		}
		r.refuseField(pos, from.path, fe, b)
	}
}

// dependentFields returns the fields that validation rejects only because field was unreadable.
// The period of a limit comes from its align, and a plan's period selects the limit of its metric.
func dependentFields(field string) []string {
	item, isAlign := strings.CutSuffix(field, ".align")
	item, isPer := strings.CutSuffix(item, ".per")
	switch {
	case (isAlign || isPer) && strings.Contains(item, ".plans["):
		return []string{item + ".metric"}
	case isAlign:
		return []string{item + ".per"}
	}
	return nil
}

// hierarchies adds what is wrong between budgets of the file and their parents. A parent that the
// file does not have may be in the cluster, which judges that.
func (r *fileReader) hierarchies() {
	byName := make(map[string]budget.Budget, len(r.budgets))
	for _, b := range r.budgets {
		byName[b.Name] = b
	}
	named := func(name string) (budget.Budget, bool) { b, ok := byName[name]; return b, ok }
	reported := map[budget.FieldError]bool{} // every budget below finds the same problem
	for _, b := range r.budgets {
		var fe *budget.FieldError
		if _, _, err := budget.Hierarchy(b, named); errors.As(err, &fe) && !reported[*fe] {
			reported[*fe] = true
			from := r.sources[b.Name]
			r.Refuse(from.places[fe.Field], from.path+"."+fe.Field, fe.Value, fe.Allowed)
		}
	}
}

// rules reads how limiters decide:
//
//	mode: shadow               # leased, strict or shadow; default: leased
//	degraded: {share: 20}      # closed, open or {share: 1..2^53}; default: closed
//	unlimited: [cached_tokens] # metrics that nothing bounds; default: none
func (r *fileReader) rules(f yamlfile.Fields, at places) (rules budget.Rules) {
	rules.Mode = yamlfile.Choice(r.Reader, f, "mode", "leased", budget.ModeStrict, budget.ModeShadow)
	rules.Degraded, rules.Share = r.degraded(f)
	rules.Regional = r.regional(f, at)
	rules.DefaultMetric = r.Text(f, "default_metric", false)
	at.note(f, "", "mode", "degraded", "unlimited", "default_metric")
	at["share"] = f.PosOf("degraded")
	if _, ok := f.Values["unlimited"]; !ok {
		return rules
	}
	list, _ := r.List(f, "unlimited")
	for i, n := range list {
		name := "unlimited[" + strconv.Itoa(i) + "]"
		rules.Unlimited = append(rules.Unlimited, r.TextOf(n, f.At(name)))
		at[name] = r.Position(n)
	}
	return rules
}

// degraded reads a name, or {share: n}.
func (r *fileReader) degraded(f yamlfile.Fields) (budget.Degraded, int64) {
	n, ok := f.Values["degraded"]
	if !ok {
		return budget.DegradedClosed, 0
	}
	const allowed = `"closed", "open" or {share: n}`
	switch {
	case yamlfile.IsText(n):
		if d := budget.Degraded(n.Value); d == "" || d == "closed" || d == budget.DegradedOpen {
			return d, 0
		}
	case yamlfile.Is(n, yaml.MappingNode):
		m, ok := r.Mapping(n, f.At("degraded"), "share")
		if !ok {
			return budget.DegradedClosed, 0
		}
		if _, ok := m.Values["share"]; !ok {
			return budget.DegradedClosed, int64(r.amount(m, "share", budget.AllowedAmount))
		}
		before := len(r.Problems)
		if share := r.optional(m, "share", budget.AllowedAmount); len(r.Problems) == before {
			return budget.DegradedShare, int64(share)
		}
		return budget.DegradedClosed, 0
	}
	r.Refuse(r.Position(n), f.At("degraded"), yamlfile.Shown(n), allowed)
	return budget.DegradedClosed, 0
}

// weights reads {metric: {cost: times, ...}, ...}.
func (r *fileReader) weights(f yamlfile.Fields, at places) (weights []budget.Weight) {
	n, ok := f.Values["weights"]
	if !ok {
		return nil
	}
	at["weights"] = r.Position(n)
	r.Names(n, f.At("weights"), "metrics", func(metric string, costs *yaml.Node) {
		of := "weights." + budget.PathName(metric)
		parse := func(text string) (budget.Credits, error) { return ParseAmountOf(metric, metric, text) }
		r.Names(costs, f.At(of), "costs", func(cost string, times *yaml.Node) {
			name := of + "." + budget.PathName(cost)
			if n, ok := r.amountOf(times, f.At(name), "1.."+strconv.Itoa(budget.MaxWeight), parse); ok {
				weights = append(weights, budget.Weight{Metric: metric, Cost: cost, Times: int64(n)})
				at[name] = r.Position(times)
			}
		})
	})
	return weights
}

// sharing reads how tenants share a budget's accounts:
//
//	sharing:
//	  by: team                 # a label of the sessions
//	  weights: {search: 3}     # 1..1000; others have 1
//	  guaranteed: {search: 20} # percent of each limit; others have 0
//	  reserved: 10             # percent of each limit, for high priority; default: 0
func (r *fileReader) sharing(f yamlfile.Fields, at places) *budget.Sharing {
	n, ok := f.Values["sharing"]
	if !ok {
		return nil
	}
	at["sharing"] = r.Position(n)
	known := []string{"by", "weights", "guaranteed", "reserved"}
	m, ok := r.Mapping(n, f.At("sharing"), known...)
	if !ok {
		return nil
	}
	at.note(m, "sharing.", known...)
	s := &budget.Sharing{By: r.Text(m, "by", true)}
	s.Weights = r.portions(m, "weights", "1..1000", at)
	s.Guaranteed = r.portions(m, "guaranteed", "1..100", at)
	if _, set := m.Values["reserved"]; set {
		s.Reserved = int64(r.amount(m, "reserved", "0..100"))
	}
	return s
}

// portions reads {tenant: integer, ...}.
func (r *fileReader) portions(
	m yamlfile.Fields, name, allowed string, at places,
) (portions []budget.Portion) {
	n, ok := m.Values[name]
	if !ok {
		return nil
	}
	r.Names(n, m.At(name), "tenants", func(tenant string, value *yaml.Node) {
		field := name + "." + budget.PathName(tenant)
		if n, ok := r.amountOf(value, m.At(field), allowed, ParseAmount); ok {
			portions = append(portions, budget.Portion{Tenant: tenant, N: int64(n)})
			at["sharing."+field] = r.Position(value)
		}
	})
	return portions
}
