package budgetfile

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/yamlfile"
)

// MaxFileBytes is the maximum size of a budget file, in bytes. It fits 10,000 budgets of four
// limits, with each field on its own line.
const MaxFileBytes = 8 << 20

var budgetFile = newBudgetForm()

func newBudgetForm() *yamlfile.Form {
	form := yamlfile.NewForm("budgets", MaxFileBytes, slices.Concat(budgetFieldNames, limitFieldNames,
		[]string{"share", "by", "guaranteed", "reserved", "plan", "blocked", "blocked_for", "for",
			"hours", "days", "survive", "percent"})...)
	form.Hints = &yamlfile.Hints{Homes: fieldHomes(), Examples: map[string]string{
		"metric": "requests", "budgets": "[{name: api, limits: [...]}]",
		"limits": "[{metric: requests, amount: 100, per: 1m}]"}}
	return form
}

// ParseError is one error in a budget file, with its position. Parse leaves File empty.
type ParseError = yamlfile.ParseError

// File is a budget file that was read into memory.
type File struct {
	Name string // used in error messages
	Data []byte
}

// Parse parses a budget file, which is YAML of the form
//
//	budgets:
//	  - name: chat
//	    keyed: true            # default: false
//	    limits:
//	      - {metric: requests, amount: 100, per: 1m}
//	      - {metric: tokens, amount: 30_000, per: 1m, kind: window}
//	      - {metric: tokens, amount: 9_000_000, align: month, zone: Europe/Berlin}
//	      - {amount: $500, align: month}  # implies the metric microdollars
//	    mode: shadow           # or leased, strict; default: leased
//	    degraded: {share: 20}  # or closed, open; default: closed
//	    unlimited: [hits]      # default: none
//
// A budget can also have a parent, a key made of several labels, cost weights, and fair sharing
// among tenants:
//
//	budgets:
//	  - name: team
//	    key: "{org}/{team}"    # instead of keyed, which means "{key}"
//	    parent: org            # requests are also charged to its limits
//	    limits:
//	      - {metric: tokens, amount: 30_000, per: 1m}
//	    weights:
//	      tokens: {input_tokens: 1, output_tokens: 5}
//	    sharing: {by: user, weights: {batch: 1}, guaranteed: {web: 20}, reserved: 10}
//
// A keyed budget can have plans, and settings for individual keys, which ParseFiles returns:
//
//	plans:
//	  pro: [{metric: tokens, amount: 300_000}]
//	keys:                    # or keys_file: tenants.csv
//	  acme: {plan: pro}
//	  spam: {blocked: true}
//	history: {hours: 48, days: 62, keys: 100_000}
//
// Parse returns the budgets in canonical form, in file order. Multiple YAML documents in one file
// are treated as one. The file may be UTF-8, or UTF-16 with a byte-order mark.
//
// Parse is strict, so that a typo cannot become a policy. It rejects unknown and duplicate fields,
// duplicate names, aliases, tags, a file without budgets, and ambiguous numbers and periods (see
// ParseAmount and ParsePer). The error joins all problems, each a *ParseError, and its message
// lists up to ten of each kind. Parsing of a large file stops after a thousand errors.
func Parse(data []byte) ([]budget.Budget, error) {
	files, err := ParseFiles(File{Data: data})
	if err != nil {
		return nil, err
	}
	return files.Budgets, nil
}

// Parsed holds the budgets of one or more files, with their source positions.
type Parsed struct {
	Budgets []budget.Budget // in canonical form, in file order
	// Keys has the canonical key settings of each budget with a keys field, in file order. KeyFields
	// has the settings that they define, which is KeyAll for a keys field.
	Keys      map[string][]budget.KeySettings
	KeyFields map[string]budget.KeyFields
	// KeysFiles has the path of each budget's keys_file, joined to the directory of its budget file.
	// ParseFiles does not read these files, so their budgets have no entry in Keys.
	KeysFiles map[string]string
	// Warnings describes the settings that are valid but have no effect, each with its position.
	Warnings []string
	sources  map[string]source
}

// ParseFiles parses several budget files as if they were one, like Parse. A budget's parent may be
// in another file, and each budget may be defined in only one file.
func ParseFiles(files ...File) (*Parsed, error) {
	return newFileReader().files(files...)
}

func newFileReader() *fileReader {
	r := &fileReader{named: map[string]yamlfile.Place{}, sources: map[string]source{},
		keys: map[string][]budget.KeySettings{}, keysFiles: map[string]string{}}
	again := func() *yamlfile.Reader { return newFileReader().Reader }
	r.Reader = budgetFile.NewReader(r.budget, again)
	return r
}

func (r *fileReader) files(files ...File) (*Parsed, error) {
	for _, f := range files {
		r.Read(f.Name, f.Data)
	}
	r.hierarchies()
	if err := Join(r.Problems); err != nil {
		return nil, err
	}
	fields := make(map[string]budget.KeyFields, len(r.keys))
	for name := range r.keys {
		fields[name] = budget.KeyAll
	}
	return &Parsed{Budgets: r.budgets, Keys: r.keys, KeyFields: fields, KeysFiles: r.keysFiles,
		Warnings: r.warnings, sources: r.sources}, nil
}

// Written returns the named budget with its limits in file order. The field paths in its errors use
// that order.
func (p *Parsed) Written(name string) budget.Budget { return p.sources[name].written }

// Place adds the position of the field in its file to an error that was found in the named budget
// after parsing.
func (p *Parsed) Place(name string, problem *budget.FieldError) *ParseError {
	from := p.sources[name]
	at, ok := from.places[problem.Field]
	if !ok {
		at = from.places[""]
	}
	return at.Problem(&budget.FieldError{Field: from.path + "." + problem.Field, Value: problem.Value,
		Allowed: problem.Allowed})
}

// Join combines errors into one, whose message lists up to ten of each kind. It returns nil if
// there are none.
func Join(found []*ParseError) error { return yamlfile.Join(found) }
