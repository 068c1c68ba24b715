package trafficlog

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// caddyAccessLogger starts the field "logger" of Caddy's requests. By default, Caddy writes them to
// the same output as its other messages, which also have a time.
const caddyAccessLogger = "http.log.access"

// source turns the lines of one file into entries.
type source struct {
	layout
	in      *input
	lines   *scanner
	gateway *gatewayCells // nil for other formats
	logger  int           // the cell with Caddy's logger, or -1

	timeField   string
	timeCells   []int // empty if the time is that of a prefix
	timeVaries  bool  // each record may have a different time field
	times       timeParser
	newestFirst bool
	fractions   bool // a time so far was not a whole second
	columns     []column
	numbers     numberParser

	position     int64 // the time that the reading has reached
	records      int64
	firstProblem error
	ended        bool

	values  []byte // of the last record, for unpackValues
	fault   []byte // the text to show for the last problem
	scratch []byte
}

func newSource(in *input, o Options) (*source, error) {
	l, err := detect(in, o)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", in.name, err)
	}
	s := &source{layout: l, in: in, lines: in.scanAll(l.split), logger: -1}
	table, isCSV := l.parser.(*csvParser)
	s.numbers = newNumberParser(o.Decimal, !isCSV || table.separator == ',')
	if l.Format == FormatGateway {
		s.gateway = &gatewayCells{l.parser.index("msg"), l.parser.index("duration_ms")}
	}
	if l.isJSON() && s.has("logger") && bytes.Contains(in.sample, []byte(`"`+caddyAccessLogger)) {
		s.logger = l.parser.index("logger")
	}
	if len(l.Fields) == 0 {
		return nil, s.sampleTimes() // says why no line has a field
	}
	err = &HintError{fmt.Sprintf("%s: no time field among %s", s.Name, s.fieldList()),
		"name it with --time-field"}
	if o.TimeField != "" {
		err = fmt.Errorf("--time-field: %w", s.unknownField(o.TimeField))
	}
	s.timeVaries = l.Format == FormatJSON && o.TimeField == ""
	if l.Format == FormatW3C { // the format requires it
		o.Zone = time.UTC
	}
	choices := timeFields(l.Fields, o.TimeField)
	if choices == nil && o.TimeField == "" && s.hasPrefixTime() {
		choices = [][]string{nil}
	}
	for _, fields := range choices {
		s.timeField, s.times = strings.Join(fields, "+"), newTimeParser(o)
		s.times.relativeUnit = impliedUnit(s.timeField, l.Fields)
		if s.timeCells, err = s.indexes(fields); err != nil {
			return nil, err
		}
		_ = s.sampleTimes() // learns the order of day and month, which the first lines may not show
		if err = s.sampleTimes(); err == nil {
			return s, nil
		}
	}
	return nil, err
}

// hasPrefixTime reports whether a prefix or an envelope in the sample has a time.
func (s *source) hasPrefixTime() bool {
	for lines := s.in.scanSample(s.split); s.unwrapper != nil && lines.Scan(); {
		_, problem := s.parser.parse(lines.record(), lines.line)
		if problem == nil && s.unwrapper.time[0] != nil {
			return true
		}
	}
	return false
}

// sampleTimes finds the start and direction of the file. It fails if the sample has no time.
func (s *source) sampleTimes() error {
	var (
		firstProblem        error
		previous            int64
		records, ups, downs int
	)
	s.position = math.MaxInt64
	for lines := s.in.scanSample(s.split); lines.Scan(); {
		e, problem := s.read(lines)
		if problem != nil {
			if problem != errSkip && firstProblem == nil {
				firstProblem = problem.at(s.Name, lines.line, s.fault)
			}
			continue
		}
		if records++; records > 1 && e.time > previous {
			ups++
		} else if records > 1 && e.time < previous {
			downs++
		}
		previous, s.position = e.time, min(s.position, e.time)
	}
	s.newestFirst = downs > 4*ups
	s.times.rewind(s.newestFirst)
	switch {
	case records > 0:
		return nil
	case firstProblem != nil:
		return fmt.Errorf("no readable line: %w", firstProblem)
	case !s.in.complete:
		return fmt.Errorf("%s: no request in the first %d KiB", s.Name, len(s.in.sample)>>10)
	}
	return fmt.Errorf("%s: %w", s.Name, errEmpty)
}

