package dialect

import (
	"bytes"
	"hash/maphash"
	"strings"

	"github.com/leased-io/leased/internal/jsonscan"
)

// requestReader learns a Request from its body's JSON.
type requestReader struct {
	Request
	billingReader
	choices  int64
	hasTools bool

	sample sample
	api    *api
	folded []byte // see foldNames
	// unknownList names the unknown array that has just begun. An empty one enables nothing.
	unknownList    string
	unchecked      int          // the length of the path below which api has no fields; 0: none
	hash           maphash.Hash // of the string that is being read
	item           inputItem
	block          contentBlock
	inConversation bool // as opposed to the preamble of the prompt
	pending        blob // of the object that is being read
}

// maxChoices is the most that a request may ask for at once, of those that are known.
const maxChoices = 128

// maxPrompts bounds the prompts of one request that count, so that the total cap cannot overflow.
const maxPrompts = 4096

// usageOption is the path of the member that requests usage in a stream.
const usageOption = "stream_options/include_usage"

// Open notes where the body can be edited, and counts items and names.
func (r *requestReader) Open(path []byte, kind byte, at int64) {
	r.inConversation = r.prompt.partOf(path) == &r.prompt.conversation
	r.entry(path, kind)
	r.openTool(path)
	r.openResponseFormat(path)
	r.classify(path, jsonscan.Value{Kind: kind, Start: at + 1, End: at + 1})
	if under(path, "tools/*/") && providerTool(string(path[len("tools/*/"):])) {
		r.SearchesWeb = true
	}
}

// part keeps what is to be counted, once it is clear what the string is.
func (r *requestReader) part(path, part []byte) {
	r.sample.part(part)
	r.countCharacters(path, part)
}

// Value takes one value of the body.
func (r *requestReader) Value(path []byte, v jsonscan.Value) {
	r.classify(path, v)
	r.value(path, v)
	r.billingValue(path, v)
	r.sample.drop()
	r.noteReference(path, v)
	r.noteOverhead(path, v)
	if v.Kind != '"' {
		_, _ = r.hash.Write(v.Text) // it never fails
	}
	hash := r.hash.Sum64()
	r.hash.Reset()
	r.prompt.value(path, v, hash, r.size())
	if r.Conversation == 0 && v.Kind == '"' && v.Size > 0 && r.isEncrypted(path) {
		r.Conversation = hash
	}
}

// isEncrypted reports whether a string is one that only the provider account that wrote it accepts.
func (r *requestReader) isEncrypted(path []byte) bool {
	switch parent, name := lastNames(path); string(name) {
	case "encrypted_content", "redactedContent", "signature", "thoughtSignature", "thought_signature":
		return true
	case "data": // of a redacted_thinking block; in Google's content it is media
		return string(parent) == "*" && r.call.Format != Gemini
	}
	return false
}

func (r *requestReader) value(path []byte, v jsonscan.Value) {
	if bytes.IndexByte(path, '/') < 0 {
		r.top(string(path), v)
		return
	}
	if under(path, "stream_options/") {
		r.TellsUsage = r.TellsUsage || string(path) == usageOption && v.Kind == 't'
		return
	}
	if under(path, "metadata/") || under(path, "labels/") {
		return
	}
	switch string(path) {
	case "conversation/id":
		r.Continues, r.growsUnseen = keep(v), true
	case "thread/type":
		r.stores = true
	case "thread/previous_message_id":
		r.stores = r.continues(v) || r.stores
	case "mcp_servers/*/url":
		r.SearchesWeb = true
	case "input/*", "input/*/*", "prompt/*", "prompt/*/*":
		if '0' <= v.Kind && v.Kind <= '9' {
			r.tokenIDs++
			return
		}
	}
	r.entry(path, v.Kind)
	if v.Kind != '"' || !r.medium(path, v) {
		r.text(v)
	}
}

// text takes a value that the model reads.
func (r *requestReader) text(v jsonscan.Value) {
	r.TextBytes = clamp(r.TextBytes + v.Size)
	r.sample.take()
}

