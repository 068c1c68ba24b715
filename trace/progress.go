package trace

import (
	"io"
	"os"
)

// Progress returns how many bytes of its files the reader has read, and their total size when it
// was opened. Both count compressed bytes. read exceeds total if a file has grown, or is a pipe.
func (r *Reader) Progress() (read, total int64) { return r.bytes.read, r.bytes.total }

// byteCounter counts what is read from the current file of a Reader, and from those before.
type byteCounter struct {
	file        io.Reader
	read, total int64
}

func (c *byteCounter) Read(p []byte) (int, error) {
	n, err := c.file.Read(p)
	c.read += int64(n)
	return n, err
}

// expect adds the sizes of files to the total. A file that is missing fails when it is opened.
func (c *byteCounter) expect(paths ...string) {
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			c.total += info.Size()
		}
	}
}
