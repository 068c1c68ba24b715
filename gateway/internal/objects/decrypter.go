package objects

import (
	"bytes"
	"encoding/json/jsontext"
	"strings"

	"github.com/leased-io/leased/internal/jsonscan"
)

// decrypter checks and decrypts the IDs in the JSON of a request, and then passes it on. It
// overwrites an ID in place and pads it with spaces, so that all offsets stay valid.
type decrypter struct {
	walker
	scope *Scope
	raw   func(jsonscan.Value) []byte // returns the bytes of a value
	next  jsonscan.Handler
}

var discard = jsonscan.ValueFunc(func([]byte, jsonscan.Value) {})

// decrypter returns the handler for a text that is in memory.
func (s *Scope) decrypter(text []byte, next jsonscan.Handler) *decrypter {
	return &decrypter{walker: walker{stateless: s.route.stateless}, scope: s, next: next,
		raw: func(v jsonscan.Value) []byte { return text[v.Start:v.End] }}
}

// Open implements jsonscan.Handler.
func (d *decrypter) Open(path []byte, kind byte, at int64) {
	d.scope.route.noteOption(path, jsonscan.Value{Kind: kind})
	d.walker.Open(path, kind, at)
	d.next.Open(path, kind, at)
}

// Value implements jsonscan.Handler.
func (d *decrypter) Value(path []byte, v jsonscan.Value) {
	d.scope.route.noteOption(path, v)
	if parent, f := d.idField(path, v); f != fieldOther {
		raw := d.raw(v)
		text := string(raw[1 : len(raw)-1])
		if f == fieldID {
			parent.id = text
		}
		if plain := d.scope.decryptField(parent.field, f, text); plain != text {
			copy(raw[1:], plain+`"`+strings.Repeat(" ", len(text)))
			plain = unescape(plain)
			v.Text, v.Size = []byte(plain[:min(len(plain), jsonscan.MaxValue)]), int64(len(plain))
		}
	}
	d.next.Value(path, v)
}

// Close implements jsonscan.Handler. The provider loads an item that has an ID and no content.
func (d *decrypter) Close(path []byte) {
	item, route := &d.levels[len(d.levels)-1], &d.scope.route
	isGeminiInput := route.resourceNames && route.Access == NeedsModel // which has no references
	if !item.hasContent && (item.field.isInput() || item.field == fieldObject) && !isGeminiInput {
		d.scope.claim(unescape(item.id), false)
	}
	d.walker.Close(path)
	d.next.Close(path)
}

// unescape returns the value of a valid JSON string without its quotation marks.
func unescape(text string) string {
	if !strings.Contains(text, `\`) {
		return text
	}
	value, _ := jsontext.AppendUnquote(nil, `"`+text+`"`) // it replaces invalid UTF-8
	return string(value)
}

// decryptField checks the IDs in the escaped text of a string, and returns it with the provider's.
func (s *Scope) decryptField(parent, f field, text string) string {
	s.claimRawIDs(parent, f, unescape(text))
	if f != fieldMessage && f != fieldFilename &&
		(!f.isResource() || strings.Contains(text, "/")) { // which a display name lacks
		text = s.decryptText(text, f == fieldItemID || f == fieldID && !parent.namesObject())
	}
	if s.route.job && (f == fieldReference && parent == fieldRoot ||
		f == fieldResourceRef && parent == fieldJobInput) {
		name := unescape(text)
		s.claim(name[strings.LastIndexByte(name, '/')+1:], true)
	}
	return text
}

func (s *Scope) decryptText(text string, isItem bool) string {
	if !strings.Contains(text, marker) {
		return text
	}
	return replaceWords(text, func(_, word string) string { return s.decrypt(word, isItem) })
}

// noteOption applies a value of a request that makes the provider store something.
func (r *Route) noteOption(path []byte, v jsonscan.Value) {
	switch {
	case r.returns == returnsIfStored && string(path) == "store" && v.Kind == 't':
		r.returns, r.effect = returnsObject, storesCompletion
	case r.returns == returnsObject && r.effect == noEffect && r.Access == NeedsModel &&
		string(path) == "background" && v.Kind == 't':
		r.effect = startsBackground
	case r.returns != returnsIfContainer:
	case string(path) == "thread" && v.Kind == '{':
		r.hasThread = true
	case string(path) == "container", bytes.HasPrefix(v.Text, []byte("code_execution")),
		bytes.HasPrefix(v.Text, []byte("web_")):
		r.runsContainer = true
	}
}
