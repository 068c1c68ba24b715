package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"

	"github.com/leased-io/leased/internal/atomicfile"
)

// sniffBytes of an existing file are read to see whether it is HTML.
const sniffBytes = 512

var htmlStart = regexp.MustCompile(`(?i)^\x{feff}?\s*<(!doctype\s+)?html[\s>]`)

// HTMLFile is the output file of --html. It is written to a temporary file in the same directory
// and then renamed, so an existing file is replaced atomically. A nil HTMLFile writes nothing.
type HTMLFile struct {
	file *atomicfile.File
}

// CreateHTMLFile creates the temporary file for path, so that an unwritable path fails before a
// long run starts. It returns nil if path is empty.
func CreateHTMLFile(path string) (*HTMLFile, error) {
	if path == "" {
		return nil, nil
	}
	target, err := replaceableTarget(path)
	if err != nil {
		return nil, UsageErrorf("--html: %w", err)
	}
	file, err := atomicfile.Create(target, 0o600)
	if err != nil {
		return nil, UsageErrorf("--html: %w", err)
	}
	return &HTMLFile{file}, nil
}

// replaceableTarget returns the file that path names, following symbolic links. An existing file
// must be empty or HTML, because the shell expands "--html access.log*" to the name of a log.
func replaceableTarget(path string) (string, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return path, nil
	case err != nil:
		return "", err
	case !info.Mode().IsRegular():
		return "", &os.PathError{Op: "write", Path: path,
			Err: errors.New("the path exists and is not a regular file")}
	}
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	head, err := io.ReadAll(io.LimitReader(file, sniffBytes))
	if err != nil {
		return "", err
	}
	if len(head) > 0 && !htmlStart.Match(head) {
		return "", fmt.Errorf("%s exists and is not an HTML file: choose another name, such as "+
			"report.html", path)
	}
	return filepath.EvalSymlinks(path)
}

// Discard removes the temporary file, unless the report was committed.
func (h *HTMLFile) Discard() {
	if h != nil {
		h.file.Discard()
	}
}

// Commit writes the report and renames it to its path.
func (h *HTMLFile) Commit(write func(io.Writer) error) error {
	if h == nil {
		return nil
	}
	b := bufio.NewWriter(h.file)
	err := errors.Join(write(b), b.Flush(), h.file.Chmod(0o644))
	if err == nil {
		err = h.file.Commit()
	}
	if err != nil {
		return Errorf(ExitFailed, "--html: %w", err)
	}
	return nil
}
