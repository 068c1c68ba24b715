package objects

import (
	"bytes"
	"errors"
	"io"
)

const (
	// maxString bounds a string that is held back for rewriting. A longer one is content, not an ID.
	maxString = 2048
	// maxDepth is deeper than any API nests an ID.
	maxDepth = 24
)

// rewriter replaces the strings of ID fields in JSON, JSON Lines and server-sent events, which it
// takes in chunks of any size. It copies all other bytes, valid or not, and holds back only an
// incomplete string of an ID field.
type rewriter struct {
	// replace returns the new text of a string. The parent is the field of the enclosing object.
	replace func(parent, f field, text string) string
	// pad adds spaces after a string that has become shorter, which preserves the input's length.
	pad bool
	// resolve, if set, loads what replace has lacked since the last call, and reports whether there
	// was any. The chunk is then rewritten again, so that all its IDs cost one call to the cluster.
	resolve func() bool
	// onItemReference, if set, gets the ID of each item without content, which the provider loads.
	onItemReference func(id string)
	// operation means that the outermost metadata is Google's. All other metadata is user data.
	operation bool
	stateless bool // see Route

	hasThread bool // the outermost object has one

	levels  [maxDepth]level
	depth   int
	field   field // of the next value
	wantKey bool

	inString, escaped bool
	holding           bool   // the current string goes to held
	held              []byte // the start of a key, or of a value to replace

	// last is the latest replacement. Every delta of a stream repeats its item's ID.
	last struct {
		parent, field field
		from, to      string
	}
}

// level is an open object or array.
type level struct {
	field              field
	array              bool
	userData, metadata bool   // it is, or is within, such a field
	id                 string // of a request's object
	hasContent         bool   // it has a member that a reference to an item lacks
}

// structural has the bytes that matter outside strings.
var structural = [256]bool{'"': true, '{': true, '}': true, '[': true, ']': true, ',': true}

// rewrite appends the output for the next chunk to out.
func (w *rewriter) rewrite(out, in []byte) []byte {
	if w.resolve == nil {
		return w.rewriteOnce(out, in)
	}
	for {
		start, held := *w, string(w.held)
		if result := w.rewriteOnce(out, in); !w.resolve() {
			return result
		}
		*w, w.held = start, []byte(held)
	}
}

func (w *rewriter) rewriteOnce(out, in []byte) []byte {
	copied := 0
	for at := 0; at < len(in); at++ {
		if !w.inString {
			if structural[in[at]] {
				w.token(in[at])
			}
			continue
		}
		start := at
		at += w.stringEnd(in[at:])
		if w.inString = at == len(in); !w.holding {
			w.wantKey = w.wantKey && w.inString
			continue
		}
		text := in[start:at]
		if !w.wantKey {
			out, copied = append(out, in[copied:start]...), start
		}
		if len(w.held)+len(text) > w.limit() {
			out, w.holding = w.flush(out), false
			w.wantKey = w.wantKey && w.inString
			continue
		}
		if w.inString || len(w.held) > 0 {
			w.held = append(w.held, text...)
			text = w.held
		}
		switch {
		case w.inString && !w.wantKey:
			copied = at
		case w.inString:
		case w.wantKey:
			if w.pad {
				text = unescape(text)
				w.noteMember(text)
			}
			w.field, w.wantKey, w.held = fieldIn(w.top().field, text, w.stateless), false, w.held[:0]
		default:
			out, copied, w.held = w.appendValue(out, text), at+1, w.held[:0]
		}
	}
	return append(out, in[copied:]...)
}

// noteMember notes the name of a member of the current object, whose depth is within maxDepth.
func (w *rewriter) noteMember(name []byte) {
	switch string(name) {
	case "id", "type", "status", "summary":
	default:
		w.levels[w.depth].hasContent = true
	}
}

// limit returns the length of the longest string to replace. Requests have the longer IDs.
func (w *rewriter) limit() int {
	if w.pad {
		return maxIDLen
	}
	return maxString
}

