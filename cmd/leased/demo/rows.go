package demo

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

const (
	// maxRow bounds what is read for one request, in bytes. Lines of traces that list the blocks of a
	// prompt have some ten thousand.
	maxRow = 1 << 20
	// maxTitles is how many lines may stand above the header of a table.
	maxTitles = 20
	// maxNames bounds the columns of a table.
	maxNames = 1000
)

// rows are the requests of a file. next returns io.EOF after the last one.
type rows interface{ next() (recorded, error) }

var (
	_ rows = (*table)(nil)
	_ rows = (*objects)(nil)
)

// ration ends the reading of a row that does not end.
type ration struct {
	io.Reader
	left int
}

// errRow is returned for a row that is too long.
var errRow = fmt.Errorf("a row is longer than %d bytes: the file is not a recording, or a quote "+
	"is not closed", maxRow)

func (r *ration) Read(p []byte) (int, error) {
	if r.left <= 0 {
		return 0, errRow
	}
	n, err := r.Reader.Read(p[:min(len(p), r.left)])
	r.left -= n
	return n, err
}

// openRows finds out what a text is.
func openRows(text *bufio.Reader) (rows, error) {
	head, err := text.Peek(peeked)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	start := bytes.TrimLeft(head, " \t\r\n")
	if list := bytes.HasPrefix(start, []byte("[")); list || bytes.HasPrefix(start, []byte("{")) {
		in := &ration{Reader: text}
		return &objects{in: in, dec: json.NewDecoder(in), list: list}, nil
	}
	return openTable(text, head)
}

// table reads rows of columns that are parted by a sign.
type table struct {
	header
	in    *ration
	csv   *csv.Reader
	above int // lines above the header
}

// openTable looks for the header among the first lines, and for the sign that parts its columns.
func openTable(text *bufio.Reader, head []byte) (*table, error) {
	var first error
	above := 0
	for line := range bytes.Lines(head) {
		if above == maxTitles {
			break
		}
		for _, comma := range ",;\t|" {
			fields, err := newCSV(bytes.NewReader(line), comma).Read()
			if err != nil || len(fields) > maxNames {
				continue
			}
			h, err := findColumns(slices.Clone(fields))
			if err == nil {
				for range above {
					if _, err := text.ReadSlice('\n'); err != nil {
						return nil, err
					}
				}
				in := &ration{Reader: text, left: maxRow}
				t := &table{header: h, in: in, csv: newCSV(in, comma), above: above}
				_, err := t.csv.Read()
				return t, err
			}
			if first == nil {
				first = fmt.Errorf("line %d: %w", above+1, err)
			}
		}
		above++
	}
	if first == nil {
		first = errors.New("the file is empty")
		if len(head) > 0 {
			first = errors.New("the file is neither a table with a header nor JSON")
		}
	}
	return nil, first
}

func newCSV(r io.Reader, comma rune) *csv.Reader {
	c := csv.NewReader(r)
	c.Comma, c.FieldsPerRecord, c.ReuseRecord = comma, -1, true
	c.TrimLeadingSpace = comma != '\t'
	return c
}

func (t *table) next() (recorded, error) {
	for {
		t.in.left = maxRow
		fields, err := t.csv.Read()
		if err != nil {
			if wrong, ok := errors.AsType[*csv.ParseError](err); ok {
				wrong.Line += t.above
				wrong.StartLine += t.above
			}
			return recorded{}, err
		}
		if strings.Join(fields, "") == "" { // as spreadsheets leave them
			continue
		}
		line, _ := t.csv.FieldPos(0)
		r := recorded{what: "line", number: line + t.above, names: t.names, unit: t.unit}
		for c, at := range t.at {
			if at >= len(fields) {
				return recorded{}, fmt.Errorf("line %d: %.60q has %d columns, and %s is column %d", r.number,
					strings.Join(fields, ", "), len(fields), t.names[c], at+1)
			}
			r.columns[c] = fields[at]
		}
		return r, nil
	}
}

// objects reads a JSON object for each request: one after the other, or in a list.
type objects struct {
	header
	in   *ration
	dec  *json.Decoder
	list bool
	n    int
}

func (o *objects) next() (recorded, error) {
	o.in.left = maxRow
	if o.list && o.n == 0 {
		if _, err := o.dec.Token(); err != nil {
			return recorded{}, o.wrong(err)
		}
	}
	if o.list && !o.dec.More() {
		return recorded{}, io.EOF
	}
	o.n++
	var object map[string]json.RawMessage
	if err := o.dec.Decode(&object); err != nil {
		if errors.Is(err, io.EOF) && !o.list {
			return recorded{}, io.EOF
		}
		return recorded{}, o.wrong(err)
	}
	if err := o.learn(object); err != nil {
		return recorded{}, fmt.Errorf("object %d: %w", o.n, err)
	}
	r := recorded{what: "object", number: o.n, names: o.names, unit: o.unit}
	for c, name := range o.names {
		var text string
		if json.Unmarshal(object[name], &text) != nil {
			text = string(object[name]) // a number, or what no request has
		}
		r.columns[c] = text
	}
	return r, nil
}

// learn finds the names of the fields, which are the same in all objects as a rule.
func (o *objects) learn(object map[string]json.RawMessage) (err error) {
	for _, name := range o.names {
		if object[name] == nil {
			names := slices.Sorted(maps.Keys(object))
			o.header, err = findColumns(names[:min(len(names), maxNames)])
			return err
		}
	}
	return nil
}

func (o *objects) wrong(err error) error {
	if errors.Is(err, errRow) {
		return err
	}
	return fmt.Errorf("object %d: not JSON: %w", o.n, err)
}
