package dialect

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/internal/yamlfile"
)

var (
	profileFields = []string{
		"name", "extends", "key_header", "key_prefix", "request_stream_usage", "bills_abandoned",
		"reserves_cap", "keeps_reservation", "counts_cache_reads", "counts_output", "counts_items",
		"output_weights", "default_output_tokens", "image_tokens", "page_tokens", "families", "routes",
	}
	routeFields = []string{"path", "class", "format", "output", "streams", "request_stream_usage"}
	profileForm = yamlfile.NewForm("profiles", maxProfileBytes,
		slices.Concat(profileFields, routeFields)...)

	// identifier matches the name of a profile or of a header.
	identifier = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)
	keyPrefix  = regexp.MustCompile(`^[ -~]{0,64}$`)
	// modelPattern matches the keys of the tables that lookUp searches.
	modelPattern = regexp.MustCompile(`^[^*\s]+\*?$|^\*$`)
	routePath    = regexp.MustCompile(`^(\*|\*?[\w.:-]+)(/(\*|\*?[\w.:-]+))*$`)
)

// These bounds keep the product of a setting and a token count within int64.
const (
	maxOutputWeight  = 1000
	maxAssumedTokens = 1_000_000
)

// profileReader parses a profile file and collects its errors.
type profileReader struct {
	*yamlfile.Reader
	profiles Profiles
}

func newProfileReader() *profileReader {
	r := &profileReader{profiles: Profiles{byName: map[string]*Provider{}}}
	r.Reader = profileForm.NewReader(r.profile,
		func() *yamlfile.Reader { return newProfileReader().Reader })
	return r
}

// profile parses one profile. Fields that it omits keep the values of the provider that it extends.
func (r *profileReader) profile(n *yaml.Node, path string) {
	f, ok := r.Mapping(n, path, profileFields...)
	if !ok {
		return
	}
	if _, ok := r.Require(f, "name", "the name of a provider"); !ok {
		return
	}
	name := r.matching(f, "name", identifier, "1 to 64 letters, digits, '.', '_' or '-'")
	if r.profiles.byName[name] != nil {
		r.Refuse(f.PosOf("name"), f.At("name"), strconv.Quote(name), "each profile at most once")
	}
	p := r.base(f, name)
	if f.Values["key_header"] != nil {
		p.Key = Key{Header: r.matching(f, "key_header", identifier, "the name of an HTTP header")}
	}
	if f.Values["key_prefix"] != nil {
		p.Key.Prefix = r.matching(f, "key_prefix", keyPrefix, "at most 64 printable ASCII characters")
	}
	r.setBool(f, "request_stream_usage", &p.AsksUsage)
	r.setBool(f, "bills_abandoned", &p.BillsAbandoned)
	r.charge(f, &p.Charge)
	modelTable(r, f, "families", &p.Families, r.family)
	if f.Values["routes"] != nil {
		items, _ := r.List(f, "routes")
		var added []Route
		for i, item := range items {
			added = append(added, r.route(item, fmt.Sprintf("%s[%d]", f.At("routes"), i)))
		}
		p.Routes = append(added, p.Routes...)
	}
	r.profiles.byName[name] = p
}

// base returns a copy of the provider that a profile extends, by default the one of its own name.
func (r *profileReader) base(f yamlfile.Fields, name string) *Provider {
	names := r.profiles.Names()
	p, err := r.profiles.Named(cmp.Or(yamlfile.Choice(r.Reader, f, "extends", names...), name))
	if err == nil {
		return p
	}
	r.Require(f, "extends", "the provider that a new profile starts from: "+strings.Join(names, ", "))
	return &Provider{}
}

func (r *profileReader) charge(f yamlfile.Fields, c *Charge) {
	r.setBool(f, "reserves_cap", &c.CapAhead)
	r.setBool(f, "keeps_reservation", &c.Keeps)
	r.setBool(f, "counts_cache_reads", &c.CacheReads)
	r.setBool(f, "counts_items", &c.Items)
	if f.Values["counts_output"] != nil {
		c.InputOnly = !r.Boolean(f, "counts_output")
	}
	r.setTokens(f, "default_output_tokens", &c.Output)
	r.setTokens(f, "image_tokens", &c.Picture)
	r.setTokens(f, "page_tokens", &c.Page)
	modelTable(r, f, "output_weights", &c.OutputWeights, func(n *yaml.Node, path string) int64 {
		return r.integer(n, path, maxOutputWeight)
	})
}

