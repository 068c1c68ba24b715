package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
)

// Bounds of what a file holds, beside its size.
const (
	// maxValues bounds the texts, lists and mappings of a file, and the lines of comments: 10,000
	// budgets of four limits fit.
	maxValues = 500_000
	// maxTokens bounds the tokens of one item. A budget with all that it may have has some 5,000.
	maxTokens = 20_000
	// maxTableTokens bounds the tokens of an item with plans or keys: some 25,000 keys with a plan.
	maxTableTokens = 200_000
	// pieceTokens is from how many tokens on a piece of a file ends with the item that is read.
	pieceTokens = 10_000
)

// scan parts a file into pieces of some hundred items, before the YAML library sees it. The library
// holds all tokens of what may be a key, and all values of a document, at 150 to 200 bytes each.
//
// It walks over the tokens as the library does. It has to be right about files of the form only: of
// others, it may take fewer tokens than there are.
type scan struct {
	form *Form
	text []byte
	at   int // the index of what is next
	line int // the index at which its line begins

	depth  int  // the number of open brackets
	dashes int  // how many are before this in a row
	comma  bool // the last token is a comma
	list   list // the first of the document, which is the one of its items
	values int
	joined bool // a plain text between brackets has a colon in it

	atLeast int // how many tokens a piece has
	tokens  int
	item    int  // the number of the token that begins the item
	from    int  // where that is
	tables  bool // the item has plans or keys
	cuts    []cut
}

// list says where the items of a list begin: after how many brackets or, of one without any, in
// which column.
type list struct {
	found         bool
	depth, column int
}

// cut is where a piece begins: at an item.
type cut struct {
	at, token    int
	line, column int    // in the file, from 1
	before       string // what makes a document of the piece
	after        string // and of the one before
}

// closing has the brackets that the list of the items may lie in: its own, and that of the file.
const closing = "]}"

// inFile returns where in the file a place of the piece is.
func (c cut) inFile(line, column int) (int, int) {
	if strings.HasSuffix(c.before, "\n") {
		return c.line + line - 2, column
	}
	if line == 1 {
		column += c.column - 1 - len(c.before)
	}
	return c.line + line - 1, column
}

func (r *Reader) scan(text []byte) *scan {
	return &scan{form: r.Form, text: text, atLeast: r.PieceTokens}
}

// run scans all of the text, or up to where the library stops because of its depth.
func (s *scan) run() error {
	s.cuts = []cut{{line: 1, column: 1}}
	for s.at < len(s.text) && s.depth <= maxDepth && s.dashes <= maxDepth {
		s.next()
		if s.values > maxValues {
			return &FieldError{Field: "file", Value: strconv.Itoa(s.values) + " values or more",
				Allowed: "0.." + strconv.Itoa(maxValues)}
		}
		if s.form.isDocument() { // it has no items
			continue
		}
		if s.tokens-s.item > maxTableTokens {
			return errors.New("YAML: the entry that starts here is too long: move its keys to a " +
				"keys_file, or check for an unclosed bracket")
		}
		if s.tokens-s.item > maxTokens && !s.tables {
			return fmt.Errorf("YAML: the entry that starts here is too long for one of the %s: check for "+
				"an unclosed bracket", s.form.list)
		}
	}
	return nil
}

// pieces returns each piece as a text of its own, and where it begins.
func (s *scan) pieces() iter.Seq2[cut, []byte] {
	return func(yield func(cut, []byte) bool) {
		for i, c := range s.cuts {
			end, after := len(s.text), ""
			if i+1 < len(s.cuts) {
				end, after = s.cuts[i+1].at, s.cuts[i+1].after
			}
			if !yield(c, slices.Concat([]byte(c.before), s.text[c.at:end], []byte(after))) {
				return
			}
		}
	}
}

// next takes a token, or what is between two.
func (s *scan) next() {
	c := s.text[s.at]
	switch {
	case c == '\n' || c == '\r':
		s.at++
		s.line, s.dashes = s.at, 0
		return
	case c == ' ' || c == '\t':
		s.at++
		return
	case c == '#':
		s.comment()
		return
	case s.at == s.line && s.isMark():
		if c == '-' && s.depth == 0 {
			s.begin(s.at, "")
		}
		s.at += 3
		s.values++
		s.list = list{}
		return
	}
	s.tokens++
	comma := false
	switch {
	case c == '[' || c == '{':
		s.open(c)
	case (c == ']' || c == '}') && s.depth > 0:
		s.at++
		s.depth--
	case c == ',' && s.depth > 0:
		s.at++
		comma = true
	case c == '-' && s.isBlank(s.at+1):
		s.dash()
	case c == ':', c == '?' && s.isBlank(s.at+1):
		s.at++
	default:
		s.scalar(c)
	}
	s.comma = comma
}

