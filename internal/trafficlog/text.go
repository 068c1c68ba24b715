package trafficlog

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/internal/textfile"
)

// maxUnknownWords bounds a prefix that is not in the table of prefixes.
const maxUnknownWords = 16

var errLineNumber = &lineError{cause: "a line number precedes the client address",
	hint: "run grep without -n"}

// lineFormat is a format that patterns describe.
type lineFormat struct {
	name     string
	patterns []pattern
	fields   []string // the names of the cells
	optional []int    // the cells of the tokens that may follow a pattern
	mismatch *lineError
	// builtIn patterns are specific enough to be found after an unknown prefix, and before further
	// fields.
	builtIn bool
}

func newLineFormat(name, product, optional string, patterns ...string) *lineFormat {
	f := &lineFormat{name: name, builtIn: true,
		mismatch: &lineError{cause: "not " + product + " access log line", hint: formatHint}}
	f.patterns = mustCompile(&f.fields, patterns...)
	for field := range strings.FieldsSeq(optional) {
		f.optional = append(f.optional, intern(&f.fields, field))
	}
	return f
}

// customFormat returns the format of Options.Pattern.
func customFormat(text string) (*lineFormat, error) {
	f := &lineFormat{name: "pattern", mismatch: &lineError{cause: "line does not match --pattern"}}
	p, err := compile(strings.TrimSpace(text), &f.fields)
	if err != nil {
		return nil, fmt.Errorf("--pattern %w", err)
	}
	f.patterns = []pattern{p}
	return f, nil
}

// match reports whether a line matches one of the first n patterns, and sets cells if it does.
func (f *lineFormat) match(line []byte, n int, cells [][]byte) bool {
	for i := range f.patterns[:min(n, len(f.patterns))] {
		if rest, ok := f.patterns[i].match(line, cells); ok {
			if f.matchOptional(rest, cells) {
				return true
			}
			clear(cells)
		}
	}
	return false
}

// matchOptional reads the tokens after a pattern, and ignores those that have no name.
func (f *lineFormat) matchOptional(text []byte, cells [][]byte) bool {
	if len(text) > 0 && (!isBlank(text[0]) || !f.builtIn) {
		return false
	}
	for _, cell := range f.optional {
		if text = skipBlanks(text); len(text) == 0 {
			break
		}
		n := tokenLength(text)
		if n < 0 {
			return false
		}
		if cells[cell] = unwrapToken(text[:n]); text[0] == '"' && f.fields[cell] == "extra1" {
			// nginx's format "main" has X-Forwarded-For here.
			forwarded := &cells[slices.Index(f.fields, "forwarded_for")]
			if v := cells[cell]; string(v) == "-" && *forwarded == nil || LooksLikeIP(firstAddress(v)) {
				*forwarded = v
			}
		}
		text = text[n:]
	}
	return true
}

// findFormat returns the first of the formats that matches a line, or nil. It sets cells.
func findFormat(formats []*lineFormat, line []byte, u *unwrapper, cells [][]byte) *lineFormat {
	clear(cells)
	u.layers, u.time[0] = u.layers[:0], nil
	for _, f := range formats {
		n := 1
		if u.unused {
			n = len(f.patterns)
		}
		if f.builtIn && u.envelope == nil && f.match(line, n, cells) {
			return f
		}
	}
	for range maxUnknownWords {
		for _, layer := range slices.Backward(u.unwrap(line)) {
			for _, f := range formats {
				if f.match(layer, len(f.patterns), cells) {
					return f
				}
			}
		}
		line = skipBlanks(line[wordLength(line):])
		if len(line) == 0 || !formats[0].builtIn || u.envelope != nil {
			break
		}
	}
	return nil
}

// textParser parses the lines of a lineFormat.
type textParser struct {
	format    *lineFormat
	unwrapper *unwrapper
	w3c       *w3cHeader // nil for other formats
	cells     [][]byte
	unescaped []byte
}

// textLayout lists the fields that occur in the sample.
func textLayout(in *input, f *lineFormat, u *unwrapper) layout {
	p := &textParser{format: f, unwrapper: u, cells: make([][]byte, len(f.fields))}
	if f.name == FormatW3C {
		p.w3c = &w3cHeader{}
	}
	l := layout{File{in.name, f.name, nil}, p, textfile.ScanLines, u}
	var seen [maxFields]bool
	prefixed := false
	for lines := in.scanSample(textfile.ScanLines); lines.Scan(); {
		cells, _ := p.parse(lines.record(), lines.line)
		prefixed = prefixed || cells != nil && len(u.layers) > 1
		for i, cell := range cells[:min(len(cells), maxFields)] {
			if cell != nil && !seen[i] {
				seen[i], l.Fields = true, append(l.Fields, f.fields[i])
			}
		}
	}
	u.unused = !prefixed
	return l
}

func (p *textParser) index(field string) int { return slices.Index(p.format.fields, field) }

func (p *textParser) parse(line []byte, number int64) ([][]byte, *lineError) {
	if p.w3c != nil {
		return p.parseW3C(line, number)
	}
	line = bytes.Trim(line, " \r")
	if findFormat([]*lineFormat{p.format}, line, p.unwrapper, p.cells) == nil {
		return nil, p.mismatch(line)
	}
	if bytes.IndexByte(line, '\\') >= 0 {
		p.unescaped = p.unescaped[:0]
		for i, cell := range p.cells {
			if start := len(p.unescaped); bytes.IndexByte(cell, '\\') >= 0 {
				p.unescaped = appendUnescaped(p.unescaped, cell)
				p.cells[i] = p.unescaped[start:]
			}
		}
	}
	return p.cells, nil
}

func (p *textParser) mismatch(line []byte) *lineError {
	line = p.unwrapper.payload(line)
	if n := countDigits(line); hasLineNumber(line[:wordLength(line)]) &&
		p.format.match(line[n+1:], 1, p.cells) {
		return errLineNumber
	}
	return p.format.mismatch
}
