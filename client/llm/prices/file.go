package prices

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/yamlfile"
)

// maxFileBytes bounds a price file. It has room for about ten thousand models.
const maxFileBytes = 1 << 20

var (
	priceFields = slices.Concat(tokenFields[:], itemFields[:], []string{"long_context"})
	entryFields = slices.Concat([]string{"model", "deployment"}, priceFields,
		[]string{webSearch, "tools", "tiers", "regions", "context_window", "max_output"})
	tierFields        = slices.Concat([]string{"multiplier"}, priceFields)
	longContextFields = slices.Concat([]string{"above"}, tokenFields[:])

	form = yamlfile.NewForm("prices", maxFileBytes,
		slices.Concat(entryFields, tierFields, longContextFields)...)
)

// Load reads a price file. The error lists every problem with its position.
func Load(path string) (*Table, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("price file: %w", err)
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxFileBytes+1))
	if err != nil {
		return nil, fmt.Errorf("price file: %w", err)
	}
	return Parse(path, data)
}

// Parse is like Load for the content of a file. The name appears in errors.
func Parse(name string, data []byte) (*Table, error) {
	if len(data) > maxFileBytes {
		return nil, fmt.Errorf("%s: the file is larger than %d bytes", name, maxFileBytes)
	}
	r := newReader()
	r.Read(name, data)
	if err := yamlfile.Join(r.Problems); err != nil {
		return nil, err
	}
	t := &Table{catalogs: map[string]catalog{}}
	for deployment, models := range r.models {
		t.catalogs[deployment] = newCatalog(models)
	}
	return t, nil
}

// reader collects the entries and the problems of a file.
type reader struct {
	*yamlfile.Reader
	models map[string]map[string]*model // by deployment and name
}

func newReader() *reader {
	r := &reader{models: map[string]map[string]*model{}}
	r.Reader = form.NewReader(r.entry, func() *yamlfile.Reader { return newReader().Reader })
	return r
}

func (r *reader) entry(n *yaml.Node, path string) {
	f, ok := r.Mapping(n, path, entryFields...)
	if !ok {
		return
	}
	deployment := r.Text(f, "deployment", false)
	if r.models[deployment] == nil {
		r.models[deployment] = map[string]*model{}
	}
	if f.Values["tools"] != nil && !slices.ContainsFunc(entryFields, func(name string) bool {
		return f.Values[name] != nil && name != "tools" && name != "deployment"
	}) {
		if r.models[deployment][""] != nil {
			r.Refuse(f.PosOf("tools"), f.At("tools"), "repeated",
				"one entry without a model per deployment")
		}
		r.models[deployment][""] = &model{tools: r.tools(f)}
		return
	}
	m := r.model(f)
	problems := len(r.Problems)
	name := r.Text(f, "model", true)
	switch {
	case len(r.Problems) > problems:
	case name == "" || strings.Contains(strings.TrimSuffix(name, "*"), "*"):
		r.Refuse(f.PosOf("model"), f.At("model"), budget.Quote(name),
			"a model name, or a prefix followed by *")
	case r.models[deployment][name] != nil:
		r.Refuse(f.PosOf("model"), f.At("model"), budget.Quote(name),
			"each model at most once per deployment")
	default:
		r.models[deployment][name] = m
	}
}
