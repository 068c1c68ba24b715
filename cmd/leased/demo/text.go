package demo

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"io"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const (
	// peeked is how much of a file says what it is, in bytes.
	peeked = 64 << 10
	// maxWindow bounds the memory that reading a compressed file takes.
	maxWindow = 64 << 20
)

// otherFiles are told by how they begin, with what to do about them.
var otherFiles = []struct{ begin, what string }{
	{"PK\x03\x04", "a workbook or a ZIP archive: save it as CSV, or extract it"},
	{"PAR1", "a Parquet file: convert it to CSV"},
	{"\xfd7zXZ\x00", "compressed with xz: decompress it"},
	{"\xd0\xcf\x11\xe0", "an old workbook: save it as CSV"},
}

// openText returns the text of a file as UTF-8, whatever it is compressed with and encoded in.
func openText(r io.Reader) (*bufio.Reader, error) {
	in := bufio.NewReaderSize(r, peeked)
	for range 2 { // a text may be compressed once
		head, err := in.Peek(8)
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		var unpacked io.Reader
		switch {
		case bytes.HasPrefix(head, []byte("\x1f\x8b")):
			unpacked, err = gzip.NewReader(in)
		case bytes.HasPrefix(head, []byte("BZh")):
			unpacked, err = bzip2.NewReader(in), nil
		case bytes.HasPrefix(head, []byte("\x28\xb5\x2f\xfd")):
			unpacked, err = zstd.NewReader(in, zstd.WithDecoderConcurrency(1),
				zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxMemory(maxWindow))
		default:
			return decoded(in, head)
		}
		if err != nil {
			return nil, err
		}
		in = bufio.NewReaderSize(unpacked, peeked)
	}
	return nil, errors.New("the file is compressed twice")
}

// decoded returns the text that begins with head.
func decoded(in *bufio.Reader, head []byte) (*bufio.Reader, error) {
	for _, other := range otherFiles {
		if bytes.HasPrefix(head, []byte(other.begin)) {
			return nil, errors.New("the file is " + other.what)
		}
	}
	to := unicode.BOMOverride(transform.Nop)
	switch { // without a mark, the first letter tells
	case len(head) > 1 && head[0] != 0 && head[1] == 0:
		to = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewDecoder()
	case len(head) > 1 && head[0] == 0 && head[1] != 0:
		to = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewDecoder()
	case len(head) > 1 && head[0] == 0:
		return nil, errors.New("the file is not text: it begins with zero bytes")
	}
	text := bufio.NewReaderSize(transform.NewReader(in, to), peeked)
	begin, _ := text.Peek(peeked) // what is wrong with it is found by reading it
	if bytes.IndexByte(begin, '\r') > 0 && bytes.IndexByte(begin, '\n') < 0 {
		return bufio.NewReaderSize(oldLines{text}, peeked), nil
	}
	return text, nil
}

// oldLines ends lines as others do that end with a carriage return, as some spreadsheets save them.
type oldLines struct{ io.Reader }

func (o oldLines) Read(p []byte) (int, error) {
	n, err := o.Reader.Read(p)
	for i := range p[:n] {
		if p[i] == '\r' {
			p[i] = '\n'
		}
	}
	return n, err
}
