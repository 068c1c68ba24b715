package dialect

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"slices"
	"strings"
	"sync"

	"github.com/leased-io/leased/internal/jsonscan"
)

// Request holds the fields of a request body that determine its cost. Missing numbers are 0.
type Request struct {
	Model  string // from the path, if the path names one
	Stream bool
	// Background means that the response only identifies a task that the provider continues to run.
	Background bool
	// TellsUsage means that the caller requested usage in the stream. Otherwise AskUsage is the edit
	// of the body that requests it. AskUsage is the zero Edit if the response reports usage anyway, or
	// if the provider rejects the field.
	TellsUsage bool
	AskUsage   Edit

	TextBytes  int64 // of messages, instructions, tools and schemas, names included
	BytesPer   int64 // text bytes per 1,000 tokens, by Provider.Count; 0 if not counted
	Pictures   int64
	Pages      int64 // document pages, estimated from their size
	AudioBytes int64
	MaxOutput  int64 // the output cap for all choices together; 0 if not set
	Items      int64 // inputs of an embeddings request
	// OpenedBy names why the request may use more than its input and its cap: a tool of the provider,
	// or a field that is not known to be harmless. It is empty for a closed request. See fields.go.
	OpenedBy string
	// SearchesWeb means that the request lists the provider's own tools, whose results become input.
	SearchesWeb bool
	// UnnamedFallback means that the provider may choose a fallback model, as with "default".
	UnnamedFallback bool
	// Continues is the ID of the context, stored at the provider, that precedes the input.
	Continues string
	// Conversation is a hash of the first encrypted reasoning, signature or compacted history, which
	// every later turn repeats. It is 0 if there is none, and differs between processes.
	Conversation uint64
	// SelectsProject means that the body names a Bedrock project other than the default one.
	SelectsProject bool
	// EventIDs are those of an event on a WebSocket.
	EventIDs EventIDs

	invalid   error  // see Validate
	modelName string // in a JSON body, at modelSite
	modelSite Edit
	call      Call
	billing   billing
	tokenIDs  int64     // input that is tokenized already
	overhead  int64     // input tokens that the provider may add: see noteOverhead
	prompt    *prompt   // nil unless the body is JSON
	caps      *capSites // likewise

	prompts            int64 // of the legacy completions API
	unsized, toolLoads int64 // see promptSize
	stores             bool  // the provider stores the response, which a later request can continue
	// growsUnseen means that Continues names a conversation, which changes under its ID. mutableInput
	// means that any input can change like that, as the content of a URL can.
	growsUnseen, mutableInput bool
}

// DelegatedModels returns the other models that the request may run, such as fallbacks.
func (r *Request) DelegatedModels() []string {
	if r.billing.models == "" {
		return nil
	}
	return strings.Split(r.billing.models, ",")
}

// maxID bounds ids and names of models that are remembered.
const maxID = 256

const readBufferSize = 32 << 10

// readBuffers are reused, because one is larger than all other allocations of a typical request.
var readBuffers = sync.Pool{New: func() any { return new([readBufferSize]byte) }}

// Validate returns a denial unless the body is a form or one standard JSON value, without duplicate
// names. A provider could read any other body differently than it was charged.
func (r *Request) Validate() *Denial {
	if r.invalid == nil {
		return nil
	}
	return &Denial{Reason: Malformed, Message: r.invalid.Error()}
}

// RenameModel returns the edit that replaces a model's name in a JSON body. It is the zero Edit if
// the body does not name that model.
func (r *Request) RenameModel(from, to string) Edit {
	if r.modelName != from {
		return Edit{}
	}
	quoted, _ := jsontext.AppendQuote(nil, to) // it replaces invalid UTF-8
	return Edit{At: r.modelSite.At, Drop: r.modelSite.Drop, Insert: string(quoted)}
}

// ReadRequest reads a body to EOF without retaining it. Errors come only from reading body; see
// Request.Validate.
func (c Call) ReadRequest(body io.Reader) (Request, error) { return c.ReadFiltered(body, nil) }

