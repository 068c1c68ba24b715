package cli

import (
	"bufio"
	"errors"
	"io"
	"os"
	"path/filepath"
)

// HTMLFile is the output file of --html. It is written to a temporary file in the same directory
// and then renamed, so an existing file is replaced atomically. A nil HTMLFile writes nothing.
type HTMLFile struct {
	path string
	file *os.File // the temporary file; nil after Commit or Discard
}

// CreateHTMLFile creates the temporary file for path, so that an unwritable path fails before a
// long run starts. It returns nil if path is empty.
func CreateHTMLFile(path string) (*HTMLFile, error) {
	if path == "" {
		return nil, nil
	}
	err := checkReplaceable(path)
	if err == nil {
		var file *os.File
		if file, err = os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*"); err == nil {
			return &HTMLFile{path: path, file: file}, nil
		}
	}
	if pathErr, ok := errors.AsType[*os.PathError](err); ok {
		// Report the user's path, not the temporary one.
		err = &os.PathError{Op: "write", Path: path, Err: pathErr.Err}
	}
	return nil, UsageErrorf("--html: %w", err)
}

// checkReplaceable returns an error if path exists and is not a regular file.
func checkReplaceable(path string) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return &os.PathError{Op: "write", Path: path,
			Err: errors.New("the path exists and is not a regular file")}
	}
	return nil
}

// Discard removes the temporary file, unless the report was committed.
func (h *HTMLFile) Discard() {
	if h == nil || h.file == nil {
		return
	}
	_ = h.file.Close() // the file is removed next
	_ = os.Remove(h.file.Name())
	h.file = nil
}

// Commit writes the report and renames it to its path.
func (h *HTMLFile) Commit(write func(io.Writer) error) error {
	if h == nil {
		return nil
	}
	b := bufio.NewWriter(h.file)
	err := errors.Join(write(b), b.Flush(), h.file.Chmod(0o644), h.file.Close())
	if err == nil {
		err = os.Rename(h.file.Name(), h.path)
	}
	if err != nil {
		return Errorf(ExitFailed, "--html: %w", err)
	}
	h.file = nil
	return nil
}