func (r *profileReader) route(n *yaml.Node, path string) Route {
	f, ok := r.Mapping(n, path, routeFields...)
	if !ok {
		return Route{}
	}
	classes := classNames[Free:Session] // WebSocket routes cannot be added
	r.Require(f, "path", "the last segments of a path")
	r.Require(f, "class", strings.Join(classes, ", "))
	return Route{
		Path: r.matching(f, "path", routePath,
			"the last segments of a path without a leading slash, such as chat/completions or */invoke"),
		Class:     Free + Class(r.index(f, "class", classes...)),
		Format:    Format(r.index(f, "format", formatNames[:]...)),
		Makes:     Product(r.index(f, "output", "text", "vectors", "media")),
		Streams:   r.Boolean(f, "streams"),
		AsksUsage: r.Boolean(f, "request_stream_usage"),
	}
}

// modelTable adds the entries of a mapping from model patterns to a table.
func modelTable[V any](
	r *profileReader, f yamlfile.Fields, field string, table *map[string]V,
	parse func(n *yaml.Node, path string) V,
) {
	if f.Values[field] == nil {
		return
	}
	if *table == nil {
		*table = map[string]V{}
	}
	r.Names(f.Values[field], f.At(field), "models", func(pattern string, value *yaml.Node) {
		if !modelPattern.MatchString(pattern) {
			r.Refuse(r.Position(value), f.At(field), strconv.Quote(pattern),
				"a name, or a prefix followed by *")
		}
		(*table)[pattern] = parse(value, f.At(field)+"."+strconv.Quote(pattern))
	})
}

func (r *profileReader) family(n *yaml.Node, path string) string {
	family := r.TextOf(n, path)
	if yamlfile.IsText(n) && (family == "" || len(family) > maxFamily) {
		r.Refuse(r.Position(n), path, yamlfile.Shown(n), fmt.Sprintf("1 to %d bytes", maxFamily))
	}
	return family
}

// matching returns a text field, or "" if it is missing.
func (r *profileReader) matching(
	f yamlfile.Fields, field string, valid *regexp.Regexp, allowed string,
) string {
	text := r.Text(f, field, false)
	if n := f.Values[field]; n != nil && yamlfile.IsText(n) && !valid.MatchString(text) {
		r.Refuse(r.Position(n), f.At(field), yamlfile.Shown(n), allowed)
	}
	return text
}

// index returns the position of a field's value in names, or 0 if the field is missing.
func (r *profileReader) index(f yamlfile.Fields, field string, names ...string) int {
	if n := f.Values[field]; n != nil && yamlfile.IsText(n) && n.Value == "" {
		r.Refuse(r.Position(n), f.At(field), `""`, strings.Join(names, ", "))
	}
	return max(slices.Index(names, yamlfile.Choice(r.Reader, f, field, names...)), 0)
}

func (r *profileReader) setBool(f yamlfile.Fields, field string, value *bool) {
	if f.Values[field] != nil {
		*value = r.Boolean(f, field)
	}
}

func (r *profileReader) setTokens(f yamlfile.Fields, field string, value *int64) {
	if n := f.Values[field]; n != nil {
		*value = r.integer(n, f.At(field), maxAssumedTokens)
	}
}

func (r *profileReader) integer(n *yaml.Node, path string, limit int64) int64 {
	value, err := strconv.ParseInt(strings.ReplaceAll(n.Value, "_", ""), 10, 64)
	if !yamlfile.IsText(n) || err != nil || value < 1 || value > limit {
		r.Refuse(r.Position(n), path, yamlfile.Shown(n), fmt.Sprintf("an integer in 1..%d", limit))
	}
	return value
}
