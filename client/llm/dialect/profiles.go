package dialect

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/internal/yamlfile"
)

// Profiles are the built-in providers with the changes and additions of a profile file. The zero
// value has the built-in providers only. It is safe for concurrent use.
type Profiles struct {
	byName map[string]*Provider
}

// maxProfileBytes bounds the size of a profile file.
const maxProfileBytes = 1 << 20

// LoadProfiles parses a profile file, which is YAML of the form
//
//	profiles:
//	  - name: bedrock              # changes the built-in provider
//	    output_weights: {"claude-opus-6*": 20}
//	  - name: vllm                 # adds a provider
//	    extends: compatible
//	    routes: [{path: tokenize, class: counting}]
//
// docs/reference/llm-profiles.md lists the fields. The error reports every unknown field and
// invalid value, with its line and column.
func LoadProfiles(r io.Reader) (Profiles, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxProfileBytes+1))
	if err != nil {
		return Profiles{}, fmt.Errorf("read profiles: %w", err)
	}
	file := newProfileReader()
	file.Read("", data)
	if err := yamlfile.Join(file.Problems); err != nil {
		return Profiles{}, err
	}
	return file.profiles, nil
}

// Named returns a copy of the provider of that name.
func (ps Profiles) Named(name string) (*Provider, error) {
	if p := ps.byName[name]; p != nil {
		return p.clone(), nil
	}
	for _, p := range providers() {
		if p.Name == name {
			return p.clone(), nil
		}
	}
	return nil, fmt.Errorf("unknown provider %q, must be one of: %s",
		name, strings.Join(ps.Names(), ", "))
}

// Names returns the names of all providers, in order.
func (ps Profiles) Names() []string {
	names := slices.Collect(maps.Keys(ps.byName))
	for _, p := range providers() {
		names = append(names, p.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (p *Provider) clone() *Provider {
	c := *p
	c.Routes = slices.Clone(p.Routes)
	c.Families = maps.Clone(p.Families)
	c.Charge.OutputWeights = maps.Clone(p.Charge.OutputWeights)
	return &c
}
