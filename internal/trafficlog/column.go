package trafficlog

import (
	"encoding/binary"
	"strconv"
	"unicode/utf8"

	"github.com/leased-io/leased/internal/textfile"
)

// lengthBytes precede each packed value.
const lengthBytes = 4

// column says how to get a selected field from the cells of one file.
type column struct {
	cells   []int // summed if sum is set; otherwise the first one with a value applies
	sum     bool
	clean   func([]byte) []byte
	number  bool
	invalid *lineError
	seen    bool // the file is known to have the field
}

func (s *source) addColumn(f Field) (err error) {
	fields, clean := resolve(s.Fields, f.Name)
	c := column{sum: len(fields) > 1, clean: clean, number: f.Number, seen: fields != nil,
		invalid: &lineError{cause: printable(f.Name) + " is negative or not a number"}}
	if fields == nil && s.isJSON() { // it may appear after the sample
		fields = []string{f.Name, "labels." + f.Name}
	}
	c.cells, err = s.indexes(fields)
	s.columns = append(s.columns, c)
	return err
}

// learnDecimalMark shows the sample's numbers to the number parser, so that a later 1,234.5
// explains an earlier 1,234.
func (s *source) learnDecimalMark() {
	for lines := s.in.scanSample(s.split); lines.Scan(); {
		cells, _ := s.parser.parse(lines.record(), lines.line)
		for _, c := range s.columns {
			for _, i := range c.cells {
				if c.number {
					s.scratch, _ = s.numbers.append(s.scratch[:0], cellAt(cells, i))
				}
			}
		}
	}
}

// packValues sets s.values to the selected values, each preceded by its length.
func (s *source) packValues(cells [][]byte) *lineError {
	s.values = s.values[:0]
	for i := range s.columns {
		c, start := &s.columns[i], len(s.values)
		s.values = binary.LittleEndian.AppendUint32(s.values, 0)
		var problem *lineError
		if c.sum {
			problem = s.appendSum(c, cells)
		} else {
			problem = s.appendValue(c, cells)
		}
		if problem != nil {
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

func (s *source) appendValue(c *column, cells [][]byte) *lineError {
	var value []byte
	for _, i := range c.cells {
		if value = cellAt(cells, i); len(value) > 0 {
			c.seen = true
			break
		}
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

// appendSum appends the sum of the column's cells, or nothing if all are empty.
func (s *source) appendSum(c *column, cells [][]byte) *lineError {
	start, sum, found := len(s.values), int64(0), false
	for _, i := range c.cells {
		if problem := s.appendNumber(c, cellAt(cells, i)); problem != nil {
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
