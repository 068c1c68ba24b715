package keycsv

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// maxBufferedBytes is how much of a pipe is kept in memory. The rest goes to a temporary file.
const maxBufferedBytes = 16 << 20

// rereader reads its source several times. It copies a source that cannot seek, such as a pipe.
type rereader struct {
	source io.Reader
	// For a regular file, seeker is the source, start its offset and size the bytes from there.
	seeker      io.ReaderAt
	start, size int64

	buffered     []byte   // the start of the copy
	spilled      *os.File // the rest of the copy, or nil
	spilledBytes int64
}

func newRereader(source io.Reader) *rereader {
	r := &rereader{source: source}
	file, ok := source.(interface {
		fs.File
		io.ReaderAt
		io.Seeker
	})
	if !ok {
		return r
	}
	info, statErr := file.Stat()
	start, seekErr := file.Seek(0, io.SeekCurrent)
	if statErr == nil && seekErr == nil && info.Mode().IsRegular() {
		r.seeker, r.start, r.size = file, start, info.Size()-start
	}
	return r
}

// fromStart returns a reader of the whole source. Earlier readers must no longer be used.
func (r *rereader) fromStart() io.Reader {
	if r.seeker != nil {
		return io.NewSectionReader(r.seeker, r.start, r.size)
	}
	parts := []io.Reader{bytes.NewReader(r.buffered)}
	if r.spilled != nil {
		parts = append(parts, io.NewSectionReader(r.spilled, 0, r.spilledBytes))
	}
	return io.MultiReader(append(parts, r)...)
}

// Read reads on in the source, and adds to the copy.
func (r *rereader) Read(p []byte) (int, error) {
	n, err := r.source.Read(p)
	if errors.Is(err, io.EOF) {
		r.source = bytes.NewReader(nil) // a terminal would wait for more input
	}
	if copyErr := r.copy(p[:n]); copyErr != nil {
		return 0, fmt.Errorf("a pipe of more than %d MiB needs a temporary file: set TMPDIR, or "+
			"name a file: %w", maxBufferedBytes>>20, copyErr)
	}
	return n, err
}

func (r *rereader) copy(p []byte) (err error) {
	if r.spilled == nil && len(r.buffered)+len(p) <= maxBufferedBytes {
		r.buffered = append(r.buffered, p...)
		return nil
	}
	if r.spilled == nil {
		r.spilled, err = os.CreateTemp("", "leased-keys-")
		if err != nil {
			return err
		}
		_ = os.Remove(r.spilled.Name()) // so that a killed process leaves nothing; fails on Windows
	}
	n, err := r.spilled.Write(p)
	r.spilledBytes += int64(n)
	return err
}

// close deletes the copy.
func (r *rereader) close() {
	if r.spilled != nil {
		_ = r.spilled.Close() // its content is no longer needed
		_ = os.Remove(r.spilled.Name())
	}
}
