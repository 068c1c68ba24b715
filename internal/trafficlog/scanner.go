package trafficlog

import (
	"bufio"
	"bytes"
	"io"

	"github.com/leased-io/leased/internal/textfile"
)

// maxLineBytes bounds a record. Lines of LLM traces that list a prompt's blocks have about 10 kB.
const maxLineBytes = 1 << 20

var errLongLine = &lineError{cause: "line is longer than 1 MiB"}

// scanner splits text into records, numbers their lines, and continues after an overlong line.
type scanner struct {
	*bufio.Scanner
	split     bufio.SplitFunc // must return a token whenever it advances
	truncated func() bool     // whether the text may have ended in the middle of a record

	line     int64 // in which the current record starts
	consumed int64 // complete lines
	overlong bool  // the current record is the start of an overlong line
	skipping bool  // the rest of that line has not been consumed
}

func newScanner(text io.Reader, split bufio.SplitFunc, truncated func() bool) *scanner {
	s := &scanner{Scanner: bufio.NewScanner(text), split: split, truncated: truncated}
	s.Buffer(make([]byte, bufferBytes), maxLineBytes)
	s.Split(s.next)
	return s
}

func (s *scanner) next(data []byte, atEOF bool) (advance int, record []byte, err error) {
	split := s.split
	if s.skipping {
		split = textfile.ScanLines
	}
	advance, record, err = split(data, atEOF && !s.truncated())
	s.line, s.overlong = s.consumed+1, false
	switch {
	case advance == 0 && len(data) >= maxLineBytes:
		advance, record = len(data)-1, data[:0] // the last byte may be the \r of a \r\n
		if !s.skipping {
			record, s.overlong, s.skipping = data, true, true
		}
	case advance > 0 && s.skipping:
		record, s.skipping = data[:0], false
	}
	s.consumed += int64(countLines(data[:advance]))
	return advance, record, err
}

// record returns the current record. It drops the byte-order marks of concatenated files, the
// zeros that logrotate's copytruncate leaves, and the end-of-file mark of DOS.
func (s *scanner) record() []byte {
	text := bytes.TrimPrefix(s.Bytes(), []byte(textfile.BOM))
	for len(text) > 0 && (text[0] == 0 || text[0] == 0x1a) {
		text = text[1:]
	}
	return text
}

func countLines(text []byte) int {
	if n := bytes.Count(text, []byte("\n")); n > 0 {
		return n
	}
	return bytes.Count(text, []byte("\r"))
}
