package trafficlog

import (
	"bytes"
	"slices"
	"strings"

	"github.com/leased-io/leased/internal/textfile"
)

// envelopeMembers is the number of members that an envelope needs: see envelope.
const envelopeMembers = 3

// requestFieldNames has the normalized aliases of the fields method, path and status.
var requestFieldNames = func() map[string]bool {
	names := map[string]bool{}
	for _, row := range standardFields {
		if row.name == "method" || row.name == "path" || row.name == "status" {
			for alias := range strings.FieldsSeq(row.aliases) {
				names[normalize(alias)] = true
			}
		}
	}
	return names
}()

func isRequestField(name string) bool { return requestFieldNames[normalize(name)] }

// census counts the lines of a sample that look like each format.
type census struct {
	lines, objects int
	messages       int // objects with a prefix or an envelope, and without request fields
	enveloped      int // objects that are the whole line of an envelope
	inner, outer   fieldSet
	matches        map[*lineFormat]int
	w3c            bool
	first          string // an excerpt of the first line
}

// fieldSet collects the fields of JSON objects.
type fieldSet struct {
	layout
	seen map[string]bool
}

func (s *fieldSet) add(object []byte) {
	if s.seen == nil {
		s.seen = map[string]bool{}
	}
	s.addFields(object, "", s.seen)
}

func (c *census) hasText() bool { return c.w3c || len(c.matches) > 0 }

// hasTimeOnlyInEnvelope reports whether the envelopes are requests with a nested JSON message: they
// have a time field and fields of their own, and the nested objects have no time field.
func (c *census) hasTimeOnlyInEnvelope(timeField string) bool {
	return c.enveloped == c.objects && len(c.outer.Fields) > envelopeMembers &&
		timeFields(c.inner.Fields, timeField) == nil && timeFields(c.outer.Fields, timeField) != nil
}

func takeCensus(in *input, formats []*lineFormat, u *unwrapper) census {
	c := census{matches: map[*lineFormat]int{}}
	var cells [][]byte
	for _, f := range formats {
		cells = append(cells, make([][]byte, max(0, len(f.fields)-len(cells)))...)
	}
	for lines := in.scanSample(textfile.ScanLines); lines.Scan() && !c.w3c; {
		line := bytes.TrimSpace(lines.record())
		if len(line) == 0 {
			continue
		}
		if c.lines++; c.lines == 1 {
			c.first = excerpt(line)
		}
		if payload := u.payload(line); bytes.HasPrefix(payload, []byte("{")) {
			if objectEnd(payload) == len(payload) {
				c.addObject(payload, u.layers[:len(u.layers)-1])
			}
		} else if bytes.HasPrefix(payload, []byte(w3cFields)) {
			c.w3c = true
		} else if f := findFormat(formats, withoutLineNumber(line, payload), u, cells); f != nil {
			c.matches[f]++
		}
	}
	return c
}

// addObject counts an object. Outer has the layers of its line that contain it.
func (c *census) addObject(object []byte, outer [][]byte) {
	if c.objects++; len(outer) == 0 {
		return
	}
	var own fieldSet
	own.add(object)
	if !slices.ContainsFunc(own.Fields, isRequestField) {
		c.messages++
	}
	if envelope := outer[len(outer)-1]; envelope[0] == '{' {
		c.enveloped++
		c.inner.add(object)
		c.outer.add(envelope)
	}
}

// countTimedRows counts the rows of a CSV sample that have a date or a number in the time column.
func countTimedRows(in *input, l layout) (n int) {
	p := l.parser.(*csvParser)
	choices := timeFields(l.Fields, p.timeField)
	if choices == nil {
		return 0
	}
	column := slices.Index(l.Fields, choices[len(choices)-1][0])
	for rows := in.scanSample(l.split); rows.Scan(); {
		cells, _ := p.parse(rows.record(), rows.line)
		cell := cellAt(cells, column)
		if _, isNumber := checkNumber(cell); isNumber || isDate(string(cell)) {
			n++
		}
	}
	return n
}

// withoutLineNumber lets the output of grep -n be detected, so that its error names the cause.
func withoutLineNumber(line, payload []byte) []byte {
	if hasLineNumber(payload[:wordLength(payload)]) {
		return payload[countDigits(payload)+1:]
	}
	return line
}
