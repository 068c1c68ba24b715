package websocket

import (
	"crypto/rand"
	"io"
)

// Replace returns the frames of a client's message with another text. Control frames between the
// fragments of the original come first.
func Replace(frames, text []byte) []byte {
	var r Reader
	var out []byte
	for len(frames) > 0 {
		part := r.Next(frames, io.Discard)
		if part.Control {
			out = append(out, frames[:part.Size]...)
		}
		frames = frames[part.Size:]
	}
	unmasked := Message(text)
	head := unmasked[:len(unmasked)-len(text)]
	head[1] |= 0x80 // clients must mask (RFC 6455, section 5.3)
	var mask [4]byte
	_, _ = rand.Read(mask[:]) // it never fails
	out = append(append(out, head...), mask[:]...)
	for i, c := range text {
		out = append(out, c^mask[i%len(mask)])
	}
	return out
}
