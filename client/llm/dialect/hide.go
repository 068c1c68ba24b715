package dialect

import (
	"bytes"

	"github.com/leased-io/leased/internal/jsonscan"
)

// Hider removes the usage from a stream whose caller did not request it. Many callers index the
// choices of each event, and the usage event has none. All other bytes are unchanged. Hider buffers
// each event until it is complete.
type Hider struct {
	event []byte // so far
	at    int    // where its last line begins
	open  bool   // the event is too long to be held, and passes as it is
}

// maxHeld is the longest event that is held. Those that have a usage are far shorter.
const maxHeld = 64 << 10

// Hide processes the next bytes, and appends the caller's output to dst.
func (h *Hider) Hide(dst, p []byte) []byte {
	for len(p) > 0 {
		line := p
		if i := bytes.IndexByte(p, '\n'); i >= 0 {
			line = p[:i+1]
		}
		p = p[len(line):]
		h.event = append(h.event, line...)
		if line[len(line)-1] == '\n' {
			blank := len(bytes.TrimRight(h.event[h.at:], "\r\n")) == 0
			h.at = len(h.event)
			if blank {
				dst = h.end(dst)
				continue
			}
		}
		if h.open || len(h.event) > maxHeld {
			h.open = true
			dst = append(dst, h.event...)
			h.event, h.at = h.event[:0], 0
		}
	}
	return dst
}

// Flush appends any buffered bytes to dst at the end of the stream.
func (h *Hider) Flush(dst []byte) []byte { return h.end(dst) }

// end passes an event on, without its usage.
func (h *Hider) end(dst []byte) []byte {
	event, open := h.event, h.open
	h.event, h.at, h.open = h.event[:0], 0, false
	if open || !bytes.Contains(event, []byte(`"usage"`)) {
		return append(dst, event...)
	}
	var found usageFinder
	at := bytes.IndexByte(event, '{')
	_, _ = (&jsonscan.Scanner{Handler: jsonscan.ValueFunc(found.value)}).Write(event[max(at, 0):])
	switch {
	case found.usage.Kind == '{' && found.choices == 0:
		return dst
	case found.usage.Kind == 'n':
		start, end := at+int(found.usage.Start), at+int(found.usage.End)
		if start = memberStart(event, start); start > 0 {
			return append(append(dst, event[:start]...), event[end:]...)
		}
	}
	return append(dst, event...)
}

// memberStart returns where the member usage begins whose value is at the given offset, with the
// comma before it; 0: it has none, as the first member of an event, which is no chunk of a chat.
func memberStart(event []byte, value int) int {
	before := bytes.TrimRight(event[:value], " \t:")
	before, found := bytes.CutSuffix(before, []byte(`"usage"`))
	before = bytes.TrimRight(before, " \t")
	if !found || !bytes.HasSuffix(before, []byte(",")) {
		return 0
	}
	return len(before) - 1
}

// usageFinder looks for the usage of one event.
type usageFinder struct {
	choices int
	usage   jsonscan.Value
}

func (u *usageFinder) value(path []byte, v jsonscan.Value) {
	switch string(path) {
	case "choices/*":
		u.choices++
	case "usage":
		u.usage = jsonscan.Value{Kind: v.Kind, Start: v.Start, End: v.End}
	}
}
