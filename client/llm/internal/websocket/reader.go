// Package websocket tells the messages of a websocket apart while its bytes pass through as they
// are (RFC 6455). It knows no extensions: whoever uses it keeps them from being agreed on.
package websocket

import (
	"bytes"
	"encoding/binary"
	"io"
	"math"
)

// Reader reads one direction of a websocket, in pieces of any size. The zero value is ready.
type Reader struct {
	head [maxHead]byte // of the frame
	read int           // bytes of it
	left uint64        // bytes of the payload that are to come
	mask int           // the next byte of the mask
	open bool          // a message has begun, and not ended
}

const (
	maxHead = 14
	maskLen = 4
	// Of a frame's first two bytes:
	final    = 0x80
	control  = 0x08
	masked   = 0x80
	textType = 0x01
)

// Part is what the next bytes are.
type Part struct {
	Size    int  // how many
	Control bool // of a ping, a pong or a close, which may come in the middle of a message
	End     bool // the message ends with them, or the control frame
}

// Next reads from p, which is not empty, up to the end of a frame at most. What belongs to the text
// of a message is written to text, whose errors do not matter.
func (r *Reader) Next(p []byte, text io.Writer) Part {
	if r.read < r.headLen() {
		part := Part{}
		for ; part.Size < len(p) && r.read < r.headLen(); part.Size++ {
			r.head[r.read] = p[part.Size]
			r.read++
		}
		part.Control = r.head[0]&control != 0
		if r.read < r.headLen() {
			return part
		}
		r.left, r.mask = r.payloadLen(), 0
		r.open = r.open || !part.Control
		return r.end(part)
	}
	part := Part{Size: int(min(uint64(len(p)), r.left)), Control: r.head[0]&control != 0}
	if r.left -= uint64(part.Size); !part.Control {
		r.write(p[:part.Size], text)
	}
	return r.end(part)
}

// end ends the frame if nothing of it is to come.
func (r *Reader) end(part Part) Part {
	if r.left > 0 {
		return part
	}
	part.End = r.head[0]&final != 0
	r.open = r.open && (part.Control || !part.End)
	r.read = 0
	return part
}

// Between reports whether a whole message may be put in here.
func (r *Reader) Between() bool { return r.read == 0 && !r.open }

// headLen returns how long the frame's head is, as far as that is known.
func (r *Reader) headLen() int {
	if r.read < 2 {
		return 2
	}
	n := 2
	switch r.head[1] &^ masked {
	case 126:
		n += 2
	case 127:
		n += 8
	}
	if r.head[1]&masked != 0 {
		n += maskLen
	}
	return n
}

func (r *Reader) payloadLen() uint64 {
	switch n := r.head[1] &^ masked; n {
	case 126:
		return uint64(binary.BigEndian.Uint16(r.head[2:]))
	case 127:
		return binary.BigEndian.Uint64(r.head[2:])
	default:
		return uint64(n)
	}
}

// write writes what p says to text.
func (r *Reader) write(p []byte, text io.Writer) {
	if r.head[1]&masked == 0 {
		_, _ = text.Write(p)
		return
	}
	mask := r.head[r.headLen()-maskLen : r.headLen()]
	var plain [512]byte
	for len(p) > 0 {
		n := min(len(p), len(plain))
		for i, c := range p[:n] {
			plain[i] = c ^ mask[r.mask%maskLen]
			r.mask++
		}
		_, _ = text.Write(plain[:n])
		p = p[n:]
	}
}

// Text returns the text of the message that frames are of.
func Text(frames []byte) []byte {
	var r Reader
	var text bytes.Buffer
	for len(frames) > 0 {
		frames = frames[r.Next(frames, &text).Size:]
	}
	return text.Bytes()
}

// GoingAway is the frame by which a server that stops closes a websocket.
var GoingAway = []byte{final | 0x08, 2, 1001 >> 8, 1001 & 0xff}

// TryAgainLater is the frame by which a server closes a WebSocket that has exceeded a rate limit.
var TryAgainLater = []byte{final | 0x08, 2, 1013 >> 8, 1013 & 0xff}

// Message returns the frame of a server's message, which has no mask.
func Message(text []byte) []byte {
	head := []byte{final | textType, byte(len(text))}
	switch {
	case len(text) > math.MaxUint16:
		head[1] = 127
		head = binary.BigEndian.AppendUint64(head, uint64(len(text)))
	case len(text) >= 126:
		head[1] = 126
		head = binary.BigEndian.AppendUint16(head, uint16(len(text)))
	}
	return append(head, text...)
}
