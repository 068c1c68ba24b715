package websocket

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// frame returns a masked frame, as clients send it.
func frame(first byte, text string) []byte {
	f := Message([]byte(text))
	f[0] = first
	head := len(f) - len(text)
	f[1] |= masked
	mask := []byte{1, 2, 3, 4}
	for i := range text {
		f[head+i] ^= mask[i%maskLen]
	}
	return append(append(append([]byte(nil), f[:head]...), mask...), f[head:]...)
}

// TestMessageBoundaries uses chunks of several sizes, and a ping inside a fragmented message.
func TestMessageBoundaries(t *testing.T) {
	long, longer := strings.Repeat("long ", 200), strings.Repeat("long ", 20_000)
	var all []byte
	for _, f := range [][]byte{
		frame(0x81, "one"), frame(0x01, "be"), frame(0x89, "ping"), frame(0x00, ""), frame(0x80, "gun"),
		Message([]byte(long)), frame(0x81, longer), frame(0x8a, ""), frame(0x81, ""),
		Message([]byte("end")),
	} {
		all = append(all, f...)
	}
	want := []string{"one", "begun", long, longer, "", "end"}
	for _, size := range []int{1, 2, 3, 7, 4096, len(all)} {
		var r Reader
		var got []string
		var text bytes.Buffer
		for rest := all; len(rest) > 0; {
			part := r.Next(rest[:min(size, len(rest))], &text)
			rest = rest[part.Size:]
			if part.End && !part.Control {
				got = append(got, text.String())
				text.Reset()
				if !r.AtBoundary() {
					t.Fatalf("no boundary after message %d", len(got))
				}
			} else if !part.Control && r.AtBoundary() {
				t.Fatalf("boundary inside message %d", len(got))
			}
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("in chunks of %d: got %.100q", size, got)
		}
	}
	if got := string(Text(frame(0x81, long))); got != long {
		t.Errorf("got %.100q", got)
	}
}
