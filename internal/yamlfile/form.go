package yamlfile

import (
	"regexp"
	"strings"
)

// Form is what files of one kind have in common.
type Form struct {
	Hints *Hints // may be nil

	list     string // the field whose items are read; empty: see NewDocumentForm
	maxBytes int
	joined   *regexp.Regexp // a field without the blank that makes it one
}

// Hints has text for error messages, by field name.
type Hints struct {
	// Homes says where to move a field that is at the wrong level, such as "into an item of limits".
	Homes map[string]string
	// Examples has a valid value for required lists and texts.
	Examples map[string]string
}

func (f *Form) hints() Hints {
	if f.Hints == nil {
		return Hints{}
	}
	return *f.Hints
}

// NewForm returns a form of files whose list has a name, such as "budgets". fields are the names of
// all fields below it, and maxBytes is the largest size of a file.
func NewForm(list string, maxBytes int, fields ...string) *Form {
	return &Form{list: list, maxBytes: maxBytes,
		joined: joinedFields(append([]string{list}, fields...))}
}

// withExample adds the example of a field, if there is one, to a description of its values.
func (f *Form) withExample(name, allowed string) string {
	if example := f.hints().Examples[name]; example != "" {
		return allowed + ", such as " + example
	}
	return allowed
}

// joinedFields matches one of the fields without a space after its colon.
func joinedFields(fields []string) *regexp.Regexp {
	return regexp.MustCompile(`(?:^[ -]*|[{,]\s*)(` + strings.Join(fields, "|") + `):([^\s,}]+)`)
}
