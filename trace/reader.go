package trace

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const (
	// maxZstdMemory bounds what a compressed file can make its reader allocate.
	maxZstdMemory = 64 << 20
	// readBuffer makes system calls rare, and is small enough to stay in a CPU's cache.
	readBuffer = 4 * MaxLine
)

// FormatError says that a file is no trace that this package reads.
type FormatError struct {
	File   string
	Line   int // counted from 1
	Reason string
}

// Error returns file:line: reason.
func (e *FormatError) Error() string {
	return fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Reason)
}

// Reader reads one trace file, or the files of one stream, from the beginning and strictly: what it
// does not understand is an error, never skipped. It is not safe for concurrent use.
type Reader struct {
	name     string
	file     io.Closer
	bytes    *byteCounter
	unpack   func() // ends the reading of a compressed file; nil for a plain one
	lines    *bufio.Reader
	decoder  decoder
	header   Event
	text     []byte // of the line that was read last
	event    Event  // what Next read; here because it would escape to the heap
	line     int
	complete bool     // the current file's end line was read
	segment  uint64   // the current file's number
	follows  uint64   // the number of the next file, according to the end line
	endedAt  int64    // the At of the end line
	rest     []string // the files of the stream that are not open yet
	torn     bool
	err      error // sticky; io.EOF at the end
}

// Open opens the trace file at path and reads its header. It may be compressed, and be as editors
// and shells save it: as UTF-16, with a byte-order mark, or with other line ends. The error is a
// *FormatError if the file is no trace of this version.
//
// The caller must Close the reader.
func Open(path string) (*Reader, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("trace: %w", err)
	}
	r, err := newReader(path, f)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	r.bytes.expect(path)
	return r, nil
}

func newReader(name string, f io.ReadCloser) (*Reader, error) {
	r := &Reader{name: name, file: f, bytes: &byteCounter{file: f}}
	switch err := r.open(r.bytes); {
	case err != nil && r.unpack == nil:
		return nil, fmt.Errorf("trace: %w", err)
	case err != nil:
		r.unpack()
		return nil, &FormatError{File: name, Line: 1, Reason: fmt.Sprintf("compressed data: %v", err)}
	}
	var header Event
	err := r.read(&header)
	switch {
	case errors.Is(err, io.EOF):
		err = &FormatError{File: name, Line: 1,
			Reason: "no header: the file is empty, or ends in its first line"}
	case err == nil:
		if reason := checkHeader(header); reason != nil {
			err = &FormatError{File: name, Line: 1, Reason: reason.Error()}
		}
	}
	if err != nil {
		if r.unpack != nil {
			r.unpack()
		}
		return nil, err
	}
	r.header, r.segment = header, header.Segment
	return r, nil
}

// open finds out how the lines of a file are written down.
func (r *Reader) open(f io.Reader) error {
	r.lines = bufio.NewReaderSize(f, readBuffer)
	var failed error
	begins := func(with string) bool {
		head, err := r.lines.Peek(len(with))
		if err != nil && !errors.Is(err, io.EOF) {
			failed = err
		}
		return string(head) == with
	}
	switch {
	case begins("\x28\xb5\x2f\xfd"):
		decoder, err := zstd.NewReader(r.lines, zstd.WithDecoderConcurrency(1),
			zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxMemory(maxZstdMemory))
		if err != nil {
			return err
		}
		r.unpack, r.lines = decoder.Close, bufio.NewReaderSize(decoder, readBuffer)
	case begins("\x1f\x8b"):
		r.unpack = func() {}
		decoder, err := gzip.NewReader(r.lines)
		if err != nil {
			return err
		}
		r.lines = bufio.NewReaderSize(decoder, readBuffer)
	}
	if begins("\xef\xbb\xbf") || begins("\xff\xfe") || begins("\xfe\xff") {
		text := transform.NewReader(r.lines, unicode.BOMOverride(transform.Nop))
		r.lines = bufio.NewReaderSize(text, readBuffer)
	}
	return failed
}

// checkHeader returns what is wrong with a header, or nil.
func checkHeader(h Event) error {
	switch {
	case h.Kind != KindHeader:
		return fmt.Errorf("the first line is a %s, not a header", h.Kind)
	case h.Version < 1 || h.Version > Version:
		return fmt.Errorf("version %d; this reader knows versions 1 to %d", h.Version, Version)
	case h.Run == "", h.Recorder == "", h.Clock == "":
		return errors.New("the header must name run, recorder and clock")
	case h.Role != RoleNode && h.Role != RoleFleet:
		return fmt.Errorf("role %q; it must be %q or %q", h.Role, RoleNode, RoleFleet)
	case h.DriftPPM < 0 || h.DriftPPM >= 1_000_000:
		return fmt.Errorf("drift_ppm %d; it must be in 0..999999", h.DriftPPM)
	}
	return nil
}

