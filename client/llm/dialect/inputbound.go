package dialect

import (
	"cmp"

	"github.com/leased-io/leased/internal/jsonscan"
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
	// maxPicture bounds the tokens of an image, and maxOpenAIPicture those in OpenAI's format, where
	// gpt-4o-mini bills up to 48,169.
	maxPicture, maxOpenAIPicture = 8_800, 50_000
	// maxAudioRatio is how many times longer than its estimate a recording is at 4 kbit/s, and
	// maxAudioTokens the most tokens that a provider bills for a second.
	maxAudioRatio, maxAudioTokens = 32, 32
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
	if string(path) == "tools/*/type" && string(v.Text) != "function" && string(v.Text) != "custom" {
		r.overhead += toolOverhead
	}
}

// maxTokens bounds the tokens in a part of the request, except for those of its documents. No
// tokenizer has more than one token for a byte of text.
func (r *Request) maxTokens(s promptSize) int64 {
	picture := int64(maxPicture)
	if r.call.Format == OpenAI {
		picture = maxOpenAIPicture
	}
	return s.textBytes + s.tokenIDs + s.overhead +
		s.pictures*max(picture, r.call.provider.Charge.Picture) +
		s.audioBytes*maxAudioRatio*maxAudioTokens/audioBytesPerSecond
}

// Unbounded reports whether the request r, which was estimated, reserves a context window.
func (e *Estimate) Unbounded(r *Request) bool { return r.OpenedBy != "" || e.unbounded }

// Limits are the most input and output tokens of one request to a model. 0 means unknown.
type Limits struct{ Input, Output int64 }

// defaultLimits stand for unknown limits. They are the highest of current models.
var (
	defaultLimits         = Limits{Input: 1 << 20, Output: 128_000}
	defaultRealtimeLimits = Limits{Input: 128_000, Output: 32_000}
)

// OrDefault replaces unknown limits with the highest of current models.
func (l Limits) OrDefault() Limits {
	return Limits{cmp.Or(l.Input, defaultLimits.Input), cmp.Or(l.Output, defaultLimits.Output)}
}

// Bounds returns the most input and output tokens that the request r, which was estimated, can use
// of a model. outputCap is the cap that r is sent with, or 0.
func (e *Estimate) Bounds(r *Request, model Limits, outputCap int64) (input, output int64) {
	defaults := defaultLimits
	if r.call.Converses() {
		defaults = defaultRealtimeLimits
	}
	window := cmp.Or(model.Input, defaults.Input)
	input = e.maxInput
	switch {
	case e.InputTokens()-e.toolInput > window: // a price list can understate the window
		window = max(input, defaults.Input)
	case e.makes == Text && r.prompts <= 1:
		input = min(input+templateOverhead, window)
	}
	if e.Unbounded(r) {
		input = max(input, window)
	}
	switch longest := cmp.Or(model.Output, defaults.Output) * r.Choices(); {
	case e.makes != Text:
		return input, e.Output
	case r.OpenedBy != "":
		return input, max(longest, outputCap)
	case outputCap == 0:
		return input, longest
	}
	return input, outputCap
}
