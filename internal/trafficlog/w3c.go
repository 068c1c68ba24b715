package trafficlog

import (
	"bytes"
	"strings"
)

// w3cFields starts the line that names the columns of a W3C extended log.
const w3cFields = "#Fields:"

var errW3CFields = &lineError{cause: "invalid #Fields line", fatal: true}

// w3cFormat returns a format whose patterns each #Fields line sets.
func w3cFormat() *lineFormat {
	return &lineFormat{name: FormatW3C, mismatch: &lineError{
		cause: "line does not have the columns of a #Fields line before it"}}
}

// w3cHeader is the #Fields line that is in force. IIS writes a new one when its columns change.
type w3cHeader struct {
	columns string
	line    int64 // the last line that was parsed
}

func (p *textParser) parseW3C(line []byte, number int64) ([][]byte, *lineError) {
	if number <= p.w3c.line { // another pass over the file
		p.w3c.columns, p.format.patterns = "", nil
	}
	p.w3c.line, line = number, bytes.TrimSpace(line)
	if directive := findDirective(line, p.unwrapper); directive != nil {
		columns, ok := bytes.CutPrefix(directive, []byte(w3cFields))
		if !ok || string(columns) == p.w3c.columns {
			return nil, errSkip
		}
		return nil, p.setColumns(string(columns))
	}
	if findFormat([]*lineFormat{p.format}, line, p.unwrapper, p.cells) == nil {
		return nil, p.format.mismatch
	}
	return p.cells, nil
}

// findDirective returns the part of a line after its prefixes that starts with "#", or nil.
func findDirective(line []byte, u *unwrapper) []byte {
	if bytes.IndexByte(line, '#') >= 0 {
		if line = u.payload(line); bytes.HasPrefix(line, []byte("#")) {
			return line
		}
	}
	return nil
}

// setColumns compiles a pattern for tabs, which CloudFront uses, and one for spaces.
func (p *textParser) setColumns(columns string) *lineError {
	f := p.format
	p.w3c.columns, f.patterns = columns, nil
	for _, separator := range []string{"\t", " "} {
		names := strings.Fields(strings.ReplaceAll(columns, ":", "_"))
		compiled, err := compile("${"+strings.Join(names, "}"+separator+"${")+"}", &f.fields)
		if err != nil || len(f.fields) > maxFields {
			return errW3CFields
		}
		f.patterns = append(f.patterns, compiled)
	}
	p.cells = make([][]byte, len(f.fields))
	return errSkip
}
