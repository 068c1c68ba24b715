// Package keycsv reads and writes the settings of a budget's keys as CSV.
//
// The reader accepts what spreadsheets save: commas, semicolons or tabs; UTF-8, UTF-16 or
// Windows-1252; title rows and empty rows; and columns in any order and letter case. It rejects a
// file as a whole if any row is invalid or ambiguous. The writer marks keys so that a spreadsheet
// neither evaluates nor converts them.
package keycsv

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/yamlfile"
)

const (
	// MaxFileBytes bounds a file. It fits a million rows with long keys and a few other columns.
	MaxFileBytes = 512 << 20
	// MaxKeys bounds the keys of a file, and with them the reader's memory.
	MaxKeys = 4_000_000
	// maxRowBytes bounds a row. It fits 32 cells of the largest size that Excel allows.
	maxRowBytes = 1 << 20
	// maxProblems is the number of errors after which reading stops.
	maxProblems = 100
	// minRounded is how many long numeric keys must all end in zeros for a file to count as rounded.
	// Random keys do so in at most one of 10,000 files.
	minRounded = 4
)

// Options configure ReadFrom.
type Options struct {
	Name      string // the file's name, for error messages
	KeyColumn string // the name of the column with the keys; empty means "key"
}

// File is the content of a CSV file.
type File struct {
	Keys    []budget.KeySettings // valid and canonical, each key once, in file order
	Fields  budget.KeyFields     // the settings that the file has columns for
	Ignored []string             // the names of unrelated columns
	// Warnings has a line for each ignored column whose name selects a limit.
	Warnings []string

	limits []budget.Selector // the limits that the file has columns for
}

// reader collects the keys and the errors of one file.
type reader struct {
	name      string
	keyColumn string
	budget    budget.Budget
	header    *header
	keys      []budget.KeySettings
	seen      map[string]position
	problems  []*yamlfile.ParseError
	// add takes a valid row. It returns the line of other settings for the same key, or 0.
	add func(k budget.KeySettings, line int) (conflictLine int)
	// long counts the keys that are long numbers, and rounded those of them that end in zeros.
	long, rounded, firstRoundedLine int
	// total sums the amounts of all rows so far, and subtotal those since the last summary row.
	total, subtotal sums
}

// position locates a key in reader.keys and in the file.
type position struct{ index, line int }

func newReader(b budget.Budget, o Options) *reader {
	r := &reader{name: o.Name, budget: b, seen: map[string]position{}, total: sums{},
		subtotal:  sums{},
		keyColumn: strings.ToLower(cmp.Or(trim(o.KeyColumn), columnKey))}
	r.add = r.keep
	return r
}

// ReadFrom parses the settings of keys of budget b. It stops early in a file of another kind, and
// holds the keys of a large file in memory only after it has validated all of them. The error joins
// the problems of the file, each a *yamlfile.ParseError whose Column is the number of the cell.
func ReadFrom(source io.Reader, b budget.Budget, o Options) (File, error) {
	file := newRereader(source)
	defer file.close()
	if file.size > MaxFileBytes {
		return File{}, yamlfile.Place{File: o.Name}.Problem(errTooLarge)
	}
	r, rows := newReader(b, o), 0
	r.read(file.fromStart(), func(line int, cells []string) bool {
		rows++
		return rows <= maxUncheckedRows && r.readRow(line, cells)
	})
	if rows > maxUncheckedRows {
		r = readLarge(file, b, o)
	}
	if len(r.problems) > 0 {
		return File{}, yamlfile.Join(r.problems)
	}
	f := File{Keys: r.keys, Ignored: r.header.ignored, Warnings: r.ignoredLimits()}
	for _, c := range r.header.columns {
		f.Fields |= c.field
		if c.field == budget.KeyOverrides {
			f.limits = append(f.limits, c.limit.Selector())
		}
	}
	return f, nil
}

// rowFunc takes the cells of a row, and reports whether reading continues.
type rowFunc func(line int, cells []string) bool

// read reads the header, and passes each further row to each.
func (r *reader) read(file io.Reader, each rowFunc) {
	if !r.budget.Keyed {
		r.fail(0, 0, fmt.Errorf("budget %s has no keys: set keyed: true", r.budget.Name))
		return
	}
	text := newDecoder(file)
	h, above := r.findHeader(text)
	if text.err != nil {
		r.fail(text.errLine, 0, text.err)
		return
	}
	if h == nil {
		r.fail(1, 0, fmt.Errorf("no header row: want a column named %s and one of %s, separated by "+
			"commas, semicolons or tabs", budget.Quote(r.keyColumn), r.settingColumns()))
		return
	}
	r.header = h
	for _, i := range slices.Sorted(maps.Keys(h.problems)) {
		r.fail(h.line, i, h.problems[i])
	}
	if len(h.columns) == 0 && len(r.problems) == 0 {
		hints := append([]string{r.settingColumns()}, r.ignoredLimits()...)
		r.fail(h.line, 0, fmt.Errorf("no column has a setting: want one of %s",
			strings.Join(hints, "; ")))
	}
	for i, title := range above {
		if r.isData(split(title, h.separator)) {
			r.fail(i+1, 0, fmt.Errorf("this row has a key's settings, but the header is below it in "+
				"line %d: move the header up", h.line))
		}
	}
	if len(r.problems) == 0 {
		r.readRows(text, each)
	}
	if r.long >= minRounded && r.rounded == r.long {
		r.fail(r.firstRoundedLine, h.key, fmt.Errorf("all %d keys with more than %d digits end in "+
			"zeros, so a spreadsheet has rounded them: %s", r.long, exactDigits, keepAsText))
	}
}

