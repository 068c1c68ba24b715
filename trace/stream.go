package trace

import (
	"errors"
	"fmt"
)

// ReadHeader returns the header of the trace file at path. Its errors are those of Open.
func ReadHeader(path string) (Event, error) {
	r, err := Open(path)
	if err != nil {
		return Event{}, err
	}
	return r.Header(), r.Close()
}

// OpenStream opens files of one Stream, given in the order of their Segment, as one sequence of
// events. It keeps one file open at a time. Where a file is missing between two of them, or one
// but the last is truncated, the reader returns a KindGap whose N is that of the next
// file's header, or 1 if the header has none.
//
// If rotation deletes a file before the reader reaches it, the error of OpenStream, Next or Read
// matches fs.ErrNotExist. A file of another stream, or out of order, is a *FormatError.
//
// The caller must Close the reader.
func OpenStream(paths []string) (*Reader, error) {
	if len(paths) == 0 {
		return nil, errors.New("trace: a stream needs at least one file")
	}
	r, err := Open(paths[0])
	if err != nil {
		return nil, err
	}
	r.rest = paths[1:]
	r.bytes.expect(r.rest...)
	return r, nil
}

// nextFile moves on to the next file of the stream, and reads the next event into e.
func (r *Reader) nextFile(e *Event) error {
	next, err := Open(r.rest[0])
	if err != nil {
		r.rest = nil
		return err
	}
	header := next.header
	if header.Stream == "" || header.Stream != r.header.Stream || header.Segment <= r.segment {
		return errors.Join(next.malformed(fmt.Sprintf(
			"segment %d of stream %q cannot follow segment %d of stream %q",
			header.Segment, header.Stream, r.segment, r.header.Stream)), next.Close())
	}
	consecutive := header.Segment == r.follows
	next.header, next.rest, next.decoder = r.header, r.rest[1:], r.decoder
	next.bytes.read, next.bytes.total = next.bytes.read+r.bytes.read, r.bytes.total
	err = r.Close()
	*r = *next
	switch {
	case err != nil:
		return fmt.Errorf("trace: %w", err)
	case !consecutive:
		*e = Event{Kind: KindGap, At: header.At, N: max(header.N, 1)}
		return nil
	}
	return r.next(e)
}
