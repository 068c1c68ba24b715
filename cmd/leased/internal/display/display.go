// Package display formats text for terminals: escaping, column widths and tables.
package display

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/leased-io/leased/internal/errtext"
)

// File is a stream with a file descriptor.
type File interface{ Fd() uintptr }

// IsTerminal reports whether a stream is an interactive terminal. /dev/null is not one.
func IsTerminal(stream any) bool {
	file, ok := stream.(File)
	return ok && os.Getenv("TERM") != "dumb" && term.IsTerminal(int(file.Fd()))
}

// Escape replaces control characters and other unprintable ones, which names from files may
// contain, with escape sequences.
func Escape(text string) string {
	if strings.IndexFunc(text, unprintable) < 0 && utf8.ValidString(text) {
		return text
	}
	var b strings.Builder
	for _, r := range text {
		if unprintable(r) {
			quoted := strconv.QuoteRuneToASCII(r)
			b.WriteString(quoted[1 : len(quoted)-1])
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

func unprintable(r rune) bool { return r != '\n' && r != '\t' && !unicode.IsPrint(r) }

// EscapeWriter applies Escape to everything that is written.
type EscapeWriter struct{ io.Writer }

func (w EscapeWriter) Write(text []byte) (int, error) {
	if _, err := io.WriteString(w.Writer, Escape(string(text))); err != nil {
		return 0, err
	}
	return len(text), nil
}

// ErrorLines formats an error for users, with one line for each problem.
func ErrorLines(err error) []string {
	text := strings.ReplaceAll(err.Error(), "leased: ", "") // the client's prefix; a line has its own
	text = errtext.Reword(text)
	lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' })
	for i := range lines {
		lines[i] = Escape(strings.TrimSpace(lines[i]))
	}
	return lines
}

// OneLine formats an error as one line. Its problems are separated by semicolons.
func OneLine(err error) string { return strings.Join(ErrorLines(err), "; ") }

// Count returns a number with its noun, such as "1 budget" or "2 budgets".
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
