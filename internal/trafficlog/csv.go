package trafficlog

import (
	"bytes"
	"regexp"
	"slices"

	"github.com/leased-io/leased/internal/textfile"
)

const (
	// maxTitleLines may precede the header.
	maxTitleLines = 50
	// maxRowLines bounds the search for a closing quote.
	maxRowLines = 1000
)

var (
	errQuote    = &lineError{cause: "unclosed or misplaced quote"}
	errLongRow  = &lineError{cause: "row has more cells than the header"}
	errShortRow = &lineError{cause: "row has fewer cells than the header"}
	errAbove    = &lineError{cause: "row is above the header"}
	errHeader   = &lineError{cause: "a second header has different columns",
		hint: "put each table in its own file", fatal: true}

	// dataCell matches a date, a time or a long number, none of which is the name of a column.
	dataCell = regexp.MustCompile(`\d[-/.:]\d+[-/.:]\d|\d:\d\d|^\d{5}`)
)

// csvParser parses the rows of a table. Unlike encoding/csv, it does not allocate for a row, and an
// unclosed quote costs one line instead of the rest of the file.
type csvParser struct {
	separator  byte
	header     []string
	headerLine int64
	timeField  string // Options.TimeField
	needed     int    // cells that a row must have; spreadsheets omit empty ones at the end

	cells     [][]byte
	unescaped []byte
}

// csvLayout finds the header and the separator. The header is the widest of the first lines that
// has no data, preferably with a time column.
func csvLayout(in *input, timeField string) (l layout, ok bool) {
	best := 1
	for lines := in.scanSample(textfile.ScanLines); lines.Scan() && lines.line <= maxTitleLines+1; {
		for _, separator := range []byte(",;\t|") {
			p := &csvParser{separator: separator, headerLine: lines.line, timeField: timeField}
			if p.splitCells(lines.record()) != nil || p.hasData() {
				continue
			}
			p.header = p.names()
			score := p.filled()
			if len(timeFields(p.header, timeField)) > 0 {
				score += maxFields
			}
			if score > best {
				best, l = score, layout{File{in.name, FormatCSV, p.header}, p, p.scanRows, nil}
			}
		}
	}
	return l, l.parser != nil
}

func (p *csvParser) index(field string) int {
	i := slices.Index(p.header, field)
	p.needed = max(p.needed, i+1)
	return i
}

func (p *csvParser) parse(row []byte, line int64) ([][]byte, *lineError) {
	switch problem := p.splitCells(row); {
	case line < p.headerLine && p.filled() == len(p.header) && p.hasData():
		return nil, errAbove
	case line <= p.headerLine:
		return nil, errSkip
	case problem != nil:
		return nil, problem
	case len(p.cells) < p.needed:
		return nil, errShortRow
	case len(p.cells) > len(p.header) && slices.ContainsFunc(p.cells[len(p.header):], isFilled):
		return nil, errLongRow
	}
	return p.cells, nil
}

// reconsider checks whether the last row, which has no readable time, is meant to be a request.
func (p *csvParser) reconsider(problem *lineError) *lineError {
	first := slices.IndexFunc(p.cells, isFilled)
	switch {
	case problem == errSkip || problem == errQuote:
		return problem
	case first < 0 || textfile.IsSummaryLabel(string(p.cells[first])):
		return errSkip
	case len(p.cells) == 1 && len(p.header) > 1, p.hasData(): // it cannot be a header
		return problem
	}
	names := p.names()
	if slices.EqualFunc(names, p.header, sameName) {
		return errSkip
	}
	if p.filled() > 1 && len(timeFields(names, p.timeField)) > 0 {
		return errHeader
	}
	return problem
}

func isFilled(cell []byte) bool { return len(cell) > 0 }

func (p *csvParser) hasData() bool { return slices.ContainsFunc(p.cells, dataCell.Match) }

func (p *csvParser) filled() (n int) {
	for _, cell := range p.cells {
		n += min(len(cell), 1)
	}
	return n
}

