package trafficlog

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/leased-io/leased/internal/textfile"
)

const formatHint = "want the access log of a web server or load balancer, JSON objects, or CSV " +
	"with a header row; --format overrides the detection, and --pattern describes other lines"

// errEmpty is returned for a file with no lines but headers, as a log is after its rotation.
var errEmpty = errors.New("the file has no requests")

var jsonStart = regexp.MustCompile(`^\x{feff}?\s*(\[\s*(\]|$)|(\[\s*)?\{\s*")`)

// parser splits the records of one format into cells.
type parser interface {
	// index returns the position of a field among the cells, or -1 if there can be no such field.
	index(field string) int
	// parse returns the cells of a record, which are valid until the next call.
	parse(record []byte, line int64) ([][]byte, *lineError)
}

var (
	_ parser = (*textParser)(nil)
	_ parser = (*jsonParser)(nil)
	_ parser = (*csvParser)(nil)
)

// layout is the detected structure of a file.
type layout struct {
	File
	parser    parser
	split     bufio.SplitFunc
	unwrapper *unwrapper // nil for CSV
}

func (l *layout) isJSON() bool { return l.Format == FormatJSON || l.Format == FormatGateway }

// candidates returns the line formats that the options allow.
func candidates(o Options) ([]*lineFormat, error) {
	if o.Pattern != "" {
		f, err := customFormat(o.Pattern)
		return []*lineFormat{f}, err
	}
	for _, f := range lineFormats {
		if f.name == o.Format {
			return []*lineFormat{f}, nil
		}
	}
	return lineFormats, nil
}

// detect finds the layout of a file. The most frequent kind of line decides, because the output of
// a container mixes the access log with other messages.
func detect(in *input, o Options) (layout, error) {
	formats, err := candidates(o)
	if err != nil {
		return layout{}, err
	}
	u := newUnwrapper(in.sample, o.Pattern != "")
	c := takeCensus(in, formats, u)
	if u.envelope != nil && (c.objects == 0 || c.hasTimeOnlyInEnvelope(o.TimeField)) &&
		(o.Format == FormatJSON || !c.hasText()) {
		// The objects are themselves the requests.
		u.envelope = nil
		c = takeCensus(in, formats, u)
	}
	if c.lines == 0 && in.complete && bytes.IndexByte(in.sample, 0) < 0 {
		return layout{}, errEmpty
	}
	best := slices.MaxFunc(formats, func(a, b *lineFormat) int { return c.matches[a] - c.matches[b] })
	start := jsonStart.Find(in.sample)
	multiline := start != nil && (bytes.Contains(start, []byte("[")) || countLines(start) > 0 ||
		c.objects == 0 && !c.hasText())
	l, ok := csvLayout(in, o.TimeField)
	// The cells of a W3C log are separated by spaces or tabs, but CSV may have a #Fields line too.
	c.w3c = c.w3c && (!ok || l.parser.(*csvParser).separator == '\t' || countTimedRows(in, l) == 0)
	switch auto := o.Format == "" || o.Format == "auto"; {
	case len(formats) == 1:
		return textLayout(in, best, u), nil
	case auto && ok && start == nil && !c.w3c &&
		countTimedRows(in, l) >= max(1, c.matches[best], c.objects):
		return l, nil // a cell may contain a log line or an object
	case auto && c.matches[best] > c.objects-c.messages && !c.w3c:
		return textLayout(in, best, u), nil
	case o.Format == FormatW3C || auto && c.w3c:
		return textLayout(in, w3cFormat(), u), nil
	case o.Format == FormatJSON || o.Format == FormatGateway:
		return jsonLayout(in, o.Format, multiline, u), nil
	case auto && (start != nil || c.objects > 0):
		return jsonLayout(in, "", multiline, u), nil
	}
	switch {
	case bytes.IndexByte(in.sample, 0) >= 0 && len(timeFields(l.Fields, o.TimeField)) == 0:
		return l, textfile.ErrNUL
	case !ok:
		return l, &HintError{fmt.Sprintf("unknown log format, or no header row (%s)", c.first),
			formatHint}
	}
	return l, nil
}
