package prices

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/yamlfile"
)

const (
	allowedTokens     = "a number of tokens, 1..1000000000"
	allowedMultiplier = "a multiplier such as 0.5, below 1000000 and with at most 6 decimals"
)

var (
	// decimal matches a price. It excludes exponents, which are typical of prices per single token.
	decimal = regexp.MustCompile(`^(\d{1,6})(?:\.(\d{1,6})0*)?$`)
	// variantKey matches a quality, a size, or both. A size begins with a digit.
	variantKey = regexp.MustCompile(`^(?:([a-z][^/]*)(?:/(\d[^/]*))?|(\d[^/]*))$`)
)

// model reads the prices of an entry.
func (r *reader) model(f yamlfile.Fields) *model {
	m := &model{tiers: map[string]*tier{}, regions: map[string]uint64{}}
	for category, name := range tokenFields {
		m.stated[category] = f.Values[name] != nil
	}
	// Only a model that is billed by item alone may omit its token prices.
	if hasAny(f, tokenFields[:]) || !hasAny(f, itemFields[:]) {
		m.standard.tokens = r.tokenPrices(f, tokenPrices{})
	}
	r.items(f, &m.standard)
	m.limits.Input, m.limits.Output = r.tokenCount(f, "context_window"), r.tokenCount(f, "max_output")
	if n := f.Values["long_context"]; n != nil {
		r.longContext(m, n, f.At("long_context"))
	}
	r.each(f, "tiers", func(name string, n *yaml.Node, path string) {
		if name == "standard" || name == "default" || name == "auto" {
			r.Refuse(r.Position(n), f.At("tiers"), budget.Quote(name),
				"a tier such as priority or batch: the entry itself has the standard prices")
		}
		m.tiers[name] = r.tier(m, n, path)
	})
	r.each(f, "regions", func(name string, n *yaml.Node, path string) {
		if region, ok := r.Mapping(n, path, "multiplier"); ok {
			r.Require(region, "multiplier", allowedMultiplier)
			m.regions[name] = r.number(region, "multiplier", allowedMultiplier, million)
		}
	})
	m.tools = r.tools(f)
	if n := f.Values[webSearch]; n != nil {
		if _, twice := m.tools[webSearch]; twice {
			r.Refuse(r.Position(n), f.At(webSearch), yamlfile.Shown(n),
				"either web_search or tools.web_search")
		}
		m.tools[webSearch] = r.variants(n, f.At(webSearch), "search", false)
	}
	return m
}

func (r *reader) tools(f yamlfile.Fields) map[string]variants {
	tools := map[string]variants{}
	r.each(f, "tools", func(name string, n *yaml.Node, path string) {
		tools[name] = r.variants(n, path, "call", name == imageGeneration)
	})
	return tools
}

func hasAny(f yamlfile.Fields, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return f.Values[name] != nil })
}

// each reads an optional mapping whose keys the file chooses.
func (r *reader) each(
	f yamlfile.Fields, field string, read func(name string, n *yaml.Node, path string),
) {
	if f.Values[field] == nil {
		return
	}
	r.Names(f.Values[field], f.At(field), "names to prices", func(name string, n *yaml.Node) {
		if name == "" || name != strings.ToLower(name) {
			r.Refuse(r.Position(n), f.At(field), budget.Quote(name), "lower-case names")
		}
		read(name, n, f.At(field)+"."+name)
	})
}

// tier reads a service tier. Prices that it omits are derived from the standard prices.
func (r *reader) tier(m *model, n *yaml.Node, path string) *tier {
	f, ok := r.Mapping(n, path, tierFields...)
	if !ok {
		return nil
	}
	multiplier := r.number(f, "multiplier", allowedMultiplier, million)
	t := &tier{tokens: m.standard.tokens.times(multiplier)}
	if hasAny(f, tokenFields[:]) || f.Values["multiplier"] == nil && !hasAny(f, itemFields[:]) {
		t.tokens = r.tokenPrices(f, m.standard.tokens)
	}
	for i := range t.long {
		t.long[i] = inProportion(m.standard.long[i], m.standard.tokens[i], t.tokens[i])
	}
	if n := f.Values["long_context"]; n != nil && m.longAbove == 0 {
		r.Refuse(r.Position(n), f.At("long_context"), yamlfile.Shown(n),
			"only in an entry that has long_context itself")
	} else if n != nil {
		if long, ok := r.Mapping(n, f.At("long_context"), tokenFields[:]...); ok {
			t.long = r.tokenPrices(long, t.long)
		}
	}
	for unit, standard := range m.standard.items {
		for _, v := range standard {
			v.price = scale(v.price, multiplier, million)
			t.items[unit] = append(t.items[unit], v)
		}
	}
	r.items(f, t)
	return t
}

