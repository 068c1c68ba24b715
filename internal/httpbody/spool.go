package httpbody

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"sync"
)

// maxInMemory is how much of a body Spool keeps in memory.
const maxInMemory = 8 << 20

// ErrTooLarge is returned when a body exceeds the limit of Spool or Rewrite.
var ErrTooLarge = errors.New("the body is too large")

// Spool stores a body of at most limit bytes, replaces *body with one that yields it again, and
// returns a second reader that is valid until *body is closed. A large body goes to a temporary
// file. The caller must close *body, also after an error.
func Spool(body *io.ReadCloser, limit int64) (*io.SectionReader, error) {
	return store(body, limit, func(w io.Writer, r io.Reader) error {
		_, err := io.Copy(w, r)
		return err
	})
}

// Rewrite is Spool for what a function makes of a request's body. It updates the request's length.
func Rewrite(r *http.Request, limit int64, rewrite func(io.Writer, io.Reader) error) error {
	stored, err := store(&r.Body, limit, rewrite)
	if err == nil {
		r.ContentLength, r.TransferEncoding = stored.Size(), nil
		r.Header.Del("Content-Length")
	}
	return err
}

func store(
	body *io.ReadCloser, limit int64, write func(io.Writer, io.Reader) error,
) (*io.SectionReader, error) {
	s := &spool{source: *body, limit: limit}
	w := bufio.NewWriter(s)
	err := write(w, *body)
	if err == nil {
		err = w.Flush()
	}
	*body = ReadCloser{io.NewSectionReader(s, 0, s.size), s}
	return io.NewSectionReader(s, 0, s.size), err
}

// spool is the copy of a body.
type spool struct {
	source      io.Closer
	size, limit int64
	file        *os.File // replaces memory
	unlinked    bool     // Windows cannot remove an open file

	mu     sync.Mutex // a transport may close a body during a read
	memory []byte
}

// Write implements io.Writer.
func (s *spool) Write(p []byte) (n int, err error) {
	s.size += int64(len(p))
	switch {
	case s.size > s.limit:
		return 0, ErrTooLarge
	case s.file != nil:
		return s.file.Write(p)
	}
	s.memory = append(s.memory, p...)
	if s.size <= maxInMemory {
		return len(p), nil
	}
	s.file, err = os.CreateTemp("", "leased-body-")
	if err == nil {
		s.unlinked = os.Remove(s.file.Name()) == nil // so it disappears even if the process is killed
		_, err = s.file.Write(s.memory)
		s.memory = nil
	}
	return len(p), err
}

// ReadAt implements io.ReaderAt.
func (s *spool) ReadAt(p []byte, offset int64) (int, error) {
	if s.file != nil {
		return s.file.ReadAt(p, offset)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.memory == nil {
		return 0, os.ErrClosed
	}
	return bytes.NewReader(s.memory).ReadAt(p, offset)
}

// Close removes the copy, and closes the original body. It also releases the memory, because a
// batch job refers to its request for days.
func (s *spool) Close() error {
	s.mu.Lock()
	s.memory = nil
	s.mu.Unlock()
	if s.file != nil && s.file.Close() == nil && !s.unlinked {
		_ = os.Remove(s.file.Name())
	}
	return s.source.Close()
}
