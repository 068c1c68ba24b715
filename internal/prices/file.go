package prices

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	files "github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/yamlfile"
	"github.com/leased-io/leased/core/budget"
)

// maxFileBytes bounds a price file. It has room for about ten thousand models.
const maxFileBytes = 1 << 20

var (
	tokenFields = []string{"input", "output", "cache_read", "cache_write", "cache_write_1h",
		"audio_input", "audio_output"}
	entryFields = slices.Concat([]string{"model"}, tokenFields,
		[]string{"audio_minute", "web_search", "long_context"})
	tierFields = slices.Concat([]string{"above"}, tokenFields)

	form = yamlfile.NewForm("prices", maxFileBytes, slices.Concat(entryFields, tierFields)...)

	// decimal matches a price. It excludes exponents, which are typical of prices per single token.
	decimal = regexp.MustCompile(`^(\d{1,6})(?:\.(\d{1,6})0*)?$`)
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
	t := &Table{exact: map[string]*model{}}
	for name, m := range r.models {
		if prefix, isPattern := strings.CutSuffix(name, "*"); isPattern {
			t.patterns = append(t.patterns, pattern{prefix, m})
		} else {
			t.exact[name] = m
		}
	}
	slices.SortFunc(t.patterns,
		func(a, b pattern) int { return cmp.Compare(len(b.prefix), len(a.prefix)) })
	return t, nil
}

// reader collects the entries and the problems of a file.
type reader struct {
	*yamlfile.Reader
	models map[string]*model
}

func newReader() *reader {
	r := &reader{models: map[string]*model{}}
	r.Reader = form.NewReader(r.entry, func() *yamlfile.Reader { return newReader().Reader })
	return r
}

func (r *reader) entry(n *yaml.Node, path string) {
	f, ok := r.Mapping(n, path, entryFields...)
	if !ok {
		return
	}
	m := &model{audioMinute: r.price(f, "audio_minute", "minute", 0),
		webSearch: r.price(f, "web_search", "search", 0)}
	// Only a model that is billed by duration alone may omit its token prices.
	if f.Values["audio_minute"] == nil ||
		slices.ContainsFunc(tokenFields, func(name string) bool { return f.Values[name] != nil }) {
		m.standard = r.tokenPrices(f)
	}
	if tier := f.Values["long_context"]; tier != nil {
		r.longContext(m, tier, f.At("long_context"))
	}
	problems := len(r.Problems)
	name := r.Text(f, "model", true)
	switch {
	case len(r.Problems) > problems:
	case name == "" || strings.Contains(strings.TrimSuffix(name, "*"), "*"):
		r.Refuse(f.PosOf("model"), f.At("model"), budget.Quote(name),
			"a model name, or a prefix followed by *")
	case r.models[name] != nil:
		r.Refuse(f.PosOf("model"), f.At("model"), budget.Quote(name), "each model at most once")
	default:
		r.models[name] = m
	}
}

func (r *reader) longContext(m *model, n *yaml.Node, path string) {
	f, ok := r.Mapping(n, path, tierFields...)
	if !ok {
		return
	}
	m.long = r.tokenPrices(f)
	const allowed = "a number of input tokens, 1..1000000000"
	above, ok := r.Require(f, "above", allowed)
	if !ok {
		return
	}
	tokens, err := files.ParseAmount(above.Value)
	if !yamlfile.IsText(above) || err != nil || tokens < 1 || tokens > 1e9 {
		r.Refuse(r.Position(above), f.At("above"), yamlfile.Shown(above), allowed)
	}
	m.longAbove = int64(tokens)
}

// tokenPrices reads the token prices of a mapping. Cached and audio tokens cost as much as other
// tokens unless they have a price of their own, so they are never free by omission.
func (r *reader) tokenPrices(f yamlfile.Fields) tokenPrices {
	const unit = "million tokens"
	r.Require(f, "input", allowedPrice(unit))
	r.Require(f, "output", allowedPrice(unit))
	p := tokenPrices{input: r.price(f, "input", unit, 0), output: r.price(f, "output", unit, 0)}
	p.cacheRead = r.price(f, "cache_read", unit, p.input)
	p.cacheWrite = r.price(f, "cache_write", unit, p.input)
	p.cacheWriteHour = r.price(f, "cache_write_1h", unit, p.cacheWrite)
	p.audioInput = r.price(f, "audio_input", unit, p.input)
	p.audioOutput = r.price(f, "audio_output", unit, p.output)
	return p
}

// price reads a field in dollars and returns microdollars, or fallback if the field is missing.
func (r *reader) price(f yamlfile.Fields, name, unit string, fallback uint64) uint64 {
	n := f.Values[name]
	if n == nil {
		return fallback
	}
	parts := decimal.FindStringSubmatch(n.Value)
	if parts == nil || !yamlfile.IsText(n) {
		r.Refuse(r.Position(n), f.At(name), yamlfile.Shown(n), allowedPrice(unit))
		return 0
	}
	micro, _ := strconv.ParseUint(parts[1]+(parts[2] + "000000")[:6], 10, 64) // at most 12 digits
	return micro
}

func allowedPrice(unit string) string {
	return "dollars per " + unit + ", such as 2.50, below 1000000 and with at most 6 decimals"
}
