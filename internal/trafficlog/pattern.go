package trafficlog

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// maxAttempts bounds the ends of fields that one match tries, and with them its backtracking.
const maxAttempts = 2 * maxFields

// variable matches $NAME, ${NAME} and ${NAME:TYPE}. Names that commas separate share a value.
var variable = regexp.MustCompile(`\$(?:(\w+)|\{([^{}:]+)(?::(\w*))?\})`)

// pattern describes a line in the syntax of nginx's log_format. Matching does not allocate.
type pattern struct {
	start  string // the literal before the first field
	fields []patternField
}

// patternField is a variable of a pattern, and the literal that follows it.
type patternField struct {
	fieldType
	cells   []int
	literal string
	token   bool // it ends at white space, unless it is quoted, in brackets or a list
}

// compile parses a pattern. The cell of each field is its index in names, to which it is added.
func compile(text string, names *[]string) (p pattern, err error) {
	text = strings.ReplaceAll(text, `\t`, "\t")
	literals, variables := variable.Split(text, -1), variable.FindAllStringSubmatch(text, -1)
	if len(variables) == 0 || len(variables) > maxFields {
		return p, fmt.Errorf("has %d fields: want 1 to %d, each written as $NAME", len(variables),
			maxFields)
	}
	p.start = literals[0]
	for i, v := range variables {
		name, f := v[1]+v[2], patternField{literal: literals[i+1]}
		if f.literal == "" && i+1 < len(variables) {
			return p, fmt.Errorf("has no text between %s and %s: write them as one field", v[0],
				variables[i+1][0])
		}
		var known bool
		if f.fieldType, known = findFieldType(name, v[3]); !known {
			return p, fmt.Errorf("has the type %q: want text, word, number, address or endpoint", v[3])
		}
		switch spaced := f.literal == "" || f.literal[0] == ' '; {
		case strings.HasSuffix(literals[i], `"`) && strings.HasPrefix(f.literal, `"`):
			f.lazy, f.length = false, nil
		case spaced:
			f.token = !f.lazy && f.length == nil
		case f.check == nil:
			f.lazy = f.literal[0] != '\t'
		case v[3] != "file":
			f.length = nil
		}
		for name := range strings.SplitSeq(name, ",") {
			if name != "_" {
				f.cells = append(f.cells, intern(names, name))
			}
		}
		p.fields = append(p.fields, f)
	}
	return p, nil
}

func mustCompile(names *[]string, texts ...string) []pattern {
	patterns := make([]pattern, len(texts))
	for i, text := range texts {
		var err error
		if patterns[i], err = compile(text, names); err != nil {
			panic(fmt.Sprintf("trafficlog: the pattern %s %v", text, err))
		}
	}
	return patterns
}

// intern returns the index of a name in a list, to which it adds a new name.
func intern(names *[]string, name string) int {
	if !slices.Contains(*names, name) {
		*names = append(*names, name)
	}
	return slices.Index(*names, name)
}

// match matches the start of text, and returns the rest. It sets cells only if it succeeds.
func (p *pattern) match(text []byte, cells [][]byte) (rest []byte, ok bool) {
	if text, ok = cutLiteral(text, p.start); !ok {
		return nil, false
	}
	attempts := maxAttempts
	return matchFields(p.fields, text, cells, &attempts)
}

func matchFields(fields []patternField, text []byte, cells [][]byte, attempts *int) ([]byte, bool) {
	f := &fields[0]
	for end := f.end(text, 0); end >= 0 && *attempts > 0; end = f.end(text, end+1) {
		*attempts--
		rest, ok := cutLiteral(text[end:], f.literal)
		if !ok {
			continue
		}
		value := text[:end]
		if f.token {
			value = unwrapToken(value)
		}
		if f.check != nil {
			value, ok = f.check(value)
		}
		if ok && len(fields) > 1 {
			rest, ok = matchFields(fields[1:], rest, cells, attempts)
		}
		if ok {
			for _, cell := range f.cells {
				cells[cell] = value
			}
			return rest, true
		}
		if !f.lazy {
			break
		}
	}
	return nil, false
}

// end returns the first position from an offset on at which the field may end, or -1.
func (f *patternField) end(text []byte, from int) int {
	switch {
	case from > len(text) || from > 0 && (f.token || f.length != nil):
		return -1
	case f.token:
		return tokenLength(text)
	case f.length != nil:
		return f.length(text)
	case f.literal == "":
		return len(text)
	case f.literal[0] == '"':
		return quoteIndex(text, from)
	case f.literal[0] == ' ':
		return from + wordLength(text[from:])
	}
	if i := bytes.IndexByte(text[from:], f.literal[0]); i >= 0 {
		return from + i
	}
	return -1
}

// cutLiteral removes a literal from the start of text. A space in it matches any white space.
func cutLiteral(text []byte, literal string) (rest []byte, ok bool) {
	for i := range len(literal) {
		switch c := literal[i]; {
		case c == ' ' && i > 0 && literal[i-1] == ' ':
		case c == ' ' && len(text) > 0 && isBlank(text[0]):
			text = skipBlanks(text)
		case len(text) > 0 && text[0] == c:
			text = text[1:]
		default:
			return nil, false
		}
	}
	return text, true
}