// ReadFiltered is ReadRequest with a filter, which may be nil. The handler that it returns gets the
// body's JSON in the same pass, and forwards it to the parser, possibly with other values.
func (c Call) ReadFiltered(
	body io.Reader, filter func(parser jsonscan.Handler) jsonscan.Handler,
) (Request, error) {
	r := requestReader{Request: Request{Model: c.Model, Stream: c.Streams, call: c}, choices: 1}
	r.api = c.api()
	r.stores = r.api == responsesAPI || r.api == interactionsAPI
	r.billing.service = c.service
	// The events of a WebSocket are JSON, whatever the Content-Type of its handshake.
	if strings.HasPrefix(strings.ToLower(c.contentType), "multipart/form-data") && c.Class != Session {
		_, params, _ := mime.ParseMediaType(c.contentType)
		r.form(multipart.NewReader(body, params["boundary"]))
		r.open("a body that is not JSON")
		r.finishBilling()
		_, err := io.Copy(io.Discard, body)
		return r.Request, err
	}
	r.sample.count = c.provider.Count
	r.prompt, r.caps = &prompt{}, &capSites{sites: make(map[string]capSite)}
	r.hash.SetSeed(promptSeed)
	scanner := &jsonscan.Scanner{Handler: &r, Hash: &r.hash, Strict: true}
	if filter != nil {
		scanner.Handler = filter(&r)
	}
	if r.sample.count != nil || c.Path == speechPath {
		scanner.Part = r.part
	}
	buffer := readBuffers.Get().(*[readBufferSize]byte)
	defer readBuffers.Put(buffer)
	if _, inMemory := body.(*bytes.Reader); !inMemory {
		body = struct{ io.Reader }{body} // a string's WriteTo would copy all of it at once
	}
	_, err := io.CopyBuffer(scanner, body, buffer[:])
	r.invalid = scanner.End()
	r.caps.complete = scanner.Idle()
	if !r.caps.complete {
		r.open("a body that is not JSON")
	}
	r.caps.choices = min(r.choices, maxChoices) * min(max(r.prompts, 1), maxPrompts)
	r.MaxOutput = clamp(r.MaxOutput * r.caps.choices)
	r.finishBilling()
	r.prompt.finishReferences()
	r.BytesPer = r.sample.bytesPer()
	asks := r.call.AsksUsage && r.call.provider.AsksUsage && r.Stream
	if asks && !r.TellsUsage && r.checkEditable() == nil {
		r.AskUsage = r.caps.set(usageOption, "true")
	}
	return r.Request, err
}

// costFields are the fields of a form that select a model, or determine how output is charged.
// Other fields may be lists, whose elements repeat the name.
var costFields = []string{"model", "stream", "n", "service_tier", "quality", "size", "seconds"}

// form reads the fields of a form, in whatever order they come. One that ends too early is the
// provider's to refuse.
func (r *requestReader) form(parts *multipart.Reader) {
	seen := map[string]bool{}
	for {
		part, err := parts.NextRawPart()
		if err != nil {
			return
		}
		if part.FileName() != "" {
			header, _ := io.ReadAll(io.LimitReader(part, wavHeader))
			size, _ := io.Copy(io.Discard, part)
			kind := part.Header.Get("Content-Type")
			if !strings.HasPrefix(kind, "image/") {
				kind = "audio/" // most do not say what it is
			}
			r.count(blob{size: size + int64(len(header)), kind: kind, byteRate: wavByteRate(header)})
			continue
		}
		value, _ := io.ReadAll(io.LimitReader(part, maxID))
		if name := strings.ToLower(part.FormName()); seen[name] {
			r.invalid = fmt.Errorf("the form has the field %q twice", name)
		} else if slices.Contains(costFields, name) {
			seen[name] = true
		}
		r.billingValue([]byte(part.FormName()), jsonscan.Value{Kind: '"', Text: value})
		switch part.FormName() {
		case "model":
			r.setModel(string(value))
		case "stream":
			r.Stream = string(value) == "true"
		case "prompt":
			r.TextBytes += int64(len(value))
		}
	}
}

// Edit replaces Drop bytes at offset At of a body with Insert.
type Edit struct {
	At, Drop int64
	Insert   string

	then *Edit // at a later offset of the same body; see With
}

// With returns an edit that makes the changes of both, which must not overlap.
func (e Edit) With(other Edit) Edit {
	switch {
	case other.IsZero():
		return e
	case e.IsZero():
		return other
	case other.At < e.At:
		e, other = other, e
	}
	later := other // a copy, so that only this path allocates
	if e.then != nil {
		later = e.then.With(other)
	}
	e.then = &later
	return e
}

// IsZero reports whether the edit changes nothing.
func (e Edit) IsZero() bool { return e == Edit{} }

// Grows returns by how many bytes the body becomes longer.
func (e Edit) Grows() int64 {
	n := int64(len(e.Insert)) - e.Drop
	if e.then != nil {
		n += e.then.Grows()
	}
	return n
}

// Apply returns the edited body.
func (e Edit) Apply(body io.Reader) io.Reader {
	if e.IsZero() {
		return body
	}
	if e.then != nil {
		body = e.then.Apply(body) // the later change first, which leaves this one's offset valid
	}
	return io.MultiReader(io.LimitReader(body, e.At), strings.NewReader(e.Insert),
		&behind{body: body, drop: e.Drop})
}

// behind is what follows the bytes that an Edit drops.
type behind struct {
	body io.Reader
	drop int64
}

func (b *behind) Read(p []byte) (int, error) {
	if b.drop > 0 {
		n, err := io.CopyN(io.Discard, b.body, b.drop)
		if b.drop -= n; err != nil {
			return 0, fmt.Errorf("edit body: %w", err)
		}
	}
	return b.body.Read(p)
}
