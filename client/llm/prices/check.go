package prices

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/wildcard"
)

// The kinds of things that an operator can allow without a price.
const (
	kindModels = "models"
	kindTiers  = "tiers"
	kindTools  = "tools"
	kindMedia  = "media"
	kindPaths  = "paths"
)

// Kinds returns the values that Allowing accepts.
func Kinds() []string { return []string{kindModels, kindTiers, kindTools, kindMedia, kindPaths} }

// Allowing returns the table whose checks accept some kinds of things without a price.
func (t *Table) Allowing(kinds ...string) (*Table, error) {
	for _, kind := range kinds {
		if !slices.Contains(Kinds(), kind) {
			return nil, fmt.Errorf("%.64q is unknown, must be one of: %s", kind,
				strings.Join(Kinds(), ", "))
		}
	}
	view := *t
	view.allowed = slices.Clone(kinds)
	return &view, nil
}

func (t *Table) allows(kind string) bool { return slices.Contains(t.allowed, kind) }

// AllowsUnknownPaths reports whether requests whose cost cannot be determined may be forwarded.
func (t *Table) AllowsUnknownPaths() bool { return t.allows(kindPaths) }

// Check returns an error that names a part of a usage that has no price and is not allowed without.
func (t *Table) Check(name string, u dialect.Usage) error {
	m := t.find(name)
	if m == nil {
		return t.checkModel(name)
	}
	if kind, field := t.missing(m, name, &u); field != "" {
		return fmt.Errorf("model %.128q has no price for %.128q: add it to the price file, or allow "+
			"unpriced %s", name, field, kind)
	}
	if u.Delegated.Model != "" {
		return t.checkModel(u.Delegated.Model)
	}
	return nil
}

// missing returns a price that a usage needs and may not do without. The field is empty if there is
// none.
func (t *Table) missing(m *model, name string, u *dialect.Usage) (kind, field string) {
	for _, missing := range [...]struct{ kind, field string }{
		{kindTiers, m.missingTier(u)}, {kindTools, t.missingTool(m, name, u)},
		{kindMedia, m.missingMedium(name, u)},
	} {
		if missing.field != "" && !t.allows(missing.kind) {
			return missing.kind, missing.field
		}
	}
	return "", ""
}

// Exact reports whether every part of a usage has a price, regardless of what is allowed, and a
// quantity that the provider has reported.
func (t *Table) Exact(name string, u dialect.Usage) bool {
	strict := Table{catalogs: t.catalogs, deployment: t.deployment}
	m := t.findListed(name)
	if m == nil || strict.Check(name, u) != nil {
		return false
	}
	exact := m.assumedSeconds(&u) == 0 &&
		(u.CacheWriteHour == 0 || m.stated[cacheWriteHour] || m.isFree())
	// Providers report neither the time of a container nor the tokens of the image generation tool.
	eachTool(&u, func(tool string, _ int64) {
		price, stated := t.toolPrice(m, name, tool, &u)
		exact = exact && stated && (tool == webSearch || tool == fileSearch || price == 0)
	})
	return exact
}

func (t *Table) checkModel(name string) error {
	if t.allows(kindModels) || t.find(name) != nil {
		return nil
	}
	return fmt.Errorf("model %.128q has no price: add it to the price file", name)
}

// isFree reports whether the entry's only prices for the model itself are token prices of 0.
func (m *model) isFree() bool {
	return m.standard.tokens == tokenPrices{} &&
		!slices.ContainsFunc(m.standard.items[:], func(v variants) bool { return len(v) > 0 })
}

func (m *model) missingTier(u *dialect.Usage) (field string) {
	_, hasRegion := m.regions[u.Region]
	switch {
	case m.isFree():
	case u.Tier != "" && m.tiers[u.Tier] == nil:
		return "tiers." + u.Tier
	case u.Region != "" && !hasRegion:
		return "regions." + u.Region
	}
	return ""
}

func (t *Table) missingTool(m *model, name string, u *dialect.Usage) (field string) {
	eachTool(u, func(tool string, _ int64) {
		if price, stated := t.toolPrice(m, name, tool, u); !stated && price == 0 {
			field = cmp.Or(field, "tools."+tool)
		}
	})
	return field
}

func (m *model) missingMedium(name string, u *dialect.Usage) (field string) {
	if m.isFree() {
		return ""
	}
	items := &m.tier(u.Tier).items
	for unit, count := range itemCounts(u) {
		if count <= 0 {
			continue
		}
		if _, priced := items[unit].find(u.Quality, u.Size); priced || m.billsTokensFor(name, unit) {
			return "" // a request has one medium
		} else if len(items[unit]) > 0 {
			return itemFields[unit] + "." + strings.Trim(u.Quality+"/"+u.Size, "/")
		}
		return itemFields[unit]
	}
	transcribes := len(items[audioMinute]) > 0 || strings.Contains(name, "-transcribe")
	switch {
	case u.AudioInput > 0 && transcribes: // in a realtime session
	case u.Tokens() > 0 && !m.stated[input]:
		return tokenFields[input]
	case u.AudioInput > 0 && !m.stated[audioInput]:
		return tokenFields[audioInput]
	case u.AudioOutput > 0 && !m.billsTokensFor(name, character):
		return tokenFields[audioOutput]
	case u.ImageOutput > 0 && !m.billsTokensFor(name, image):
		return tokenFields[imageOutput]
	}
	return ""
}

// Covers reports whether some model that matches a route's pattern has a price, or needs none.
func (t *Table) Covers(models string) bool {
	if !strings.Contains(models, "*") || t.allows(kindModels) {
		return t.checkModel(models) == nil
	}
	for name := range t.names() {
		if Overlap(models, name) {
			return true
		}
	}
	return false
}

// Overlap reports whether a model can match both a route's pattern and the name of an entry.
func Overlap(models, entry string) bool {
	entryPrefix, isPattern := strings.CutSuffix(entry, "*")
	if !isPattern {
		return wildcard.Match(models, entry)
	}
	prefix, _, open := strings.Cut(models, "*")
	return strings.HasPrefix(prefix, entryPrefix) || open && strings.HasPrefix(entryPrefix, prefix)
}

// Deployments returns the sorted names of the deployments that have their own entries.
func (t *Table) Deployments() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t.catalogs)),
		func(name string) bool { return name == "" })
}
