package keycsv

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/spelling"
)

// The names of the columns that are not limits.
const (
	columnKey     = "key"
	columnPlan    = "plan"
	columnBlocked = "blocked"
)

// maxTitleLines and maxTitleBytes bound the search for the header row.
const (
	maxTitleLines = 100
	maxTitleBytes = 2 * maxRowBytes
)

// separatorLine is the first line by which a file tells Excel its separator.
var separatorLine = regexp.MustCompile(`(?i)^"?sep=([,;\t|])"?[,;\t ]*$`)

// column is a column that holds a setting.
type column struct {
	index int
	name  string
	field budget.KeyFields
	limit budget.LimitAmount // with KeyOverrides, the limit's selector
	// metricName is the limit's metric as the header has it, which may be "dollars".
	metricName string
}

// header describes the columns of a file.
type header struct {
	line      int
	separator rune
	cells     []string // in lower case, without the empty ones at the end
	key       int      // the index of the key column
	columns   []column
	ignored   []string
	problems  map[int]error // by column index
}

// findHeader returns the first row that names the key column and a setting, and the lines before
// it. If there is none, it returns the first row that names the key column.
func (r *reader) findHeader(in *decoder) (h *header, above []string) {
	separators := ",;\t"
	var first *header
	for size := 0; size < maxTitleBytes && len(above) < maxTitleLines; {
		text, ok := in.next()
		if !ok {
			break
		}
		line := string(text)
		if m := separatorLine.FindStringSubmatch(line); m != nil && size == 0 {
			separators = m[1]
		}
		size += len(line) + 1
		for _, separator := range separators {
			h = r.parseHeader(split(line, separator))
			if h == nil {
				continue
			}
			h.line, h.separator = len(above)+1, separator
			if len(h.columns) > 0 {
				return h, above
			}
			if first == nil {
				first = h
			}
		}
		above = append(above, line)
	}
	return first, nil
}

// split returns the cells of one line, or nil if it is not a complete row.
func split(line string, separator rune) []string {
	cells, _ := newCSVReader(strings.NewReader(line), separator).Read() // a title may contain anything
	return cells
}

func newCSVReader(text io.Reader, separator rune) *csv.Reader {
	in := csv.NewReader(text)
	in.Comma, in.FieldsPerRecord, in.TrimLeadingSpace = separator, -1, separator != '\t'
	return in
}

// parseHeader interprets a row as the header. It returns nil if no cell names the key column.
func (r *reader) parseHeader(cells []string) *header {
	h := &header{cells: normalize(cells), problems: map[int]error{}}
	if h.key = slices.Index(h.cells, r.keyColumn); h.key < 0 {
		return nil
	}
	for i, name := range h.cells {
		if i == h.key || name == "" {
			continue
		}
		c, err := r.parseColumn(name)
		c.index, c.name = i, name
		repeated := slices.IndexFunc(h.columns, func(d column) bool {
			return d.field == c.field && d.limit == c.limit
		})
		switch {
		case err != nil:
			h.problems[i] = fmt.Errorf("column %s: %w", budget.Quote(name), err)
		case c.field == 0:
			h.ignored = append(h.ignored, trim(cells[i]))
		case repeated >= 0:
			h.problems[i] = fmt.Errorf("column %s: column %d has the same setting", budget.Quote(name),
				h.columns[repeated].index+1)
		default:
			h.columns = append(h.columns, c)
		}
	}
	return h
}

// normalize returns the cells of a header in lower case, without the empty ones at the end.
func normalize(cells []string) []string {
	names := make([]string, len(cells))
	for i, cell := range cells {
		names[i] = strings.ToLower(trim(cell))
	}
	for len(names) > 0 && names[len(names)-1] == "" {
		names = names[:len(names)-1]
	}
	return names
}

// parseColumn returns the setting that a column holds. The field is 0 for an unrelated column, such
// as a customer's address. A name that is close to a known one is an error, not an unrelated one.
func (r *reader) parseColumn(name string) (column, error) {
	switch name {
	case r.keyColumn:
		return column{}, errors.New("an earlier column has the same name")
	case columnPlan:
		return column{field: budget.KeyPlan}, nil
	case columnBlocked:
		return column{field: budget.KeyBlock}, nil
	}
	known := []string{columnPlan, columnBlocked}
	for _, l := range r.budget.Limits {
		known = append(known, l.Metric)
	}
	metric, _, _ := strings.Cut(name, "/")
	metric = trim(metric)
	s, err := budgetfile.ParseSelector(name)
	// Without a kind, a column such as "dollars/month" may hold a price. Reading it as a limit would
	// replace the spend override of every key.
	inDollars := s.Kind != "" && metric == money.Unit(money.Metric) &&
		slices.Contains(known, money.Metric)
	if inDollars || slices.Contains(known[2:], metric) {
		if err != nil {
			return column{}, err
		}
		limit, err := FindLimit(r.budget, s)
		return column{field: budget.KeyOverrides, limit: limit, metricName: metric}, err
	}
	if meant := spelling.Nearest(metric, known); meant != "" {
		return column{}, fmt.Errorf("did you mean %s? Rename or remove the column", meant)
	}
	return column{}, nil
}

// settingColumns lists the names of the columns that can hold a setting.
func (r *reader) settingColumns() string {
	names := []string{columnPlan, columnBlocked}
	for i := range r.budget.Limits {
		names = append(names, LimitName(r.budget, i))
	}
	return strings.Join(names, ", ")
}

// ignoredLimits names the header to write for each ignored column that may be meant as a limit.
func (r *reader) ignoredLimits() (hints []string) {
	limits := r.budget.Limits
	for _, name := range r.header.ignored {
		s, err := budgetfile.ParseSelector(strings.ToLower(name))
		if err != nil {
			continue
		}
		found, _ := s.Select(limits) // none for an unrelated column
		var headers []string
		for _, i := range found {
			l := limits[i]
			headers = append(headers, s.Metric+strings.TrimPrefix(l.Name(limits), l.Metric))
		}
		if len(headers) > 0 {
			hints = append(hints, fmt.Sprintf("column %s is ignored: to import it as a limit, "+
				"name it %s", budget.Quote(name), strings.Join(headers, " or ")))
		}
	}
	return hints
}