// isMark reports whether a document starts or ends here.
func (s *scan) isMark() bool {
	rest := s.text[s.at:]
	return (bytes.HasPrefix(rest, []byte("---")) || bytes.HasPrefix(rest, []byte("..."))) &&
		s.isBlank(s.at+3)
}

// comment takes the rest of a line.
func (s *scan) comment() {
	if s.isFirst() {
		s.values++
	}
	if n := bytes.IndexAny(s.text[s.at:], "\r\n"); n >= 0 {
		s.at += n
		return
	}
	s.at = len(s.text)
}

// open takes an opening bracket. After a comma, it may begin an item.
func (s *scan) open(c byte) {
	s.values++
	if s.comma && c == '{' && s.depth > 0 && s.list == (list{found: true, depth: s.depth}) {
		s.begin(s.at, strings.Repeat("{", s.depth-1)+s.form.list+": [")
	}
	s.at++
	s.depth++
	if c == '[' && !s.list.found && s.depth <= len(closing) {
		s.list = list{found: true, depth: s.depth}
	}
}

// dash takes the sign of an item. It may begin one of the form.
func (s *scan) dash() {
	s.values++
	if s.depth == 0 {
		s.dashes++
		here := list{found: true, column: s.at - s.line}
		switch {
		case !s.list.found:
			s.list = here
		case s.list == here && s.isFirst():
			s.begin(s.line, s.form.list+":\n")
		}
	}
	s.at++
}

// begin notes that an item begins, and a piece if the last one is long enough.
func (s *scan) begin(at int, before string) {
	s.item, s.from, s.tables = s.tokens, at, false
	last := s.cuts[len(s.cuts)-1]
	if s.tokens-last.token < s.atLeast || s.form.isDocument() {
		return
	}
	line, column := s.place(at)
	s.cuts = append(s.cuts, cut{at, s.tokens, line, column, before, closing[:s.depth]})
}

// place returns the line and column of what comes after the last cut.
func (s *scan) place(at int) (line, column int) {
	last := s.cuts[len(s.cuts)-1]
	lines := bytes.ReplaceAll(s.text[last.at:at], []byte("\r\n"), []byte("\n"))
	n := bytes.Count(lines, []byte("\n")) + bytes.Count(lines, []byte("\r"))
	if n == 0 {
		return last.line, last.column + len([]rune(string(lines)))
	}
	return last.line + n, 1 + len([]rune(string(lines[bytes.LastIndexAny(lines, "\r\n")+1:])))
}

// scalar takes a text, a tag, an anchor or an alias. One without quotes ends with its line here.
func (s *scan) scalar(c byte) {
	start := s.at
	s.values++
	s.at++
	switch c {
	case '"', '\'':
		s.quoted(c)
	case '!', '&', '*':
		for !s.isBlank(s.at) {
			s.at++
		}
	default:
		s.plain()
	}
	name := bytes.Trim(s.text[start:s.at], `"' `)
	s.tables = s.tables || string(name) == "keys" || string(name) == "plans"
}

func (s *scan) quoted(quote byte) {
	for ; s.at < len(s.text) && s.text[s.at] != quote; s.at++ {
		switch c := s.text[s.at]; {
		case c == '\\' && quote == '"':
			s.at++
		case c == '\n' || c == '\r':
			s.line = s.at + 1
		}
	}
	s.at = min(s.at+1, len(s.text))
}

func (s *scan) plain() {
	for ; s.at < len(s.text); s.at++ {
		switch c := s.text[s.at]; c {
		case '\n', '\r':
			return
		case '#':
			if s.isBlank(s.at - 1) {
				return
			}
		case ':':
			if s.isBlank(s.at + 1) {
				return
			}
			s.joined = s.joined || s.depth > 0
		case ',', '[', ']', '{', '}':
			if s.depth > 0 {
				return
			}
		}
	}
}

// isBlank reports whether a blank, a line end or the end of the text is at an index.
func (s *scan) isBlank(at int) bool {
	return at >= len(s.text) || slices.Contains([]byte(" \t\r\n"), s.text[at])
}

// isFirst reports whether only blanks are before the next token in its line.
func (s *scan) isFirst() bool {
	return len(bytes.TrimLeft(s.text[s.line:s.at], " \t")) == 0
}
