package prices

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// catalog holds the entries of one deployment.
type catalog struct {
	exact    map[string]*model
	patterns []pattern           // the longest prefix first
	aliases  map[string]*model   // by baseName
	tools    map[string]variants // microdollars per call, for all models
}

// pattern is an entry whose name ends with *.
type pattern struct {
	prefix string
	model  *model
}

// newCatalog indexes entries by name. The entry with the empty name has the tools of all models.
func newCatalog(models map[string]*model) catalog {
	c := catalog{exact: map[string]*model{}, aliases: map[string]*model{}}
	// The longest name comes first. So a base name stands for the entry of that name if there is one,
	// or else for its latest snapshot.
	for _, name := range slices.SortedFunc(maps.Keys(models), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(b), len(a)), cmp.Compare(a, b))
	}) {
		switch prefix, isPattern := strings.CutSuffix(name, "*"); {
		case name == "":
			c.tools = models[name].tools
		case isPattern:
			c.patterns = append(c.patterns, pattern{prefix, models[name]})
		case strings.Contains(name, "/"): // a reseller's price says nothing about the vendor's
			c.exact[name] = models[name]
		default:
			c.exact[name], c.aliases[baseName(name)] = models[name], models[name]
		}
	}
	return c
}

var (
	// namespace matches a publisher or a resource path, or the region of a Bedrock model.
	namespace = regexp.MustCompile(`^(?:.*/)?(?:(?:us|eu|apac|jp|au|global)\.)?`)
	// snapshot matches a date, a revision or an alias for the latest one.
	snapshot = regexp.MustCompile(
		`[-@](?:\d{8}|\d{4}-\d\d-\d\d|(?:preview-)?\d\d-(?:20)?\d\d|\d{4}|00\d|0|latest)$`)
)

// baseName returns the name that a model shares with its snapshots and aliases.
func baseName(name string) string {
	return snapshot.ReplaceAllString(namespace.ReplaceAllString(name, ""), "")
}

// find returns the entry of a model, or else that of another snapshot or alias of it, or nil.
func (t *Table) find(name string) *model {
	if m := t.findListed(name); m != nil {
		return m
	}
	base := baseName(listedName(name))
	m := cmp.Or(t.findListed(namespace.ReplaceAllString(name, "")),
		t.catalogs[t.deployment].aliases[base], t.catalogs[""].aliases[base])
	if m != nil && m.isFree() && !strings.Contains(name, "moderation") {
		return nil // a list's free local model has paid snapshots and hosts
	}
	return m
}

// findListed returns the entry that names or matches a model, or nil.
func (t *Table) findListed(name string) *model {
	listed := listedName(name)
	for _, c := range [...]catalog{t.catalogs[t.deployment], t.catalogs[""]} {
		if m := c.exact[name]; m != nil {
			return m
		}
		m := c.exact[listed]
		for _, p := range c.patterns {
			if m != nil && len(p.prefix) <= len(listed) {
				break // only a longer prefix, such as that of an owner's models, is a closer match
			}
			if strings.HasPrefix(name, p.prefix) || strings.HasPrefix(listed, p.prefix) {
				return p.model
			}
		}
		if m != nil {
			return m
		}
	}
	return nil
}

// listedName returns a model's name as price lists have it: without Google's resource path, and
// without the owner and ID of a fine-tuned model.
func listedName(name string) string {
	if tuned, ok := strings.CutPrefix(name, "ft:"); ok { // ft:BASE:OWNER:SUFFIX:ID
		base, _, _ := strings.Cut(tuned, ":")
		return name[:len("ft:")+len(base)]
	}
	if path, short, ok := strings.Cut(name, "models/"); ok &&
		(path == "" || strings.Contains(path, "publishers/")) {
		return short
	}
	return name
}