// top takes a member of the body itself.
func (r *requestReader) top(name string, v jsonscan.Value) {
	switch { // servers written in Go ignore the case
	case strings.EqualFold(name, "model"):
		r.modelName, r.modelSite = keep(v), Edit{At: v.Start, Drop: v.End - v.Start}
		r.setModel(r.modelName)
	case strings.EqualFold(name, "projectIdentifier") && r.call.Format == Bedrock:
		r.SelectsProject = v.Kind != 'n' && string(v.Text) != "default"
	}
	switch name {
	case "stream_id":
		r.EventIDs.StreamID = eventID(v)
	case "event_id":
		r.EventIDs.EventID = eventID(v)
	case "stream":
		r.Stream = r.Stream || v.Kind == 't'
	case "store":
		r.stores = r.stores && (v.Kind != 'f' || r.call.Class == Session) // which keeps it anyway
	case "background":
		r.Background = v.Kind == 't'
	case "previous_response_id", "cachedContent", "cached_content", "previous_interaction_id":
		r.continues(v)
	case "conversation":
		r.growsUnseen = r.continues(v)
	case "n", "best_of":
		r.choices = max(r.choices, number(v))
	case "input", "prompt", "system", "instructions", "query", "inputText", "suffix":
		r.Items = max(r.Items, 1)
		r.text(v)
	case "inputImage", "image":
		r.medium([]byte(name), v)
	}
}

// eventID omits an ID that no provider accepts.
func eventID(v jsonscan.Value) string {
	if v.Kind != '"' || v.Size > jsonscan.MaxValue {
		return ""
	}
	return string(v.Text)
}

// continues takes the ID of stored context, and reports whether the value is one and not null.
func (r *requestReader) continues(v jsonscan.Value) bool {
	if v.Kind == '"' {
		r.Continues = keep(v)
	}
	return v.Kind == '"'
}

// entry counts what begins at path, with its name, which the model reads too.
func (r *requestReader) entry(path []byte, kind byte) {
	name := path[bytes.LastIndexByte(path, '/')+1:]
	if len(name) < len(path) && string(name) != "*" {
		r.TextBytes = clamp(r.TextBytes + int64(len(name)))
	}
	if len(name) == jsonscan.MaxName { // the rest of it was not counted
		r.open("a very long field name")
	}
	switch string(path) {
	case "prompt/*":
		// The legacy completions API generates a completion for each prompt.
		if kind == '"' || kind == '[' {
			r.prompts++
		}
	case "input/*", "requests/*", "instances/*", "content/parts", "documents/*":
		// Numbers are the tokens of a single text.
		if kind == '"' || kind == '{' || kind == '[' {
			r.Items++
		}
	}
}

func (r *requestReader) setModel(name string) {
	// The events of a Responses WebSocket select their model, whatever its URL names.
	if r.Model == "" || r.call.Class == Session && !r.call.Converses() && name != "" {
		r.Model = name
	}
}

// Close ends an object or array.
func (r *requestReader) Close(path []byte) {
	if len(path) == r.unchecked {
		r.unchecked, r.unknownList = 0, ""
	}
	r.closeBlob(path)
	if member, ok := toolMember(path); ok && len(member) == 0 {
		r.closeTool()
	}
	if string(path) == "input/*" {
		r.closeItem()
	}
	r.prompt.close(path, r.size())
}

// providerTool reports whether a tool, by its type or the name of its settings, is run by the
// provider and puts what it finds into the input.
func providerTool(kind string) bool {
	for _, start := range [...]string{
		"web_", "code_", "file_search", "mcp", "browser_search", "google", "url", "codeExecution",
		"fileSearch", "retrieval", "enterpriseWebSearch", "exaAiSearch", "parallelAiSearch", "advisor",
	} {
		if strings.HasPrefix(kind, start) {
			return true
		}
	}
	return false
}

func under(path []byte, start string) bool { return bytes.HasPrefix(path, []byte(start)) }
