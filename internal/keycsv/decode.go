package keycsv

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

const utf8BOM = "\xef\xbb\xbf"

var (
	newlines = strings.NewReplacer("\r\n", "\n", "\r", "\n")
	// bareFormula matches the cell ="007" without the outer quotes that CSV requires.
	bareFormula = regexp.MustCompile(`(?m)(^|[,;\t])="(\w[\w.+-]*)"`)
)

// decode returns a file as UTF-8 with \n line endings. With an error, line is its line or 0.
func decode(data []byte) (text string, line int, err error) {
	starts := func(prefix string) bool { return bytes.HasPrefix(data, []byte(prefix)) }
	var from encoding.Encoding
	switch {
	case len(data) > MaxFileBytes:
		return "", 0, fmt.Errorf("the file is larger than %d MiB: split it", MaxFileBytes>>20)
	case starts("PK\x03\x04"), starts("\xd0\xcf\x11\xe0"):
		return "", 0, errors.New("the file is a workbook or a ZIP archive: save the sheet as CSV")
	case starts("\x1f\x8b"), starts("\x28\xb5\x2f\xfd"):
		return "", 0, errors.New("the file is compressed: decompress it first")
	case starts("\xff\xfe"), len(data) > 1 && data[0] != 0 && data[1] == 0:
		from = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)
	case starts("\xfe\xff"), len(data) > 1 && data[0] == 0 && data[1] != 0:
		from = unicode.UTF16(unicode.BigEndian, unicode.UseBOM)
	case utf8.Valid(data):
	case hasMultibyteUTF8(data):
		text = newlines.Replace(string(data))
		return "", lineAt(text, strings.IndexRune(text, utf8.RuneError)),
			errors.New("the file mixes UTF-8 with another encoding: save it as UTF-8")
	default:
		from = charmap.Windows1252
	}
	if from != nil {
		if data, err = from.NewDecoder().Bytes(data); err != nil {
			return "", 0, err
		}
	}
	text = newlines.Replace(strings.TrimPrefix(string(data), utf8BOM))
	bad := strings.IndexByte(text, 0)
	if bad < 0 && from != nil {
		bad = strings.IndexRune(text, utf8.RuneError)
	}
	if bad >= 0 {
		return "", lineAt(text, bad),
			errors.New("the file is not UTF-8, UTF-16 or Windows-1252 text: save it as UTF-8")
	}
	if strings.Contains(text, `="`) {
		text = bareFormula.ReplaceAllString(text, `$1"=""$2"""`)
	}
	return text, 0, nil
}

// hasMultibyteUTF8 reports whether data has a valid UTF-8 sequence for a non-ASCII character. Text
// in Windows-1252 almost never does.
func hasMultibyteUTF8(data []byte) bool {
	for len(data) > 0 {
		_, size := utf8.DecodeRune(data)
		if size > 1 {
			return true
		}
		data = data[size:]
	}
	return false
}

// lineAt returns the number of the line that contains a byte offset.
func lineAt(text string, offset int) int { return 1 + strings.Count(text[:offset], "\n") }
