package textfile

import (
	"bytes"
	"fmt"
	"io"
	"os"
)

// Read reads at most limit bytes of a file, or of stdin if name is "-".
func Read(name string, stdin io.Reader, limit int64) ([]byte, error) {
	if name == "-" {
		return io.ReadAll(io.LimitReader(stdin, limit))
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var data bytes.Buffer
	if info, err := f.Stat(); err == nil && info.IsDir() {
		return nil, fmt.Errorf("%s is a directory: specify the files in it", name)
	} else if err == nil {
		// One allocation needs a third of the memory of repeated growth.
		data.Grow(int(min(info.Size(), limit)) + bytes.MinRead)
	}
	_, err = data.ReadFrom(io.LimitReader(f, limit))
	return data.Bytes(), err
}