// isData reports whether a row has a key and a valid setting. Sorting a sheet can move such rows
// above the header, where they must not be skipped as titles.
func (r *reader) isData(cells []string) bool {
	filled := func(i int) bool { return i < len(cells) && trim(cells[i]) != "" }
	return filled(r.header.key) && slices.ContainsFunc(r.header.columns, func(c column) bool {
		return filled(c.index) && r.set(&budget.KeySettings{}, c, cells[c.index]) == nil
	})
}

// readRows reads the text after the header.
func (r *reader) readRows(text *decoder, each rowFunc) {
	in := newCSVReader(text, r.header.separator)
	in.ReuseRecord = true
	for {
		text.startRow()
		cells, err := in.Read()
		switch {
		case text.err != nil:
			r.fail(text.errLine, 0, text.err)
			return
		case errors.Is(err, io.EOF):
			return
		case err != nil: // a syntax error, or errLongRow
			r.fail(text.rowLine, 0, errors.New(`unclosed or misplaced quote: enclose the whole `+
				`cell in quotes, and write "" for a quote inside it`))
			return
		}
		if !each(text.rowLine, cells) {
			return
		}
	}
}

// readRow is the rowFunc that validates a row and adds it.
func (r *reader) readRow(line int, cells []string) bool {
	r.parseRow(line, cells)
	switch {
	case len(r.problems) >= maxProblems:
		r.fail(line, 0, fmt.Errorf("stopped reading after %d errors", len(r.problems)))
		return false
	case len(r.keys) > MaxKeys: // the file has grown since its keys were counted
		r.fail(0, 0, errTooManyKeys)
		return false
	}
	return true
}

// isHeader reports whether a row repeats the header, as the start of an appended file does.
func (r *reader) isHeader(cells []string) bool {
	h := r.header
	return h.key < len(cells) && strings.EqualFold(trim(cells[h.key]), r.keyColumn) &&
		slices.Equal(normalize(cells), h.cells)
}

func (r *reader) parseRow(line int, cells []string) {
	h, before := r.header, len(r.problems)
	used := len(cells)
	for used > 0 && trim(cells[used-1]) == "" {
		used--
	}
	cell := func(i int) string {
		if i < used {
			return cells[i]
		}
		return "" // Excel omits the separators of empty cells at the end of some rows
	}
	switch {
	case used == 0, r.isHeader(cells):
		return
	case used > len(h.cells) || len(cells) == 1:
		r.fail(line, used-1, fmt.Errorf("the header has %d cells and this row has %d: separate cells "+
			"with %q, and quote a cell that contains it", len(h.cells), used, h.separator))
		return
	}
	key, marked := r.readKey(line, cell(h.key))
	k := budget.KeySettings{Key: strings.Clone(key)} // so that the key does not retain its row
	for _, c := range h.columns {
		if err := r.set(&k, c, cell(c.index)); err != nil {
			r.fail(line, c.index, &budget.FieldError{Field: c.name,
				Value: budget.Quote(trim(cell(c.index))), Allowed: err.Error()})
		}
	}
	if label := r.summaryLabel(cells, k, len(r.problems) == before); label != "" && !marked {
		clear(r.subtotal)
		r.problems = r.problems[:before] // its sums and counts need not be valid settings
		r.fail(line, h.key, fmt.Errorf("%s looks like a spreadsheet's summary row: delete the row, or "+
			"put an apostrophe before a key that is correct: '%.64s", budget.Quote(label), key))
	}
	if len(r.problems) > before {
		return
	}
	if err := k.Validate(r.budget); err != nil {
		r.fail(line, h.key, err)
		return
	}
	r.total.add(k)
	r.subtotal.add(k)
	if other := r.add(k.Canonical(r.budget), line); other != 0 {
		r.fail(line, h.key, &budget.FieldError{Field: r.keyColumn, Value: budget.Quote(k.Key),
			Allowed: fmt.Sprintf("line %d has different settings for the same key", other)})
	}
}

// keep appends a new key to r.keys. It is the default of r.add.
func (r *reader) keep(k budget.KeySettings, line int) (conflictLine int) {
	switch first, repeated := r.seen[k.Key]; {
	case !repeated:
		r.seen[k.Key] = position{len(r.keys), line}
		r.keys = append(r.keys, k)
	case !k.Equal(r.keys[first.index]):
		return first.line
	}
	return 0
}

const keepAsText = "format the column as text and fill it again from the source, or put an " +
	"apostrophe before a key that is correct"

// readKey returns the key in a cell, and reports one that a spreadsheet has damaged.
func (r *reader) readKey(line int, cell string) (key string, marked bool) {
	key, marked = fromText(cell)
	switch {
	case key == "":
		r.fail(line, r.header.key, &budget.FieldError{Field: r.keyColumn, Allowed: "a key in each row"})
	case marked:
	case damaged.MatchString(key):
		r.fail(line, r.header.key, &budget.FieldError{Field: r.keyColumn, Value: budget.Quote(key),
			Allowed: "a spreadsheet has converted this key: " + keepAsText})
	default:
		long, rounded := longNumber(key)
		if long {
			r.long++
		}
		if rounded {
			r.rounded++
			r.firstRoundedLine = cmp.Or(r.firstRoundedLine, line)
		}
	}
	return key, marked
}

// fail records an error in the cell with an index. Line 0 means the file as a whole.
func (r *reader) fail(line, index int, err error) {
	at := yamlfile.Place{File: r.name, Line: line, Column: index + 1}
	r.problems = append(r.problems, at.Problem(err))
}
