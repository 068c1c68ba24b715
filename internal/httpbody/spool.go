package httpbody

import (
	"bytes"
	"errors"
	"io"
	"os"
)

// maxInMemory is how much of a body Spool keeps in memory.
const maxInMemory = 8 << 20

// ErrTooLarge is returned when a body exceeds the limit of Spool.
var ErrTooLarge = errors.New("the body is too large")

// Spool stores a body of at most limit bytes, replaces *body with one that yields it again, and
// returns a second reader that is valid until *body is closed. A large body goes to a temporary
// file. The caller must close *body, also after an error.
func Spool(body *io.ReadCloser, limit int64) (*io.SectionReader, error) {
	source := io.LimitReader(*body, limit+1)
	start, err := io.ReadAll(io.LimitReader(source, maxInMemory))
	if err != nil {
		return nil, err
	}
	stored, size := io.ReaderAt(bytes.NewReader(start)), int64(len(start))
	closer := io.Closer(*body)
	if size == maxInMemory {
		var file *os.File
		if file, err = os.CreateTemp("", "leased-body-"); err != nil {
			return nil, err
		}
		// An unlinked file disappears even if the process is killed.
		stored, closer = file, tempFile{file, *body, os.Remove(file.Name()) == nil}
		size, err = io.Copy(file, io.MultiReader(bytes.NewReader(start), source))
	}
	*body = ReadCloser{io.NewSectionReader(stored, 0, size), closer}
	if size > limit {
		return nil, ErrTooLarge
	}
	return io.NewSectionReader(stored, 0, size), err
}

// tempFile closes a body and the file that it was copied to.
type tempFile struct {
	file     *os.File
	body     io.Closer
	unlinked bool // Windows cannot remove an open file
}

func (t tempFile) Close() error {
	if t.file.Close() == nil && !t.unlinked {
		_ = os.Remove(t.file.Name())
	}
	return t.body.Close()
}