// read converts the scanner's current record. It sets s.values, or s.fault if there is a problem.
func (s *source) read(lines *scanner) (entry, *lineError) {
	e := entry{line: lines.line, reversed: s.newestFirst}
	s.fault = lines.record()
	if lines.overlong {
		return e, errLongLine
	}
	if len(bytes.TrimSpace(s.fault)) == 0 {
		return e, errSkip
	}
	cells, problem := s.parser.parse(s.fault, e.line)
	if problem == nil {
		if s.logger >= 0 && !bytes.HasPrefix(cells[s.logger], []byte(caddyAccessLogger)) {
			return e, errSkip
		}
		e.time, problem = s.readTime(cells)
	}
	if problem == nil && s.gateway != nil {
		problem = s.gateway.adjust(&e, cells)
	}
	if problem == nil {
		s.fractions = s.fractions || e.time%int64(time.Second) != 0
		return e, s.packValues(cells)
	}
	if table, ok := s.parser.(*csvParser); ok {
		problem = table.reconsider(problem)
	}
	return e, problem
}

func (s *source) readTime(cells [][]byte) (int64, *lineError) {
	s.scratch = s.scratch[:0]
	for _, i := range s.timeCells {
		s.scratch = append(append(s.scratch, cellAt(cells, i)...), ' ')
	}
	text := bytes.TrimSpace(s.scratch)
	if len(s.timeCells) == 0 {
		text = s.unwrapper.time[0]
	}
	if len(text) == 0 && s.timeVaries {
		var name string
		name, text = s.parser.(*jsonParser).anyTime()
		if unit := s.times.relativeUnit; unit != 0 {
			if strings.HasPrefix(name, "request") { // it may be a duration
				return 0, errNoTime
			}
			s.times.setRelativeUnit(impliedUnit(name, s.Fields))
			defer s.times.setRelativeUnit(unit)
		}
	}
	if len(text) == 0 {
		return 0, errNoTime
	}
	t, problem := s.times.parse(text)
	if problem != nil {
		s.fault = text
	}
	return t, problem
}

// resolution returns Record.Resolution. Only times that are written without seconds stand for a
// minute, because scheduled clients do send their requests on the minute.
func (s *source) resolution() time.Duration {
	switch {
	case s.fractions || s.times.sawFraction:
		return 0
	case s.times.sawSeconds:
		return time.Second
	}
	return time.Minute
}

func cellAt(cells [][]byte, i int) []byte {
	if i < 0 || i >= len(cells) {
		return nil
	}
	return cells[i]
}

// indexes returns the positions of fields among the cells.
func (s *source) indexes(fields []string) ([]int, error) {
	cells := make([]int, len(fields))
	for i, field := range fields {
		if slices.Contains(s.Fields[slices.Index(s.Fields, field)+1:], field) {
			return nil, fmt.Errorf("%s: two columns are named %q: rename one", s.Name, field)
		}
		cells[i] = s.parser.index(field)
	}
	return cells, nil
}

func (s *source) has(name string) bool {
	found, _ := resolve(s.Fields, name)
	return found != nil || s.canSum(name)
}

func (s *source) canSum(name string) bool {
	return name == "tokens" && s.has("input_tokens") && s.has("output_tokens")
}

func (s *source) unknownField(name string) error {
	return fmt.Errorf("%s has no field %q: its fields are %s", s.Name, name, s.fieldList())
}

// fieldList lists the file's fields, and the standard names that it supports, for a message.
func (s *source) fieldList() string {
	names := slices.DeleteFunc(slices.Clone(s.Fields), func(name string) bool { return name == "" })
	for _, standard := range standardFields {
		if findField(names, standard.name) == nil && s.has(standard.name) {
			names = append(names, standard.name)
		}
	}
	return printable(fmt.Sprintf("%.1000s", strings.Join(names, ", ")))
}