// flush appends the bytes that are held back.
func (w *rewriter) flush(out []byte) []byte {
	if !w.wantKey {
		out = append(out, w.held...)
	}
	w.held = w.held[:0]
	return out
}

// stringEnd returns the index of the quote that ends the current string, or len(in).
func (w *rewriter) stringEnd(in []byte) int {
	for at := 0; ; {
		end := len(in)
		if n := bytes.IndexByte(in[at:], '"'); n >= 0 {
			end = at + n
		}
		run := end // the start of the backslashes before end
		for run > at && in[run-1] == '\\' {
			run--
		}
		escaped := ((end-run)%2 == 1) != (run == at && w.escaped)
		if w.escaped = escaped && end == len(in); !escaped || end == len(in) {
			return end
		}
		at = end + 1
	}
}

func (w *rewriter) token(c byte) {
	top := w.top()
	switch {
	case c == '{' || c == '[':
		if w.depth == 0 {
			w.field = fieldRoot
		} else if c == '[' && w.field == fieldVariables { // only an object has the caller's names
			w.field = fieldOther
		}
		w.hasThread = w.hasThread || w.depth == 1 && w.field == fieldThread
		toolInput := w.field.isInput() && c == '{' && !top.array && w.depth > 1
		userMetadata := w.field == fieldMetadata && (!w.operation || w.depth > 1)
		if w.depth++; w.depth < maxDepth {
			w.levels[w.depth] = level{field: w.field, array: c == '[',
				userData: top.userData || w.field == fieldUserData || toolInput || userMetadata,
				metadata: top.metadata || w.field == fieldMetadata}
		}
		w.wantKey = c == '{'
	case w.depth == 0: // the framing of server-sent events
	case c == '"':
		if w.wantKey {
			w.field = fieldOther
		}
		w.inString = true
		w.holding = !top.userData && (w.wantKey || w.field >= fieldID &&
			(!top.metadata || w.field.isResource() || w.field == fieldBatchOutput))
	case c == ',':
		w.field, w.wantKey = top.field, !top.array
	default:
		if top.id != "" && !top.hasContent && (top.field.isInput() || top.field == fieldObject) {
			w.onItemReference(top.id)
		}
		w.depth--
	}
}

func (w *rewriter) top() level {
	if w.depth >= maxDepth {
		return level{userData: true}
	}
	return w.levels[w.depth]
}

// appendValue appends the replacement of a string's text, and the closing quote.
func (w *rewriter) appendValue(out, text []byte) []byte {
	last, parent := &w.last, w.top().field
	if last.from != string(text) || last.field != w.field || last.parent != parent {
		last.parent, last.field, last.from = parent, w.field, string(text)
		last.to = w.replace(parent, w.field, last.from)
	}
	if w.field == fieldID && w.onItemReference != nil {
		w.levels[w.depth].id = last.from
	}
	out = append(append(out, last.to...), '"')
	for n := len(last.to); w.pad && n < len(text); n++ {
		out = append(out, ' ')
	}
	return out
}

// all rewrites a complete text.
func (w *rewriter) all(text []byte) []byte {
	return w.flush(w.rewrite(make([]byte, 0, len(text)), text))
}

// rewrittenBody applies a rewriter to a body.
type rewrittenBody struct {
	io.ReadCloser
	rewriter *rewriter
	out      []byte // the output of the latest read
	sent     int    // the length of the prefix of out that was returned
	err      error  // follows out
}

// Read implements io.Reader.
func (b *rewrittenBody) Read(p []byte) (int, error) {
	for b.sent == len(b.out) && b.err == nil && len(p) > 0 {
		var n int
		n, b.err = b.ReadCloser.Read(p)
		if b.out, b.sent = b.rewriter.rewrite(b.out[:0], p[:n]), 0; errors.Is(b.err, io.EOF) {
			b.out = b.rewriter.flush(b.out)
		}
	}
	n := copy(p, b.out[b.sent:])
	if b.sent += n; b.sent < len(b.out) {
		return n, nil
	}
	return n, b.err
}
