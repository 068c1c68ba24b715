// Package textfile decodes text files as editors and spreadsheets save them: it recognizes
// encodings, line endings, binary file types and the labels of summary rows.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// BOM is the byte-order mark in UTF-8.
const BOM = "\xef\xbb\xbf"

// MagicBytes is how much of a file Detect needs.
const MagicBytes = 8

// Type is the type of a file.
type Type int

// The types that Detect recognizes. Any other file is Text.
const (
	Text Type = iota
	Gzip
	Zstd
	Bzip2
	XZ
	Workbook // or another ZIP archive
	Parquet
)

var signatures = map[string]Type{
	"\x1f\x8b": Gzip, "\x28\xb5\x2f\xfd": Zstd, "\x50\x2a\x4d\x18": Zstd,
	"\xfd7zXZ\x00": XZ, "PK\x03\x04": Workbook, "\xd0\xcf\x11\xe0": Workbook, "PAR1\x15": Parquet,
}

// Detect returns the type of the file that starts with head.
func Detect(head []byte) Type {
	for magic, t := range signatures {
		if bytes.HasPrefix(head, []byte(magic)) {
			return t
		}
	}
	// "BZh" alone could start a key. The block size follows, and then a block or the end marker.
	if len(head) >= MagicBytes && string(head[:3]) == "BZh" &&
		(string(head[4:8]) == "1AY&" || string(head[4:8]) == "\x17rE8") {
		return Bzip2
	}
	return Text
}

// ErrNUL is the error for a text file that contains the byte 0.
var ErrNUL = errors.New("the file is binary, or UTF-16 without a byte-order mark: save it as UTF-8")

// NewReader returns a reader that removes a leading byte-order mark, and converts to UTF-8 if the
// mark is that of UTF-16. It does not change a file without a mark.
func NewReader(file io.Reader) io.Reader {
	return transform.NewReader(file, unicode.BOMOverride(transform.Nop))
}

// Decode is like NewReader for a file in memory. The result may share memory with data.
func Decode(data []byte) []byte {
	if len(data) == 0 || data[0] < utf8.RuneSelf {
		return data // without a copy, because a backup can be large
	}
	// The decoders replace invalid input, and never fail.
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	return text
}

// ReadFile reads and decodes a file. It stops with an error after maxBytes.
func ReadFile(path string, maxBytes int) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, int64(maxBytes)+1))
	switch {
	case err != nil:
		return nil, err
	case len(data) > maxBytes:
		return nil, fmt.Errorf("%s: has more than %d bytes", path, maxBytes)
	}
	return Decode(data), nil
}

// AppendWindows1252 converts text from Windows-1252 to UTF-8, and appends it to dst.
func AppendWindows1252(dst, text []byte) []byte {
	for _, c := range text {
		dst = utf8.AppendRune(dst, charmap.Windows1252.DecodeByte(c))
	}
	return dst
}

// ScanLines is a bufio.SplitFunc for lines that end with \n, \r\n or \r.
func ScanLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	end := indexLineEnd(data)
	switch {
	case end < 0 && atEOF && len(data) > 0:
		return len(data), data, nil
	case end < 0, data[end] == '\r' && end+1 == len(data) && !atEOF:
		return 0, nil, nil
	case bytes.HasPrefix(data[end:], []byte("\r\n")):
		return end + 2, data[:end], nil
	}
	return end + 1, data[:end], nil
}

// indexLineEnd is a faster bytes.IndexAny(data, "\r\n"). It searches in blocks, so that a file
// without \n is not scanned to its end for each line.
func indexLineEnd(data []byte) int {
	const blockBytes = 1024
	for start := 0; start < len(data); start += blockBytes {
		block := data[start:min(start+blockBytes, len(data))]
		lf := bytes.IndexByte(block, '\n')
		if lf >= 0 {
			block = block[:lf]
		}
		if cr := bytes.IndexByte(block, '\r'); cr >= 0 {
			return start + cr
		}
		if lf >= 0 {
			return start + lf
		}
	}
	return -1
}
