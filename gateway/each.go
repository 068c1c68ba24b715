package gateway

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"unicode"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/accountkey"
)

// Each selects the request attributes that identify an account in a keyed budget. The zero Each
// selects none.
type Each struct {
	sources [budget.MaxLabels]labelSource // an array keeps Each comparable
	count   int
}

// labelSource says where the value of one label comes from.
type labelSource struct {
	label  string // empty for the plain key
	kind   string // fromKey, fromModel or fromHeader
	header string
}

const (
	fromKey    = "key"
	fromModel  = "model"
	fromHeader = "header"
)

// unknownValue replaces a missing label value, so that such requests are limited too.
const unknownValue = "unknown"

// ParseEach parses key, model, or header:NAME. For a budget with a key template, it parses a list
// that assigns one of these to each label, such as org=header:X-Org,team=header:X-Team.
func ParseEach(text string) (Each, error) {
	var e Each
	var err error
	if strings.HasPrefix(text, "{") {
		return Each{}, fmt.Errorf("%q is not allowed: give each label of the template a source, as in "+
			"org=header:X-Org,team=header:X-Team", text)
	}
	if !strings.Contains(text, "=") {
		if e.sources[0], err = parseSource(text); err != nil {
			return Each{}, err
		}
		e.count = 1
		return e, nil
	}
	for item := range strings.SplitSeq(text, ",") {
		label, source, assigned := strings.Cut(strings.TrimSpace(item), "=")
		if !assigned || label == "" {
			return Each{}, fmt.Errorf("%q has no label: use LABEL=key, LABEL=model or "+
				"LABEL=header:NAME", item)
		}
		if e.count == len(e.sources) {
			return Each{}, fmt.Errorf("%q has too many labels: use at most %d", text, len(e.sources))
		}
		if err := (budget.Labels{{Name: label, Value: unknownValue}}).Validate(); err != nil {
			return Each{}, err
		}
		if e.sources[e.count], err = parseSource(source); err != nil {
			return Each{}, err
		}
		e.sources[e.count].label = label
		e.count++
	}
	if _, err := e.parseTemplate(); err != nil {
		return Each{}, fmt.Errorf("%q is not allowed; use %w", text, err)
	}
	return e, nil
}

func parseSource(text string) (labelSource, error) {
	kind, header, hasHeader := strings.Cut(text, ":")
	switch {
	case (kind == fromKey || kind == fromModel) && !hasHeader:
		return labelSource{kind: kind}, nil
	case kind == fromHeader && header != "" && !strings.ContainsFunc(header, invalidInHeaderName):
		return labelSource{kind: kind, header: http.CanonicalHeaderKey(header)}, nil
	}
	return labelSource{}, fmt.Errorf("%q is not allowed; use key, model or header:NAME", text)
}

func invalidInHeaderName(c rune) bool {
	return c > unicode.MaxASCII || c != '-' && c != '_' && !unicode.IsLetter(c) && !unicode.IsDigit(c)
}

// String returns the form that ParseEach accepts.
func (e Each) String() string {
	var items []string
	for _, s := range e.list() {
		item := s.kind
		if s.header != "" {
			item += ":" + s.header
		}
		if s.label != "" {
			item = s.label + "=" + item
		}
		items = append(items, item)
	}
	return strings.Join(items, ",")
}

// Template returns the key template that joins e's labels with slashes, such as {org}/{team}. It is
// {key} for a single unnamed attribute, and the zero Template for the zero Each.
func (e Each) Template() budget.Template {
	t, _ := e.parseTemplate() // only the zero Each fails
	return t
}

// ForTemplate gives a single unnamed attribute the label of a key template that has only one, so
// that header:X-Team fits the template {team}. In all other cases it returns e.
func (e Each) ForTemplate(t budget.Template) Each {
	if labels := t.Labels(); e.count == 1 && e.sources[0].label == "" && len(labels) == 1 &&
		labels[0] != labelKey {
		e.sources[0].label = labels[0]
	}
	return e
}

func (e Each) parseTemplate() (budget.Template, error) {
	var parts []string
	for _, s := range e.list() {
		parts = append(parts, "{"+s.name()+"}")
	}
	return budget.ParseTemplate(strings.Join(parts, "/"))
}

func (e Each) list() []labelSource { return e.sources[:e.count] }

// name returns the name of the label.
func (s labelSource) name() string { return cmp.Or(s.label, "key") }

// sourceOf returns the source of a label, and false if e has none.
func (e *Each) sourceOf(label string) (labelSource, bool) {
	for _, s := range e.sources[:e.count] {
		if s.name() == label {
			return s, true
		}
	}
	return labelSource{}, false
}

// labelsOf returns the labels of a request, except for those of the model, and whether the request
// has a value for each.
func (e Each) labelsOf(r *http.Request) (labels map[string]string, complete bool) {
	if e.count == 0 {
		return nil, true
	}
	labels, complete = make(map[string]string, e.count), true
	for _, s := range e.list() {
		labels[s.name()] = s.valueOf(r)
		complete = complete && (labels[s.name()] != "" || s.kind == fromModel)
	}
	return labels, complete
}

func (s labelSource) valueOf(r *http.Request) string {
	switch s.kind {
	case fromKey:
		u := *r.URL
		return accountkey.APIKey(dialect.TakeKey(r.Header.Clone(), &u))
	case fromHeader:
		value := accountkey.PlainHeader(s.header, r.Header.Get(s.header))
		if budget.ValidateKey(true, value) == nil {
			return value
		}
	}
	return ""
}
