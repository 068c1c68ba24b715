// Package textfile decodes text files as editors and spreadsheets save them: it recognizes
// encodings, line endings, binary file types and the labels of summary rows.
package textfile

import (
	"bytes"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

// BOM is the byte-order mark in UTF-8.
const BOM = "\xef\xbb\xbf"

// MagicBytes is how much of a file Detect and FromUTF16 need.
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

// FromUTF16 converts file to UTF-8 if its first bytes, head, show that it is in UTF-16, with or
// without a byte-order mark. Otherwise it returns file and false.
func FromUTF16(file io.Reader, head []byte) (text io.Reader, converted bool) {
	order := unicode.LittleEndian
	switch {
	case len(head) < 2:
		return file, false
	case head[0] == 0xff && head[1] == 0xfe, head[0] != 0 && head[1] == 0:
	case head[0] == 0xfe && head[1] == 0xff, head[0] == 0 && head[1] != 0:
		order = unicode.BigEndian
	default:
		return file, false
	}
	return unicode.UTF16(order, unicode.UseBOM).NewDecoder().Reader(file), true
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
