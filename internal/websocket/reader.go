// Package websocket finds the message boundaries in a WebSocket stream (RFC 6455) that is forwarded
// unchanged, and encodes the few frames that a proxy inserts. A Reader owns the framing state of
// one direction, and never buffers a payload. Extensions are not supported, so the caller, package
// metering, must prevent their negotiation.
package websocket

import (
	"bytes"
	"encoding/binary"
	"io"
	"math"
)

// Reader parses one direction of a WebSocket, in chunks of any size. The zero value is ready.
type Reader struct {
	header [maxHeaderLen]byte // the header of the current frame
	read   int                // header bytes read
	left   uint64             // payload bytes remaining
	mask   int                // offset into the masking key
	open   bool               // a message is incomplete
}

const (
	maxHeaderLen = 14
	maskLen      = 4
	// Bits in the first two bytes of a frame:
	final    = 0x80
	control  = 0x08
	masked   = 0x80
	textType = 0x01
)

// Part describes the bytes that Next has consumed.
type Part struct {
	Size    int  // in bytes
	Control bool // they belong to a ping, pong or close frame, which may interrupt a message
	End     bool // they complete a message or a control frame
}

// Next consumes bytes of p, which must not be empty, at most up to the end of the current frame. It
// writes the unmasked payload of data frames to text, and ignores write errors.
func (r *Reader) Next(p []byte, text io.Writer) Part {
	if r.read < r.headerLen() {
		part := Part{}
		for ; part.Size < len(p) && r.read < r.headerLen(); part.Size++ {
			r.header[r.read] = p[part.Size]
			r.read++
		}
		part.Control = r.header[0]&control != 0
		if r.read < r.headerLen() {
			return part
		}
		r.left, r.mask = r.payloadLen(), 0
		r.open = r.open || !part.Control
		return r.end(part)
	}
	part := Part{Size: int(min(uint64(len(p)), r.left)), Control: r.header[0]&control != 0}
	if r.left -= uint64(part.Size); !part.Control {
		r.write(p[:part.Size], text)
	}
	return r.end(part)
}

// end completes the frame if no payload remains.
func (r *Reader) end(part Part) Part {
	if r.left > 0 {
		return part
	}
	part.End = r.header[0]&final != 0
	r.open = r.open && (part.Control || !part.End)
	r.read = 0
	return part
}

// AtBoundary reports whether the stream is between messages, so that one can be inserted.
func (r *Reader) AtBoundary() bool { return r.read == 0 && !r.open }

// headerLen returns the length of the frame header, as far as it is known.
func (r *Reader) headerLen() int {
	if r.read < 2 {
		return 2
	}
	n := 2
	switch r.header[1] &^ masked {
	case 126:
		n += 2
	case 127:
		n += 8
	}
	if r.header[1]&masked != 0 {
		n += maskLen
	}
	return n
}

func (r *Reader) payloadLen() uint64 {
	switch n := r.header[1] &^ masked; n {
	case 126:
		return uint64(binary.BigEndian.Uint16(r.header[2:]))
	case 127:
		return binary.BigEndian.Uint64(r.header[2:])
	default:
		return uint64(n)
	}
}

// write unmasks p and writes it to text.
func (r *Reader) write(p []byte, text io.Writer) {
	if r.header[1]&masked == 0 {
		_, _ = text.Write(p)
		return
	}
	mask := r.header[r.headerLen()-maskLen : r.headerLen()]
	var unmasked [512]byte
	for len(p) > 0 {
		n := min(len(p), len(unmasked))
		for i, c := range p[:n] {
			unmasked[i] = c ^ mask[r.mask%maskLen]
			r.mask++
		}
		_, _ = text.Write(unmasked[:n])
		p = p[n:]
	}
}

// Text returns the unmasked payload of the frames of a message.
func Text(frames []byte) []byte {
	var r Reader
	var text bytes.Buffer
	for len(frames) > 0 {
		frames = frames[r.Next(frames, &text).Size:]
	}
	return text.Bytes()
}

// GoingAway is the close frame of a server that shuts down.
var GoingAway = []byte{final | 0x08, 2, 1001 >> 8, 1001 & 0xff}

// TryAgainLater is the close frame for a connection that has exceeded a rate limit.
var TryAgainLater = []byte{final | 0x08, 2, 1013 >> 8, 1013 & 0xff}

// Message encodes a server's text message as one unmasked frame.
func Message(text []byte) []byte {
	header := []byte{final | textType, byte(len(text))}
	switch {
	case len(text) > math.MaxUint16:
		header[1] = 127
		header = binary.BigEndian.AppendUint64(header, uint64(len(text)))
	case len(text) >= 126:
		header[1] = 126
		header = binary.BigEndian.AppendUint16(header, uint16(len(text)))
	}
	return append(header, text...)
}
