package yamlfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"unicode/utf8"

	"github.com/leased-io/leased/internal/textfile"
)

// text8 returns the text of a file as UTF-8 without a byte-order mark, if it is within the bounds
// of size and values.
func (r *Reader) text8(data []byte) ([]byte, *ParseError) {
	if len(data) > r.maxBytes {
		return nil, r.at(0, 0).Problem(&FieldError{Field: "file",
			Value: fmt.Sprintf("%d bytes or more", len(data)), Allowed: fmt.Sprintf("0..%d", r.maxBytes)})
	}
	if kind := textfile.Detect(data); kind == textfile.Gzip || kind == textfile.Zstd {
		return nil, r.at(0, 0).Problem(errors.New("the file is compressed: decompress it first"))
	}
	text := textfile.Decode(data)
	if bytes.IndexByte(text, 0) >= 0 {
		return nil, r.at(0, 0).Problem(textfile.ErrNUL)
	}
	if err := checkValues(text); err != nil {
		return nil, r.at(0, 0).Problem(err)
	}
	if !utf8.Valid(text) {
		return r.otherEncoding(text)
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
	if !hasJoinedColon(data) {
		return data
	}
	spaced := compact.ReplaceAll(data, []byte("$1 $2"))
	reads := func(text []byte) bool {
		trial := r.again()
		trial.most = 0
		return trial.documents(text) == nil && len(trial.Problems) == 0
	}
	if len(spaced) == len(data) || checkValues(spaced) != nil || reads(data) || !reads(spaced) {
		return data
	}
	return spaced
}

// hasJoinedColon reports whether a word ends in a colon that no blank follows. It is much faster
// than compact.
func hasJoinedColon(text []byte) bool {
	for i := 1; i+1 < len(text); i++ {
		if text[i] == ':' && isWordByte(text[i-1]) && text[i+1] > ' ' {
			return true
		}
	}
	return false
}
