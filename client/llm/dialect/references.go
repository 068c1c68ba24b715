package dialect

import (
	"bytes"
	"slices"

	"github.com/leased-io/leased/internal/jsonscan"
)

// A reference is input that a request only names, and that does not change: a file, or an item of
// an earlier response. The content of a URL or a stored prompt can change, so its size is never
// known.

const (
	// maxReferences bounds the references of one request whose sizes are looked up.
	maxReferences = 1024
	// maxOutputItems bounds the items of one response that later requests can refer to by size.
	maxOutputItems = 16
)

// inputItem is the state of the item of a Responses request that a requestReader is in.
type inputItem struct {
	id     uint64
	inline bool
}

// contentBlock is the state of the innermost array element that a requestReader is in.
type contentBlock struct {
	link  blob // without a media type
	image bool
}

// noteReference finds the stored prompts and earlier output that a request refers to.
func (r *requestReader) noteReference(path []byte, v jsonscan.Value) {
	if under(path, "contents/*/parts/*/video") { // videoMetadata
		r.prompt.clips = r.prompt.clips*31 + fingerprint(v.Text)
	}
	if v.Kind != '"' {
		return
	}
	if bytes.HasSuffix(path, []byte("*/type")) {
		r.block.image = bytes.HasSuffix(v.Text, []byte("image")) ||
			string(v.Text) == "computer_call_output"
	}
	switch string(path) {
	case "prompt/id":
		r.mutableInput = true
	case "messages/*/audio/id":
		r.addReference(fingerprint(v.Text))
	case "input/*/id":
		r.item.id = fingerprint(v.Text)
	case "input/*/role", "input/*/encrypted_content", "input/*/content/*/text":
		r.item.inline = true
	case "input/*/type": // the provider loads reasoning that has only an ID and a summary
		r.item.inline = r.item.inline ||
			string(v.Text) != "item_reference" && string(v.Text) != "reasoning"
	}
}

// closeBlock ends an array element. Its link is to a document, unless its type says otherwise.
func (r *requestReader) closeBlock() {
	if b := r.block.link; b.linked {
		if !r.block.image {
			b.kind = "application/"
		}
		r.count(b)
	}
	r.block = contentBlock{}
}

// closeItem ends an item of a Responses request.
func (r *requestReader) closeItem() {
	if r.item.id != 0 && !r.item.inline {
		r.addReference(r.item.id)
	}
	r.item = inputItem{}
}

// addReference keeps the references in the order of the prompt, in which the preamble is first.
// An id of 0 stands for a URL.
func (r *requestReader) addReference(id uint64) {
	switch p := r.prompt; {
	case id == 0, p == nil, len(p.references) >= maxReferences:
		r.mutableInput = true
	case r.inConversation:
		p.references = append(p.references, id)
	default:
		p.references = slices.Insert(p.references, 0, id)
	}
}

// finishReferences makes the references specific to the clips that the request selects of videos.
func (p *prompt) finishReferences() {
	for i := range p.references {
		p.references[i] ^= p.clips
	}
}

func (r *Request) references() []uint64 {
	if r.prompt == nil {
		return nil
	}
	return r.prompt.references
}

// noteItem records the ID of an item in a response's output.
func (a *Answer) noteItem(v jsonscan.Value) {
	id, items := fingerprint(v.Text), a.result.items[:]
	if i := slices.Index(items, 0); i >= 0 && !slices.Contains(items, id) {
		items[i] = id
	}
}