// Name returns the current file's path as it was opened.
func (r *Reader) Name() string { return r.name }

// Header returns the first line of the first file.
func (r *Reader) Header() Event { return r.header }

// Line returns the number of the line that Next returned last; the header is line 1.
func (r *Reader) Line() int { return r.line }

// Complete reports whether the recorder was closed in order: the last file has an end line that
// names no next file. It is known when Next has returned io.EOF.
func (r *Reader) Complete() bool { return r.complete && r.follows == 0 }

// EndedAt returns the At of the end line, once Complete or Continues is true.
func (r *Reader) EndedAt() int64 { return r.endedAt }

// Continues reports whether the last file was rotated: its end line names a next file, which was
// not read. It is known when Next has returned io.EOF.
func (r *Reader) Continues() bool { return r.follows != 0 }

// Torn reports whether the file ends in the middle of a line (or compressed frame): its writer
// died while writing. The piece is not returned. It is known when Next has returned io.EOF.
func (r *Reader) Torn() bool { return r.torn }

// Close closes the file.
func (r *Reader) Close() error {
	if r.unpack != nil {
		r.unpack()
	}
	return r.file.Close()
}

// Next returns the next event, without header and end lines. At the end it returns io.EOF; a
// file that was not closed in order ends like any other, see Complete and Torn. What is no
// trace is a *FormatError. An error is returned again by every later call.
func (r *Reader) Next() (Event, error) {
	if err := r.Read(&r.event); err != nil {
		return Event{}, err
	}
	return r.event, nil
}

// Read is Next into an event of the caller's, for who reads millions: an event is half a kilobyte.
// With an error e is undefined.
func (r *Reader) Read(e *Event) error {
	if r.err == nil {
		r.err = r.next(e)
		for r.err != nil && len(r.rest) > 0 && errors.Is(r.err, io.EOF) {
			r.err = r.nextFile(e)
		}
	}
	return r.err
}

func (r *Reader) next(e *Event) error {
	err := r.read(e)
	switch {
	case err != nil:
		return err
	case e.Kind == KindHeader:
		return r.malformed("a second header")
	case e.Kind == KindGap && e.N < 1:
		return r.malformed(fmt.Sprintf("a gap of %d events; it must be 1 or more", e.N))
	case e.Kind == KindEnd:
		r.complete, r.follows, r.endedAt = true, e.Segment, e.At
		if err := r.read(e); err != nil {
			return err
		}
		return r.malformed("a line after the end line")
	}
	return nil
}

// read decodes one line into e.
func (r *Reader) read(e *Event) error {
	line, err := r.lines.ReadSlice('\n')
	// Editors leave empty lines at the end. Elsewhere one may stand for an event that was lost.
	for err == nil && r.complete && len(bytes.TrimSpace(line)) == 0 {
		r.line++
		line, err = r.lines.ReadSlice('\n')
	}
	switch {
	case len(line) > MaxLine: // which includes bufio.ErrBufferFull
		r.line++
		return r.malformed(fmt.Sprintf("a line of more than %d bytes", MaxLine))
	case err == nil:
		r.line++
	case errors.Is(err, io.EOF) && r.isEnd(line, e):
		r.line++ // an editor took the last line end away
		return nil
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		r.torn = len(line) > 0 || errors.Is(err, io.ErrUnexpectedEOF)
		if r.torn && r.complete {
			return r.malformed("a piece of a line after the end line")
		}
		return io.EOF
	case r.unpack != nil:
		r.line++
		return r.malformed(fmt.Sprintf("compressed data: %v", err))
	default:
		return fmt.Errorf("trace: %w", err)
	}
	line = line[:len(line)-1]
	if n := len(line); n > 0 && line[n-1] == '\r' {
		line = line[:n-1]
	}
	r.text = line
	if err := r.decoder.decode(line, e); err != nil {
		return r.malformed(err.Error())
	}
	return nil
}

// isEnd reports whether a piece of a line is a whole end line, and decodes it into e then.
func (r *Reader) isEnd(piece []byte, e *Event) bool {
	return len(piece) > 0 && !r.complete && r.decoder.decode(piece, e) == nil && e.Kind == KindEnd
}

func (r *Reader) malformed(reason string) error {
	return &FormatError{File: r.name, Line: r.line, Reason: reason}
}
