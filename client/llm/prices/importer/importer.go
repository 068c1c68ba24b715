// Package importer converts the public price lists of LiteLLM and models.dev to a price file.
//
// The Go API of this package may change in any release.
package importer

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/client/llm/prices"
	"github.com/leased-io/leased/internal/textfile"
)

// MaxBytes bounds a price list. The public ones have a few megabytes.
const MaxBytes = 64 << 20

// Source selects the models of one provider of a list.
type Source struct {
	Provider   string // as the list names it
	Deployment string // that the prices apply to; empty means all
}

// Result is a converted list.
type Result struct {
	File   []byte
	Models int
	// Notes has a line for each model that was skipped or not converted exactly.
	Notes []string
}

// vendors are preferred to resellers that list a model of the same name.
var vendors = []string{"openai", "anthropic", "gemini", "google", "mistral", "deepseek", "xai"}

// Convert detects the format of a list and converts the models of the sources, or of all providers
// if there are none. If providers share a model name, the first source wins. Without sources, the
// model's vendor does, or else the highest price. The notes are valid even with an error.
func Convert(data []byte, sources []Source) (Result, error) {
	entries, err := parse(data)
	if err == nil && len(sources) > 0 {
		entries, err = selectSources(entries, sources)
	}
	if err != nil {
		return Result{}, err
	}
	result := Result{File: []byte("prices:\n")}
	var kept entry
	slices.SortStableFunc(entries, func(a, b entry) int {
		return cmp.Or(cmp.Compare(a.deployment, b.deployment), cmp.Compare(a.model, b.model))
	})
	for _, e := range entries {
		note := strings.Join(e.notes, "; ")
		switch reason := e.skipReason(len(sources) > 0); {
		case reason != "":
			note = strings.TrimSuffix("skipped: "+reason+"; "+note, "; ")
		case e.model != kept.model || e.deployment != kept.deployment:
			kept = e
			result.File = append(result.File, e.line()...)
			result.Models++
		case !maps.Equal(e.prices, kept.prices):
			note = fmt.Sprintf("skipped: its prices differ from those imported for %q", kept.provider)
		}
		if note != "" {
			result.Notes = append(result.Notes, fmt.Sprintf("%s (%s): %s", e.model, e.provider, note))
		}
	}
	if result.Models == 0 {
		return result, errors.New("the list has no model whose prices can be imported")
	}
	_, err = prices.Parse("converted list", result.File)
	return result, err
}

// object is a JSON object.
type object = map[string]any

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// parse returns the entries of a list, in order of preference.
func parse(data []byte) (entries []entry, _ error) {
	const formats = "LiteLLM's model_prices_and_context_window.json or models.dev's api.json"
	if len(data) > MaxBytes {
		return nil, fmt.Errorf("the file is larger than %d bytes", MaxBytes)
	}
	var list object
	if err := json.Unmarshal(textfile.Decode(data), &list); err != nil {
		return nil, fmt.Errorf("the file must be %s: %w", formats, err)
	}
	for _, key := range sortedKeys(list) {
		fields, _ := list[key].(object)
		if models, ok := fields["models"].(object); ok {
			for _, name := range sortedKeys(models) {
				model, _ := models[name].(object)
				entries = append(entries, fromModelsDev(key, name, model))
			}
			if key == "openai" && models[openAIModeration] == nil {
				entries = append(entries, fromModelsDev(key, openAIModeration,
					object{"cost": object{"input": 0.0, "output": 0.0}}))
			}
		} else if isLiteLLM(key, fields) {
			entries = append(entries, fromLiteLLM(key, fields))
		}
	}
	if len(entries) == 0 {
		return nil, fmt.Errorf("the file has no models: it must be %s", formats)
	}
	entries = shareContainerPrice(mergeVariants(entries))
	rank := func(e entry) uint { return uint(slices.Index(vendors, e.provider)) } // -1 is last
	slices.SortStableFunc(entries, func(a, b entry) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)),
			cmp.Compare(b.prices["input"]+b.prices["output"], a.prices["input"]+a.prices["output"]))
	})
	return entries, nil
}

func selectSources(entries []entry, sources []Source) (selected []entry, _ error) {
	for _, source := range sources {
		providers := map[string]bool{}
		for _, e := range entries {
			if providers[e.provider] = true; e.provider == source.Provider {
				e.deployment = source.Deployment
				selected = append(selected, e)
			}
		}
		if !providers[source.Provider] {
			return nil, fmt.Errorf("provider %q is not in the list, must be one of: %s", source.Provider,
				strings.Join(sortedKeys(providers), ", "))
		}
	}
	return selected, nil
}
