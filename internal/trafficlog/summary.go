package trafficlog

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
)

// Bounds of a Summary.
const (
	maxCauses       = 32 // further causes are counted as "other"
	maxExamples     = 3  // for each cause
	maxExampleBytes = 160
	maxNotes        = 20
)

// Summary describes what a Reader has read. Text from the logs has no control characters.
type Summary struct {
	// Records counts the records that Next returned and the caller did not reject.
	Records int64 `json:"records"`
	// Unreadable is the sum of the counts of Problems.
	Unreadable int64     `json:"unreadable"`
	Problems   []Problem `json:"problems,omitempty"`
	// Notes are assumptions that the user should check.
	Notes []string `json:"notes,omitempty"`
	// Resolution is a minute or a second if no time is more precise, and otherwise 0.
	Resolution time.Duration `json:"-"`
}

// Problem counts the lines that were left out for one cause.
type Problem struct {
	Cause    string    `json:"cause"`
	Count    int64     `json:"count"`
	Examples []Example `json:"examples"`
}

// Example is one of the first lines with a problem.
type Example struct {
	File string `json:"file"`
	Line int64  `json:"line"`
	Text string `json:"text"` // the value at fault, or the start of the line
}

// HintError is an error that an option can fix.
type HintError struct{ Cause, Hint string }

func (e *HintError) Error() string { return e.Cause + ": " + e.Hint }

// lineError says why a line has no record. All are allocated in advance, because a log may have
// millions of unreadable lines.
type lineError struct {
	cause string
	hint  string // shown if the error ends the reading
	fatal bool   // the file is ambiguous, so that skipping such lines would distort the result
}

// errSkip marks a line that is not meant to be a request, such as a header. It is not counted.
var errSkip = &lineError{cause: "not a request"}

// at returns e as an error that ends the reading.
func (e *lineError) at(file string, line int64, text []byte) error {
	cause := fmt.Sprintf("%s:%d: %s (%s)", file, line, e.cause, excerpt(text))
	if e.hint == "" {
		return errors.New(cause)
	}
	return &HintError{cause, e.hint}
}

func (s *Summary) count(cause, file string, line int64, text []byte) {
	find := func(p Problem) bool { return p.Cause == cause }
	i := slices.IndexFunc(s.Problems, find)
	if i < 0 && len(s.Problems) >= maxCauses {
		cause = "other"
		i = slices.IndexFunc(s.Problems, find)
	}
	if i < 0 {
		i = len(s.Problems)
		s.Problems = append(s.Problems, Problem{Cause: cause})
	}
	p := &s.Problems[i]
	s.Unreadable++
	if p.Count++; p.Count <= maxExamples {
		p.Examples = append(p.Examples, Example{file, line, excerpt(text)})
	}
}

func (s *Summary) note(text string) {
	if len(s.Notes) < maxNotes && !slices.Contains(s.Notes, text) {
		s.Notes = append(s.Notes, text)
	}
}

func excerpt(text []byte) string {
	if len(text) > maxExampleBytes {
		return printable(string(text[:maxExampleBytes])) + "..."
	}
	return printable(string(text))
}

// printable replaces the characters that a terminal would interpret.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return ' '
		case !unicode.IsPrint(r):
			return unicode.ReplacementChar
		}
		return r
	}, text)
}
