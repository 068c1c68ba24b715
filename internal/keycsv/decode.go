package keycsv

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"unicode/utf8"

	"github.com/leased-io/leased/internal/textfile"
)

var (
	// bareFormula matches the cell ="007" without the outer quotes that CSV requires.
	bareFormula = regexp.MustCompile(`(^|[,;\t])="(\w[\w.+-]*)"`)

	errTooLarge = fmt.Errorf("the file is larger than %d MiB: split it", MaxFileBytes>>20)
	errNotText  = errors.New("the file is not UTF-8, UTF-16 or Windows-1252 text: save it as UTF-8")
	errMixed    = errors.New("the file mixes UTF-8 with another encoding: save it as UTF-8")
	errLongLine = fmt.Errorf("the line is longer than %d MiB: want a CSV file with one row for "+
		"each key", maxRowBytes>>20)
	errLongRow = errors.New("keycsv: row too long")
)

// decoder reads a file line by line, as UTF-8 with \n line endings. It holds one line in memory.
type decoder struct {
	file  io.LimitedReader
	lines *bufio.Scanner
	utf16 bool // U+FFFD then stands for invalid input

	line       int  // the number of lines so far
	multibyte  bool // some line has a UTF-8 sequence for a non-ASCII character
	legacyLine int  // the first line in Windows-1252; 0: none

	buffer   []byte // the latest line
	unread   []byte // the part of buffer that Read has not returned
	rowBytes int    // returned by Read since startRow
	rowLine  int    // the line in which the row starts

	err     error // ended the reading
	errLine int   // 0: err concerns the file as a whole
}

// newDecoder detects the file's type from its first bytes.
func newDecoder(file io.Reader) *decoder {
	d := &decoder{file: io.LimitedReader{R: file, N: MaxFileBytes + 1}}
	buffered := bufio.NewReaderSize(&d.file, 64<<10)
	head, err := buffered.Peek(textfile.MagicBytes)
	switch kind := textfile.Detect(head); {
	case err != nil && !errors.Is(err, io.EOF):
		d.err = err
	case kind == textfile.Workbook:
		d.err = errors.New("the file is a workbook or a ZIP archive: save the sheet as CSV")
	case kind == textfile.Parquet:
		d.err = errNotText
	case kind != textfile.Text:
		d.err = errors.New("the file is compressed: decompress it first")
	}
	d.utf16 = len(head) > 0 && head[0] >= 0xfe
	d.lines = bufio.NewScanner(textfile.NewReader(buffered))
	d.lines.Buffer(nil, maxRowBytes)
	d.lines.Split(textfile.ScanLines)
	return d
}

// next returns the next line without its ending, valid until the next call. It reports false at the
// end of the file, and after an error.
func (d *decoder) next() (line []byte, ok bool) {
	if d.err != nil {
		return nil, false
	}
	ok = d.lines.Scan()
	switch err := d.lines.Err(); {
	case d.file.N == 0:
		d.err = errTooLarge
	case errors.Is(err, bufio.ErrTooLong):
		d.err, d.errLine = errLongLine, d.line+1
	case err != nil:
		d.err = err
	case ok:
		d.line++
		line = d.toUTF8(d.lines.Bytes())
	}
	if bytes.Contains(line, []byte(`="`)) {
		line = bareFormula.ReplaceAll(line, []byte(`$1"=""$2"""`))
	}
	return line, ok && d.err == nil
}

// toUTF8 converts a line, or sets d.err. A line that is not valid UTF-8 is in Windows-1252, unless
// the file also has UTF-8.
func (d *decoder) toUTF8(line []byte) []byte {
	d.multibyte = d.multibyte || hasMultibyteUTF8(line)
	legacy := !utf8.Valid(line)
	if legacy {
		d.legacyLine = cmp.Or(d.legacyLine, d.line)
		line = textfile.AppendWindows1252(nil, line)
	}
	switch {
	case bytes.IndexByte(line, 0) >= 0:
		d.err, d.errLine = textfile.ErrNUL, d.line
	case d.multibyte && d.legacyLine > 0:
		d.err, d.errLine = errMixed, d.legacyLine
	case (legacy || d.utf16) && bytes.ContainsRune(line, utf8.RuneError):
		d.err, d.errLine = errNotText, d.line
	}
	return line
}

// startRow starts the count of a row's bytes.
func (d *decoder) startRow() { d.rowBytes = 0 }

// Read returns the remaining lines, at most one for each call. It fails with errLongRow once a row
// of several lines is too long, as it is after an unclosed quote.
func (d *decoder) Read(p []byte) (int, error) {
	if len(d.unread) == 0 {
		if d.rowBytes > maxRowBytes {
			return 0, errLongRow
		}
		line, ok := d.next()
		if !ok {
			return 0, cmp.Or(d.err, io.EOF)
		}
		d.buffer = append(append(d.buffer[:0], line...), '\n')
		d.unread = d.buffer
		if d.rowBytes == 0 {
			d.rowLine = d.line
		}
		if len(line) > 0 || d.rowBytes > 0 { // empty lines before a row are not part of it
			d.rowBytes += len(d.buffer)
		}
	}
	n := copy(p, d.unread)
	d.unread = d.unread[n:]
	return n, nil
}

// hasMultibyteUTF8 reports whether data has a valid UTF-8 sequence for a non-ASCII character. Text
// in Windows-1252 almost never does.
func hasMultibyteUTF8(data []byte) bool {
	for i, c := range data {
		if c < utf8.RuneSelf {
			continue
		}
		if _, size := utf8.DecodeRune(data[i:]); size > 1 {
			return true
		}
	}
	return false
}
