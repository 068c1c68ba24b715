package yamlfile

import (
	"regexp"
	"strings"
)

// Form is what files of one kind have in common.
type Form struct {
	list     string // the field whose items are read; empty: see NewDocumentForm
	maxBytes int
	joined   *regexp.Regexp // a field without the blank that makes it one
}

// NewForm returns a form of files whose list has a name, such as "budgets". fields are the names of
// all fields below it, and maxBytes is the largest size of a file.
func NewForm(list string, maxBytes int, fields ...string) *Form {
	return &Form{list: list, maxBytes: maxBytes,
		joined: joinedFields(append([]string{list}, fields...))}
}

// joinedFields matches one of the fields without a space after its colon.
func joinedFields(fields []string) *regexp.Regexp {
	return regexp.MustCompile(`(?:^[ -]*|[{,]\s*)(` + strings.Join(fields, "|") + `):([^\s,}]+)`)
}
