package dialect

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"

	"github.com/leased-io/leased/internal/jsonscan"
)

// frames reads the binary frames of Bedrock's streams: the length of all, the length of the
// headers, a checksum of both, the headers, a payload in JSON, a checksum. Checksums are the
// caller's to check. https://docs.aws.amazon.com/lexv2/latest/dg/event-stream-encoding.html
type frames struct {
	answer  *Answer
	payload jsonscan.Scanner // of the frame
	inner   jsonscan.Scanner // of the event that some payloads have, as base64

	prelude [preludeSize]byte
	read    int64  // bytes of the frame so far
	size    int64  // of the whole frame; 0: not known yet
	start   int64  // of its payload
	headers []byte // as far as they are kept
	broken  bool
}

const (
	preludeSize  = 12
	checksumSize = 4
	// maxFrame and maxHeaders bound what is taken for a frame. Of the headers the first keptHeaders
	// bytes are kept: they name the event.
	maxFrame    = 24 << 20
	maxHeaders  = 128 << 10
	keptHeaders = 1 << 10
)

func newFrames(a *Answer) *frames {
	f := &frames{answer: a}
	f.inner.Handler = &eventReader{answer: a}
	payload := &payloadReader{eventReader: eventReader{answer: a}, inner: &f.inner}
	f.payload.Handler, f.payload.Part = payload, payload.Part
	return f
}

// Write reads on. What does not fit the format ends the reading: the lengths are lost then.
func (f *frames) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0 && !f.broken; {
		rest = rest[f.step(rest):]
	}
	return len(p), nil
}

// step reads bytes of one part of a frame, and returns how many.
func (f *frames) step(p []byte) int {
	var n int64
	upTo := func(end int64) []byte {
		n = min(int64(len(p)), end-f.read)
		return p[:n]
	}
	switch {
	case f.read < preludeSize:
		copy(f.prelude[f.read:], upTo(preludeSize))
	case f.read < f.start:
		header := upTo(f.start)
		f.headers = append(f.headers, header[:min(len(header), keptHeaders-len(f.headers))]...)
	case f.read < f.size-checksumSize:
		_, _ = f.payload.Write(upTo(f.size - checksumSize))
	default:
		upTo(f.size)
	}
	f.read += n
	switch f.read {
	case preludeSize:
		f.size = int64(binary.BigEndian.Uint32(f.prelude[:]))
		headers := int64(binary.BigEndian.Uint32(f.prelude[4:]))
		f.start = preludeSize + headers
		f.broken = f.size > maxFrame || headers > maxHeaders || f.size < f.start+checksumSize
	case f.start:
		if bytes.Contains(f.headers, []byte("exception")) {
			f.answer.result.Failed, f.answer.result.Complete = true, true
			f.answer.errorClass.exception(f.headers)
		}
	case f.size:
		f.end()
	}
	return int(n)
}

// end ends a frame.
func (f *frames) end() {
	if bytes.Contains(f.headers, []byte("metadata")) {
		f.answer.result.Complete = true // the last event of ConverseStream, with the usage
	}
	f.payload.Reset()
	f.inner.Reset()
	f.read, f.size, f.headers = 0, 0, f.headers[:0]
}

// payloadReader reads a payload that is an event, or has one in its member bytes.
type payloadReader struct {
	eventReader
	inner *jsonscan.Scanner
	left  []byte // base64 that makes no whole byte yet
	plain [3 * jsonscan.MaxValue / 4]byte
}

// Part reads the event within.
func (r *payloadReader) Part(path, part []byte) {
	if string(path) != "bytes" {
		return
	}
	for len(part) > 0 {
		n := min(len(part), jsonscan.MaxValue-len(r.left))
		r.left = append(r.left, part[:n]...)
		part = part[n:]
		whole := len(r.left) / 4 * 4
		n, _ = base64.StdEncoding.Decode(r.plain[:], r.left[:whole])
		_, _ = r.inner.Write(r.plain[:n])
		r.left = append(r.left[:0], r.left[whole:]...)
	}
}

// Value ends the event within.
func (r *payloadReader) Value(path []byte, v jsonscan.Value) {
	if string(path) == "bytes" {
		r.left, r.recognized = r.left[:0], true // the inner event decides about the preamble
		return
	}
	r.eventReader.Value(path, v)
}
