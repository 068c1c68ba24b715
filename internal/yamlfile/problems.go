package yamlfile

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/errtext"
)

// FieldError is a value that is not allowed.
type FieldError = budget.FieldError

// ParseError is one problem of a file, and where it is.
type ParseError struct {
	// Line and Column count from 1. Both are 0 for a problem of the file as a whole.
	Line, Column int
	// Err is a *FieldError, or a message about the YAML.
	Err error
	// File is the file's name, if it is known.
	File string

	advice string // replaces the text of Err, unless it is empty
}

// Error returns the position and the problem in one line, such as "4:15:
// budgets[0].limits[0].amount: -1 is not allowed; use 0..9007199254740992". The file's name comes
// first, if there is one.
func (e *ParseError) Error() string {
	text := cmp.Or(e.advice, errtext.Reword(e.Err.Error()))
	if e.Line > 0 {
		text = fmt.Sprintf("%d:%d: %s", e.Line, e.Column, text)
		if e.File != "" {
			return e.File + ":" + text
		}
	}
	if e.File != "" {
		return e.File + ": " + text
	}
	return text
}

// Unwrap returns Err.
func (e *ParseError) Unwrap() error { return e.Err }

// Place is where something is in a file. Line and Column are 0 for the file as a whole.
type Place struct {
	File         string
	Line, Column int
}

// String returns the place as errors begin with it.
func (p Place) String() string {
	if p.File == "" {
		return fmt.Sprintf("%d:%d", p.Line, p.Column)
	}
	return fmt.Sprintf("%s:%d:%d", p.File, p.Line, p.Column)
}

// Problem returns an error that is there.
func (p Place) Problem(err error) *ParseError {
	return &ParseError{File: p.File, Line: p.Line, Column: p.Column, Err: err}
}

// maxShown is how many problems of one kind are told. A mistake in a template is in every budget
// that was made of it.
const maxShown = 10

// problems are all those of some files.
type problems []*ParseError

// Join returns problems as one error whose text has ten of a kind. It returns nil if there are
// none.
func Join(found []*ParseError) error {
	if len(found) == 0 {
		return nil
	}
	return problems(found)
}

// Unwrap returns each problem.
func (ps problems) Unwrap() []error {
	all := make([]error, len(ps))
	for i, p := range ps {
		all[i] = p
	}
	return all
}

// Error has a line for each problem, for up to maxShown of a kind, and then says how many more
// there are.
func (ps problems) Error() string {
	of := map[string]int{}
	var kinds, lines []string
	for _, p := range ps {
		kind := kindOf(p)
		if of[kind]++; of[kind] == 1 {
			kinds = append(kinds, kind)
		}
		if of[kind] <= maxShown && len(kinds) <= maxShown {
			lines = append(lines, p.Error())
		}
	}
	more := 0
	for i, kind := range kinds {
		switch {
		case i >= maxShown:
			more += of[kind]
		case of[kind] > maxShown:
			lines = append(lines, fmt.Sprintf("and %d more of %s", of[kind]-maxShown, kind))
		}
	}
	if more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more of other kinds", more))
	}
	return strings.Join(lines, "\n")
}

// index is what differs in the paths of one field of many budgets.
var index = regexp.MustCompile(`\[\d+\]|"[^"]*"`)

// kindOf names what many problems have in common: the field, or the message.
func kindOf(p *ParseError) string {
	text := p.Err.Error()
	if fe, ok := errors.AsType[*FieldError](p); ok {
		text = fe.Field
	}
	if kind := index.ReplaceAllString(text, "[]"); kind != "[]" {
		return kind
	}
	return "the top-level fields" // an unknown one has only its quoted name as a path
}