// items reads the prices of media into a tier.
func (r *reader) items(f yamlfile.Fields, t *tier) {
	for unit, field := range itemFields {
		if n := f.Values[field]; n != nil {
			varies := unit == image || unit == videoSecond
			t.items[unit] = r.variants(n, f.At(field), unitNames[unit], varies)
		}
	}
}

// variants reads the price of a unit. If it varies, that may be a mapping by quality and size.
func (r *reader) variants(n *yaml.Node, path, unit string, varies bool) (all variants) {
	allowed := allowedPrice(unit)
	if !varies || n.Kind != yaml.MappingNode || len(n.Content) == 0 {
		return variants{{price: r.millionths(n, path, allowed)}}
	}
	r.Names(n, path, "names to prices", func(name string, n *yaml.Node) {
		v := variant{price: r.millionths(n, path+"."+name, allowed)}
		if parts := variantKey.FindStringSubmatch(name); parts == nil || name != strings.ToLower(name) {
			r.Refuse(r.Position(n), path, budget.Quote(name),
				"a quality, a size, both as in hd/1024x1024, or default, in lower case")
		} else if name != "default" {
			v.quality, v.size = parts[1], parts[2]+parts[3]
		}
		all = append(all, v)
	})
	return all
}

func (r *reader) longContext(m *model, n *yaml.Node, path string) {
	f, ok := r.Mapping(n, path, longContextFields...)
	if !ok {
		return
	}
	m.standard.long = r.tokenPrices(f, m.standard.tokens)
	r.Require(f, "above", allowedTokens)
	m.longAbove = r.tokenCount(f, "above")
}

// tokenCount reads a number of tokens, or returns 0 if the field is missing.
func (r *reader) tokenCount(f yamlfile.Fields, name string) int64 {
	n := f.Values[name]
	if n == nil {
		return 0
	}
	tokens, err := budgetfile.ParseAmount(n.Value)
	if !yamlfile.IsText(n) || err != nil || tokens < 1 || tokens > 1e9 {
		r.Refuse(r.Position(n), f.At(name), yamlfile.Shown(n), allowedTokens)
	}
	return int64(tokens)
}

// tokenPrices reads the token prices of a mapping. An omitted price has the same ratio to its
// parent category as in base, or equals it if base is zero, so no token is free by omission.
func (r *reader) tokenPrices(f yamlfile.Fields, base tokenPrices) (p tokenPrices) {
	allowed := allowedPrice("million tokens")
	r.Require(f, "input", allowed)
	r.Require(f, "output", allowed)
	for i, name := range tokenFields {
		p[i] = r.number(f, name, allowed, inProportion(base[i], base[parents[i]], p[parents[i]]))
	}
	return p
}

// number reads a decimal field in millionths, or returns fallback if the field is missing.
func (r *reader) number(f yamlfile.Fields, name, allowed string, fallback uint64) uint64 {
	if n := f.Values[name]; n != nil {
		return r.millionths(n, f.At(name), allowed)
	}
	return fallback
}

func (r *reader) millionths(n *yaml.Node, path, allowed string) uint64 {
	parts := decimal.FindStringSubmatch(n.Value)
	if parts == nil || !yamlfile.IsText(n) {
		r.Refuse(r.Position(n), path, yamlfile.Shown(n), allowed)
		return 0
	}
	micro, _ := strconv.ParseUint(parts[1]+(parts[2] + "000000")[:6], 10, 64) // at most 12 digits
	return micro
}

func allowedPrice(unit string) string {
	return "dollars per " + unit + ", such as 2.50, below 1000000 and with at most 6 decimals"
}
