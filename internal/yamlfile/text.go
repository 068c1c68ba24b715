package yamlfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"unicode/utf8"

	utf "golang.org/x/text/encoding/unicode"
)

// text8 returns the text of a file as UTF-8 without a byte-order mark.
func (r *Reader) text8(data []byte) ([]byte, *ParseError) {
	if len(data) > r.maxBytes {
		return nil, r.at(0, 0).Problem(&FieldError{Field: "file",
			Value: fmt.Sprintf("%d bytes or more", len(data)), Allowed: fmt.Sprintf("0..%d", r.maxBytes)})
	}
	if bytes.HasPrefix(data, []byte("\x1f\x8b")) || bytes.HasPrefix(data, []byte("\x28\xb5\x2f\xfd")) {
		return nil, r.at(0, 0).Problem(errors.New("the file is compressed: decompress it first"))
	}
	// Without a mark, the first letter tells, as YAML 1.2 has it: it is ASCII.
	from := utf.UTF8BOM
	switch {
	case bytes.HasPrefix(data, []byte{0xff, 0xfe}), len(data) > 1 && data[0] != 0 && data[1] == 0:
		from = utf.UTF16(utf.LittleEndian, utf.UseBOM)
	case bytes.HasPrefix(data, []byte{0xfe, 0xff}), len(data) > 1 && data[0] == 0 && data[1] != 0:
		from = utf.UTF16(utf.BigEndian, utf.UseBOM)
	case !utf8.Valid(data):
		return r.otherEncoding(data)
	}
	text, err := from.NewDecoder().Bytes(data)
	if err != nil {
		return nil, r.at(0, 0).Problem(fmt.Errorf("the encoding is neither UTF-8 nor UTF-16: %w", err))
	}
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) {
		text = withoutPairs(text)
	}
	return withoutVersion(text), nil
}

// escape is an escape sequence of JSON: two of them that make one character, or any other.
var escape = regexp.MustCompile(
	`\\(?:u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}|.)`)

// withoutPairs returns JSON with the characters that it has pairs of escape sequences for. YAML has
// no pairs.
func withoutPairs(text []byte) []byte {
	return escape.ReplaceAllFunc(text, func(found []byte) []byte {
		if len(found) == 2 {
			return found
		}
		var character string
		_ = json.Unmarshal([]byte(`"`+string(found)+`"`), &character) // which is a text of JSON
		return []byte(character)
	})
}

// otherEncoding refuses a file that is no UTF-8, and says where. In comments it does not matter.
func (r *Reader) otherEncoding(data []byte) ([]byte, *ParseError) {
	line := 0
	for text := range bytes.Lines(data) {
		line++
		column := 1
		for rest := text; len(rest) > 0; column++ {
			c, n := utf8.DecodeRune(rest)
			if c == '#' && (column == 1 || text[len(text)-len(rest)-1] == ' ') {
				break
			}
			if c == utf8.RuneError && n == 1 {
				return nil, r.at(line, column).Problem(fmt.Errorf("byte 0x%X is not valid UTF-8: save the "+
					"file as UTF-8; it may use a legacy encoding, such as Windows-1252", rest[0]))
			}
			rest = rest[n:]
		}
	}
	return withoutVersion(bytes.ToValidUTF8(data, []byte(string(utf8.RuneError)))), nil
}

// version is the directive that says which YAML a file is. The library takes 1.1 only, and reads
// what these files need of 1.2.
var version = regexp.MustCompile(`(?m)^%(YAML 1\.\d+[ \t]*(?:#.*)?\r?$)`)

// withoutVersion makes a comment of the directive.
func withoutVersion(text []byte) []byte {
	if !bytes.Contains(text, []byte("%YAML")) {
		return text
	}
	return version.ReplaceAll(text, []byte("#$1"))
}

// compact is a field between braces without a blank after its colon. To YAML, {amount:5} has a
// field "amount:5" without a value.
var compact = regexp.MustCompile(`([{,]\s*[\w.-]+:)([^\s:])`)

// withBlanks returns a file with blanks after the colons of its fields, if it has no problem only
// then: it can mean nothing else.
func (r *Reader) withBlanks(data []byte) []byte {
	found := r.scan(data)
	if err := found.run(); err != nil || !found.joined {
		return data
	}
	spaced := compact.ReplaceAll(data, []byte("$1 $2"))
	reads := func(text []byte) bool {
		trial := r.again()
		trial.most, trial.PieceTokens = 0, r.PieceTokens
		return trial.documents(text) == nil && len(trial.Problems) == 0
	}
	if len(spaced) == len(data) || reads(data) || !reads(spaced) {
		return data
	}
	return spaced
}
