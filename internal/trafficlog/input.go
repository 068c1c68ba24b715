package trafficlog

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync/atomic"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/leased-io/leased/internal/textfile"
)

const (
	// sampleBytes of each file are used for detection. The sample grows, up to maxSampleBytes,
	// until it has minSampleLines.
	sampleBytes    = 256 << 10
	maxSampleBytes = 4 * maxLineBytes
	minSampleLines = 4

	bufferBytes = 64 << 10
	// maxZstdWindow is that of `zstd --long`.
	maxZstdWindow = 128 << 20
	// maxLayers allows a compressed log that a download has compressed again.
	maxLayers = 2
	// tarMagicOffset is the position of "ustar" in a tar archive.
	tarMagicOffset = 257
)

// input is the text of one file, decompressed and converted from UTF-16.
type input struct {
	name       string
	file       *os.File    // nil for standard input, and after close
	info       fs.FileInfo // nil if unknown
	compressed bool

	sample   []byte    // the start of the text
	complete bool      // sample is the whole text
	rest     io.Reader // the text after sample
	err      error     // the first error of rest, including io.EOF
}

func openInput(path string, stdin io.Reader) (in *input, err error) {
	in = &input{name: "standard input", rest: stdin}
	if path != "-" {
		if in.file, err = os.Open(path); err != nil {
			return nil, err
		}
		in.name, in.rest = printable(path), in.file
	}
	if f, ok := in.rest.(fs.File); ok {
		in.info, _ = f.Stat() // without it, progress has no total
	}
	return in, nil
}

// start reads the sample. All bytes that are read from the file are added to progress.
func (in *input) start(progress *atomic.Int64) error {
	if in.info != nil && in.info.IsDir() {
		return errors.New("it is a directory: list the log files in it")
	}
	in.rest = countingReader{in.rest, progress}
	if err := in.decode(); err != nil {
		return err
	}
	for in.err == nil && len(in.sample) < maxSampleBytes && countLines(in.sample) < minSampleLines {
		more, _ := io.ReadAll(io.LimitReader(in, sampleBytes)) // in.err has the error
		in.sample = append(in.sample, more...)
	}
	in.complete = errors.Is(in.err, io.EOF)
	switch {
	case in.failed() && countLines(in.sample) < 2:
		return in.describe(in.err)
	case bytes.HasPrefix(in.sample[min(tarMagicOffset-1, len(in.sample)):], []byte("\x00ustar")):
		return errors.New("the file is a tar archive: extract it")
	case len(in.sample) > 1 && (in.sample[0] == 0) != (in.sample[1] == 0): // not a sparse file
		return textfile.ErrNUL
	}
	return nil
}

// decode wraps in.rest in the decoders that its content needs.
func (in *input) decode() error {
	for range maxLayers + 1 {
		buffered := bufio.NewReaderSize(in.rest, bufferBytes)
		head, err := buffered.Peek(textfile.MagicBytes)
		if err != nil && !errors.Is(err, io.EOF) {
			return in.describe(err)
		}
		switch textfile.Detect(head) {
		case textfile.Text:
			in.rest = textfile.NewReader(buffered)
			return nil
		case textfile.Gzip:
			in.rest, err = gzip.NewReader(buffered)
		case textfile.Bzip2:
			in.rest = bzip2.NewReader(buffered)
		case textfile.Zstd: // without concurrency, the decoder has no goroutine to close
			in.rest, err = zstd.NewReader(buffered, zstd.WithDecoderConcurrency(1),
				zstd.WithDecoderMaxMemory(maxZstdWindow))
		case textfile.XZ:
			return errors.New("the file is compressed with xz: decompress it with xz -d")
		case textfile.Workbook:
			return errors.New("the file is a workbook or a ZIP archive: save it as CSV, or extract it")
		case textfile.Parquet:
			return errors.New("the file is a Parquet file: convert it to CSV")
		}
		if in.compressed = true; err != nil {
			return in.describe(err)
		}
	}
	return errors.New("the file is compressed more than twice: decompress it")
}

func (in *input) describe(err error) error {
	if in.compressed {
		return fmt.Errorf("the compressed file is truncated or damaged: %w", err)
	}
	return err
}

// Read reads the text after the sample. It repeats an error that ended the sample.
func (in *input) Read(p []byte) (n int, _ error) {
	if in.err == nil {
		n, in.err = in.rest.Read(p)
	}
	return n, in.err
}

func (in *input) failed() bool { return in.err != nil && !errors.Is(in.err, io.EOF) }

// scanSample returns a scanner of the sample's complete records.
func (in *input) scanSample(split bufio.SplitFunc) *scanner {
	return newScanner(bytes.NewReader(in.sample), split, func() bool { return !in.complete })
}

// scanAll returns a scanner of the whole text. It may be called once.
func (in *input) scanAll(split bufio.SplitFunc) *scanner {
	return newScanner(io.MultiReader(bytes.NewReader(in.sample), in), split, in.failed)
}

// close closes the file and frees its buffers. It may be called again.
func (in *input) close() error {
	file := in.file
	in.file, in.sample, in.rest, in.err = nil, nil, nil, fs.ErrClosed
	if file == nil {
		return nil
	}
	return file.Close()
}

type countingReader struct {
	io.Reader
	count *atomic.Int64
}

func (c countingReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.count.Add(int64(n))
	return n, err
}
