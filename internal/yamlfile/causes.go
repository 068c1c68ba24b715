package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// thousands is a number whose commas part fields, since it stands between braces.
var thousands = regexp.MustCompile(
	`\{[^}"]*:\s*(\d{1,3}(?:,\d{3})+|\$\d{1,3}(?:,\d{3})+(?:\.\d+)?)\s*[,}]`)

// explain replaces what the YAML library and the reader found in lines that have something in them
// which does not look like what it is.
func (r *Reader) explain(data []byte, found []*ParseError) []*ParseError {
	causes := map[int]*ParseError{}
	first, line, last := 0, 0, 0
	for _, p := range found {
		last = max(last, p.Line)
	}
	for text := range bytes.Lines(data) {
		if line++; line > last {
			break
		}
		if column, why := r.cause(string(text[:min(len(text), maxExplained)])); why != "" {
			causes[line] = r.at(line, column).Problem(errors.New(why))
			if first == 0 {
				first = line
			}
		}
	}
	if len(causes) == 0 {
		return found
	}
	var explained []*ParseError
	told := map[int]bool{}
	tell := func(line int) {
		if !told[line] {
			explained, told[line] = append(explained, causes[line]), true
		}
	}
	for _, p := range found {
		_, ofField := errors.AsType[*FieldError](p)
		switch {
		case causes[p.Line] != nil:
			tell(p.Line)
		case !ofField && first <= p.Line:
			tell(first) // the library noticed it later
		default:
			explained = append(explained, p)
		}
	}
	return explained
}

// HasLookalike reports whether text has a character that pasting often brings along: an invisible
// one, a non-standard space, or a typographic quote. A Reader names that character in place of any
// problem in its line.
func HasLookalike(text string) bool {
	return strings.ContainsFunc(text, isInvisible) || strings.ContainsFunc(text, isTypographicQuote)
}

func isInvisible(c rune) bool { return c != ' ' && unicode.In(c, unicode.Zs, unicode.Cf) }

func isTypographicQuote(c rune) bool { return unicode.In(c, unicode.Pi, unicode.Pf) }

// maxExplained is how much of a line is looked at for the cause of a problem, in bytes.
const maxExplained = 4096

// cause returns what a line has that looks like something else, and the column.
func (f *Form) cause(text string) (column int, why string) {
	if at := strings.Index(text, " #"); at >= 0 {
		text = text[:at]
	}
	text = strings.TrimRight(text, " \t\r\n")
	switch start := strings.TrimSpace(text); {
	case strings.HasPrefix(start, "#"):
		return 0, ""
	case strings.HasPrefix(start, "```"):
		return 1, "``` is a Markdown code fence: remove this line"
	case strings.HasPrefix(start, "//"):
		return 1, "// does not start a comment in YAML: use #"
	}
	indented := true
	for _, c := range text {
		column++
		switch {
		case c == '\t' && indented:
			return column, "found a tab: indent YAML with spaces only"
		case isInvisible(c):
			return column, fmt.Sprintf("%U is an invisible or non-standard space character: use "+
				"a plain space", c)
		case isTypographicQuote(c):
			return column, fmt.Sprintf(`%c is a typographic quote: use " or '`, c)
		}
		indented = indented && (c == ' ' || c == '-')
	}
	if m := f.joined.FindStringSubmatchIndex(text); m != nil {
		return utf8.RuneCountInString(text[:m[3]]) + 1, fmt.Sprintf("missing space after the "+
			"colon: %s: %.40s", text[m[2]:m[3]], text[m[4]:m[5]])
	}
	if m := thousands.FindStringSubmatchIndex(text); m != nil {
		number := text[m[2]:m[3]]
		return utf8.RuneCountInString(text[:m[2]]) + 1, fmt.Sprintf("%s: the comma ends the value "+
			"here: use %s", number, strings.ReplaceAll(number, ",", "_"))
	}
	return 0, ""
}
