package trafficlog

import (
	"encoding/binary"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/leased-io/leased/internal/textfile"
)

// lengthBytes precede each packed value.
const lengthBytes = 4

// column says how to get a selected field from the cells of one file.
type column struct {
	cells   []int   // the first one with a value applies
	parts   [][]int // like cells; summed if cells has no value
	clean   func([]byte) []byte
	number  bool
	invalid *lineError
	seen    bool // the file is known to have the field
}

func (s *source) addColumn(f Field) (err error) {
	c := column{number: f.Number, seen: s.has(f.Name),
		invalid: &lineError{cause: printable(f.Name) + " is negative or not a number"}}
	if c.cells, c.clean, err = s.locate(f.Name); err != nil {
		return err
	}
	if s.canSum(f.Name) {
		for _, name := range tokenParts {
			cells, _, err := s.locate(name)
			if err != nil {
				return err
			}
			c.parts = append(c.parts, cells)
		}
	}
	s.columns = append(s.columns, c)
	return nil
}

// locate returns the cells that may have a field. A table has at most one. JSON objects may each
// use another alias, even one that the sample does not have.
func (s *source) locate(name string) (cells []int, clean func([]byte) []byte, err error) {
	fields, standard := resolve(s.Fields, name)
	switch {
	case !s.isJSON():
		fields = fields[:min(len(fields), 1)]
	case fields == nil:
		fields = []string{name, "labels." + name}
	}
	if s.Format == FormatJSON {
		fields = append(fields, strings.Fields(standard.aliases)...)
	}
	if standard.name == "" && IsAddressField(name) {
		standard.clean = firstAddress
	}
	cells, err = s.indexes(fields)
	return cells, standard.clean, err
}

// learnDecimalMark shows the sample's numbers to the number parser, so that a later 1,234.5
// explains an earlier 1,234.
func (s *source) learnDecimalMark() {
	var numeric []int
	for _, c := range s.columns {
		if c.number {
			numeric = slices.Concat(numeric, c.cells, slices.Concat(c.parts...))
		}
	}
	for lines := s.in.scanSample(s.split); len(numeric) > 0 && lines.Scan(); {
		cells, _ := s.parser.parse(lines.record(), lines.line)
		for _, i := range numeric {
			s.scratch, _ = s.numbers.append(s.scratch[:0], cellAt(cells, i))
		}
	}
}

// packValues sets s.values to the selected values, each preceded by its length.
func (s *source) packValues(cells [][]byte) *lineError {
	s.values = s.values[:0]
	for i := range s.columns {
		c, start := &s.columns[i], len(s.values)
		s.values = binary.LittleEndian.AppendUint32(s.values, 0)
		if problem := s.appendValue(c, cells); problem != nil {
			return problem
		}
		size := uint32(len(s.values) - start - lengthBytes) //nolint:gosec // maxLineBytes
		binary.LittleEndian.PutUint32(s.values[start:], size)
	}
	return nil
}

func unpackValues(values [][]byte, packed []byte) {
	for i := range values {
		end := lengthBytes + binary.LittleEndian.Uint32(packed)
		values[i], packed = packed[lengthBytes:end:end], packed[end:]
	}
}

func firstValue(cells [][]byte, indexes []int) []byte {
	for _, i := range indexes {
		if value := cellAt(cells, i); len(value) > 0 {
			return value
		}
	}
	return nil
}

func (s *source) appendValue(c *column, cells [][]byte) *lineError {
	value := firstValue(cells, c.cells)
	if value != nil {
		c.seen = true
	} else if c.parts != nil {
		return s.appendSum(c, cells)
	}
	if c.clean != nil {
		value = c.clean(value)
	}
	if c.number {
		return s.appendNumber(c, value)
	}
	if string(value) != "-" {
		s.values = appendUTF8(s.values, value)
	}
	return nil
}

func (s *source) appendNumber(c *column, value []byte) (problem *lineError) {
	if string(value) == "-" || len(value) == 0 && s.gateway != nil {
		s.values = append(s.values, '0')
		return nil
	}
	if s.values, problem = s.numbers.append(s.values, value); problem != nil {
		s.fault = value
	}
	if problem == errNumber {
		return c.invalid
	}
	return problem
}

// appendSum appends the sum of the column's parts, or nothing if all are empty.
func (s *source) appendSum(c *column, cells [][]byte) *lineError {
	start, sum, found := len(s.values), int64(0), false
	for _, part := range c.parts {
		if problem := s.appendNumber(c, firstValue(cells, part)); problem != nil {
			return problem
		}
		text := s.values[start:]
		if countDigits(text) < len(text) || len(text) > maxDigits {
			return errTokens
		}
		s.values, sum, found = s.values[:start], sum+atoi(text), found || len(text) > 0
	}
	if found {
		s.values = strconv.AppendInt(s.values, sum, 10)
	}
	return nil
}

// appendUTF8 appends text, which is in Windows-1252 unless it is valid UTF-8. Each value is judged
// alone, because a log contains whatever bytes its clients sent.
func appendUTF8(dst, text []byte) []byte {
	if utf8.Valid(text) {
		return append(dst, text...)
	}
	return textfile.AppendWindows1252(dst, text)
}
