package dialect

import (
	"cmp"
	"time"

	"github.com/leased-io/leased/client/llm/internal/jsonscan"
)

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

const (
	// textMargin multiplies the highest ratio of reported to approximated tokens that a family had in
	// its last ratiosKept prompts. A family with another tokenizer than the approximated one has at
	// least coldMargin for its first coldPrompts prompts. Both margins are in percent.
	textMargin, coldMargin, ratiosKept, coldPrompts = 115, 145, 32, 8
	// minSized is the fewest tokens of a prompt whose ratio or size is worth remembering.
	minSized = 256
	// mediaMargin multiplies the estimate of images and recordings that the request contains.
	mediaMargin = 8
	// toolResultMargin multiplies the mean input that the provider's tools add. That input counts as
	// at least minToolResults tokens.
	toolResultMargin, minToolResults = 4, 32_768
	// defaultContextWindow stands for the context window of a model whose own is unknown.
	defaultContextWindow = 1 << 20
	// unbounded is the size of input that no response has reported.
	unbounded = most
)

// inputSize describes the input of a request, in tokens.
type inputSize struct {
	// likely is the expected input without the results of the provider's tools, and most its bound.
	likely, most int64
	// unknown is the input beyond most that only the context window bounds.
	unknown      int64
	cached       int64 // the part of stored context that the prompt cache has
	toolResults  int64 // a bound
	textMargin   int64 // the part of most by which text may exceed its part of likely
	documents    bool  // the request contains some that no response has reported
	textHeadroom int64 // see Estimate.TextHeadroom
}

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
	if string(path) == "tools/*/type" && string(v.Text) != "function" && string(v.Text) != "custom" {
		r.overhead += toolOverhead
	}
}

// textTokens returns the tokens of a part of the request's text, as OpenAI's tokenizer has them.
func (r *Request) textTokens(s promptSize) int64 {
	if r.BytesPer > 0 {
		return tokensOf(s.textBytes, r.BytesPer)
	}
	return max(tokensOf(s.textBytes, bytesPerThousand)+s.extraParts/tokenParts, 0)
}

// inputSizeLocked sizes the input of a request from what responses have reported. It estimates the
// rest, and bounds text by one token for each byte.
func (e *Estimator) inputSizeLocked(
	r *Request, prefixes []prefix, known *learned,
) (in inputSize) {
	now := time.Now()
	reported, rest, references := e.reportedLocked(r, r.wholePrefixes(prefixes), known, now)
	text := r.textTokens(rest)
	median, highest := known.tokenRatios(r.Model)
	media := r.tokens(promptSize{pictures: rest.pictures, audioBytes: rest.audioBytes}, 0)
	pages := r.tokens(promptSize{pages: rest.pages}, 0)
	in.likely = reported + rest.tokenIDs + text*median/100 + media + pages
	in.textHeadroom = max(rest.textBytes-text*highest/100, 0)
	in.textMargin = max(rest.textBytes-in.textHeadroom-text*median/100, 0)
	in.most = reported + rest.tokenIDs + rest.textBytes - in.textHeadroom + mediaMargin*media + pages
	if r.TextBytes > 0 {
		if in.most += r.overhead; r.makes() == Text {
			in.most += templateOverhead
		}
	}
	if r.makes() != Text {
		in.most += (mediaMargin - 1) * pages
		return in
	}
	if stored := e.continued.get(r.Continues); now.Before(stored.expires) {
		in.cached = stored.cached
	}
	unknownContext := r.Continues != "" && reported == 0 && !r.call.Converses()
	if unknownContext || len(r.references()) > maxReferences {
		in.unknown = unbounded
	} else if r.growsUnseen {
		in.unknown = reported // other processes may have added to it
	}
	in.documents = rest.documentBytes > 0
	// A compressed document can have a token for each byte.
	in.unknown += max(rest.documentBytes, (mediaMargin-1)*min(pages, rest.documentBytes))
	for _, id := range references {
		size, ok := e.sizeLocked(known, id, now)
		if !ok {
			in.unknown = unbounded
			continue
		}
		in.likely, in.most = in.likely+size.likely, in.most+size.likely
		in.unknown += size.most - size.likely
	}
	if r.SearchesWeb {
		in.toolResults = max(cmp.Or(toolResultMargin*known.toolInput, in.likely), minToolResults)
	}
	return in
}

// InputBound returns the most input tokens that are expected of a model with a context window of so
// many tokens; 0: unknown. The window bounds only the input of unknown size.
func (e *Estimate) InputBound(contextWindow int64) int64 {
	in := &e.input
	window := cmp.Or(contextWindow, defaultContextWindow)
	return clamp(max(in.most, min(in.most+in.unknown, window)) + in.toolResults)
}

// TextHeadroom returns the tokens beyond InputBound if each byte of unreported text is one token.
func (e *Estimate) TextHeadroom() int64 { return e.input.textHeadroom }

// InputKnown reports whether the size of all files and stored context of the request is known.
func (e *Estimate) InputKnown() bool { return e.input.unknown < unbounded && !e.input.documents }