func (p *csvParser) names() []string {
	names := make([]string, len(p.cells))
	for i, cell := range p.cells {
		if name, ok := bytes.CutPrefix(cell, []byte(w3cFields)); ok && i == 0 {
			cell = bytes.TrimSpace(name)
		}
		names[i] = string(appendUTF8(nil, cell))
	}
	return names
}

// splitCells sets p.cells, without quotes and surrounding white space.
func (p *csvParser) splitCells(row []byte) *lineError {
	p.cells, p.unescaped = p.cells[:0], p.unescaped[:0]
	for len(p.cells) < maxFields {
		cell, n, quoted := p.cutCell(row)
		if n < 0 {
			return errQuote
		}
		if quoted && bytes.IndexByte(cell, '"') >= 0 {
			start := len(p.unescaped)
			for i := 0; i < len(cell); i++ {
				if p.unescaped = append(p.unescaped, cell[i]); cell[i] == '"' {
					i++
				}
			}
			cell = p.unescaped[start:]
		}
		cell = bytes.TrimSpace(cell)
		if end := len(cell) - 1; end > 1 && cell[0] == '=' && cell[1] == '"' && cell[end] == '"' {
			cell = cell[2:end] // ="007" keeps a spreadsheet from converting the text
		}
		if p.cells = append(p.cells, cell); n == len(row) {
			return nil
		}
		row = row[n+1:]
	}
	return errLongRow
}

// The results of cutCell and closeQuote for a malformed cell.
const (
	unclosedQuote  = -1
	misplacedQuote = -2
)

// cutCell returns the first cell of a row, and the position of the separator or the row's end.
func (p *csvParser) cutCell(row []byte) (cell []byte, end int, quoted bool) {
	start := skipSpaces(row, 0)
	if start < len(row) && row[start] == '"' {
		cell, end = p.closeQuote(row, start+1)
		return cell, end, true
	}
	if end = bytes.IndexByte(row, p.separator); end < 0 {
		end = len(row)
	}
	return row[:end], end, false
}

// closeQuote is cutCell for a quoted cell whose content begins at start.
func (p *csvParser) closeQuote(row []byte, start int) (cell []byte, end int) {
	for i := start; ; i += 2 {
		n := bytes.IndexByte(row[i:], '"')
		if n < 0 {
			return nil, unclosedQuote
		}
		if i += n; i+1 < len(row) && row[i+1] == '"' {
			continue
		}
		if end = skipSpaces(row, i+1); end < len(row) && row[end] != p.separator {
			return nil, misplacedQuote
		}
		return row[start:i], end
	}
}

func skipSpaces(text []byte, i int) int {
	for i < len(text) && text[i] == ' ' {
		i++
	}
	return i
}

// scanRows is a bufio.SplitFunc for rows, whose quoted cells may contain line breaks. If a quote is
// not closed properly, the row is its first line.
func (p *csvParser) scanRows(data []byte, atEOF bool) (advance int, row []byte, err error) {
	advance, row, err = textfile.ScanLines(data, atEOF)
	if bytes.IndexByte(row, '"') < 0 {
		return advance, row, err
	}
	state := p.skipCells(row, -1)
	for lines, start := 1, advance; state == unclosedQuote && lines < maxRowLines; lines++ {
		n, line, _ := textfile.ScanLines(data[start:], atEOF)
		if n == 0 && !atEOF && len(data) < maxLineBytes {
			return 0, nil, nil
		}
		if _, state = p.closeQuote(line, 0); state >= 0 {
			if state = p.skipCells(line, state); state >= 0 {
				return start + n, data[:start+len(line)], nil
			}
		}
		start += n
	}
	return advance, row, err
}

// skipCells checks the cells after position end. It returns 0, unclosedQuote or misplacedQuote.
func (p *csvParser) skipCells(line []byte, end int) int {
	for end < len(line) {
		line = line[end+1:]
		if _, end, _ = p.cutCell(line); end < 0 {
			return end
		}
	}
	return 0
}
