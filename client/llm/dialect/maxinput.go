package dialect

import "github.com/leased-io/leased/client/llm/internal/jsonscan"

// The input tokens that a provider may add to the text of a request. The delimiters of a message
// need no constant: TextBytes includes the names of its fields.
const (
	// templateOverhead covers a chat template's default system prompt.
	templateOverhead = 64
	// valueOverhead covers the punctuation around a JSON value, such as one in a tool's schema.
	valueOverhead = 2
	// toolOverhead covers the system prompt that enables tools, or the schema of one built-in tool.
	toolOverhead = 1024
)

// The margins for input whose size a request does not state.
const (
	// mediaMargin multiplies the estimate of images, document pages and audio.
	mediaMargin = 8
	// contextMargin multiplies stored context whose size was reported.
	contextMargin = 2
	// unknownMargin multiplies the mean size of other stored context, and of the results of provider
	// tools. Each counts as at least minUnknownInput tokens.
	unknownMargin, minUnknownInput = 4, 32_768
)

// noteOverhead counts the tokens that the provider may add because of a value.
func (r *requestReader) noteOverhead(path []byte, v jsonscan.Value) {
	if under(path, "input/") || under(path, "prompt/") {
		if '0' <= v.Kind && v.Kind <= '9' {
			return // token IDs are exact
		}
	}
	r.overhead += valueOverhead
	if !r.hasTools && (under(path, "tools/") || under(path, "functions/") ||
		under(path, "toolConfig/") || under(path, "output_config/format/")) {
		r.hasTools = true
		r.overhead += toolOverhead
	}
	if string(path) == "prompt/id" ||
		string(path) == "input/*/type" && string(v.Text) == "item_reference" {
		r.referencesInput = true
	}
	if string(path) == "tools/*/type" && string(v.Text) != "function" && string(v.Text) != "custom" {
		r.overhead += toolOverhead
	}
}

// maxInputLocked returns Estimate.MaxInput. No token is shorter than one byte.
func (e *Estimator) maxInputLocked(r *Request, known *learned) int64 {
	media := r.size()
	media.textBytes, media.tokenIDs = 0, 0
	n := r.tokenIDs + mediaMargin*r.tokens(media, 0)
	if r.TextBytes > 0 {
		n += r.TextBytes + r.overhead
		if r.makes() == Text {
			n += templateOverhead
		}
	}
	stored := e.continued.get(r.Continues)
	n += contextMargin * stored
	if stored == 0 && r.Continues != "" || r.referencesInput {
		n += max(unknownMargin*known.inputs, minUnknownInput)
	}
	if r.SearchesWeb {
		// The model reads the prompt again after a tool call.
		n += max(n, unknownMargin*known.toolInput, minUnknownInput)
	}
	return clamp(n)
}
