package dialect

import (
	"bytes"
	"cmp"
	"strings"
	"unicode/utf8"

	"github.com/leased-io/leased/internal/jsonscan"
)

const (
	speechPath = "audio/speech"
	// maxItems bounds the media of one request, so that their total length cannot overflow.
	maxItems = 1 << 20
	// The providers' defaults for requests that state no number.
	imagenImages, soraSeconds, veoSeconds = 4, 4, 8
)

// billingReader is the state of a requestReader that only finishBilling needs.
type billingReader struct {
	tool          toolEntry
	maxToolCalls  int64
	width, height string
	gptImage      bool // the request has a parameter that only the GPT image models accept
}

// nativePath returns a path without the member in which Bedrock's Converse has a model's fields.
func nativePath(path []byte) []byte {
	return bytes.TrimPrefix(path, []byte("additionalModelRequestFields/"))
}

// billingValue reads a JSON value or form field if it affects the price.
func (r *requestReader) billingValue(path []byte, v jsonscan.Value) {
	if v.Kind == 'n' {
		return
	}
	if member, ok := toolMember(path); ok {
		r.toolValue(member, v)
		return
	}
	switch b := &r.billing; string(nativePath(path)) {
	case "service_tier", "serviceTier", "serviceTier/type":
		b.service.request(serviceTier, string(v.Text))
		r.call.requestLimitTier(serviceTier, string(v.Text))
	case "speed", "fallbacks/*/speed", "performanceConfig/latency":
		if v.Kind == '"' && r.call.Makes == Text { // speech has a playback speed
			b.service.request(serviceSpeed, string(v.Text))
			r.call.requestLimitTier(serviceSpeed, string(v.Text))
		}
	case "inference_geo":
		b.service.request(serviceRegion, string(v.Text))
	case "prompt_cache_options/ttl", "prompt_cache_retention":
		b.longCache = b.longCache || bytes.HasSuffix(v.Text, []byte("h"))
	case "fallbacks", "fallbacks/*":
		r.UnnamedFallback = r.UnnamedFallback || v.Kind == '"'
	case "fallbacks/*/model", "svg/model", "svg[model]":
		addName(&b.models, string(v.Text))
	case "fallbacks/*/max_tokens":
		b.fallbackCap = max(b.fallbackCap, number(v))
	case "toolConfig/tools/*/systemTool/name":
		r.enableTool(toolEntry{kind: string(v.Text)})
	case "plugins/*/id": // OpenRouter
		if string(v.Text) == "web" {
			r.enableTool(toolEntry{kind: "web_search"})
		}
	case "max_tool_calls":
		r.maxToolCalls = max(r.maxToolCalls, number(v))
	default:
		r.mediaValue(path, v)
	}
}

// mediaValue reads a value if it describes the requested media.
func (r *requestReader) mediaValue(path []byte, v jsonscan.Value) {
	switch b := &r.billing; string(path) {
	case "modalities/*", "response_modalities/*", "generationConfig/responseModalities/*",
		"generationConfig/response_modalities/*", "generation_config/responseModalities/*",
		"generation_config/response_modalities/*", "response_format/type", "response_format/*/type":
		b.audioOutput = b.audioOutput || bytes.EqualFold(v.Text, []byte("audio"))
		b.imageOutput = b.imageOutput || bytes.EqualFold(v.Text, []byte("image"))
	case "n", "samples", "parameters/sampleCount", "parameters/sample_count",
		"parameters/numberOfVideos", "imageGenerationConfig/numberOfImages":
		b.items = min(max(b.items, number(v)), maxItems)
	case "seconds", "parameters/durationSeconds", "parameters/duration_seconds":
		b.seconds = max(b.seconds, roundedUp(v))
	case "quality", "imageGenerationConfig/quality":
		b.quality = variantName(v)
	case "parameters/generateAudio", "parameters/generate_audio":
		if v.Kind == 'f' {
			b.quality = "silent"
		}
	case "size", "parameters/resolution", "parameters/sampleImageSize":
		b.size = variantName(v)
	case "background", "moderation", "output_format", "output_compression", "partial_images":
		r.gptImage = true
	case "imageGenerationConfig/width":
		r.width = string(v.Text)
	case "imageGenerationConfig/height":
		r.height = string(v.Text)
	}
}

// openResponseFormat detects a medium that Gemini's responseFormat selects by a member's name.
func (r *requestReader) openResponseFormat(path []byte) {
	if !under(path, "generation") { // generationConfig, in either spelling
		return
	}
	_, format, _ := bytes.Cut(path, []byte("/"))
	switch string(format) {
	case "responseFormat/audio", "responseFormat/*/audio", "response_format/audio",
		"response_format/*/audio":
		r.billing.audioOutput = true
	case "responseFormat/image", "responseFormat/*/image", "response_format/image",
		"response_format/*/image":
		r.billing.imageOutput = true
	}
}

// variantName returns a quality or a size, or "" if the provider chooses it.
func variantName(v jsonscan.Value) string {
	if name := strings.ToLower(string(v.Text)); name != "auto" {
		return name
	}
	return ""
}

// countCharacters counts a part of the text of a speech request.
func (r *requestReader) countCharacters(path, part []byte) {
	if r.call.Path != speechPath || string(path) != "input" {
		return
	}
	for _, c := range part { // a part may end within a character
		if utf8.RuneStart(c) {
			r.billing.characters++
		}
	}
}

// finishBilling adds what the route and the model imply, once the body has been read.
func (r *requestReader) finishBilling() {
	b, path := &r.billing, r.call.Path
	b.otherQueries = r.call.Format == Gemini && b.otherTools != "" && b.maxCalls[webSearch] == 0
	if strings.HasSuffix(path, "completions") && isSearchModel(r.Model) || b.otherQueries {
		b.maxCalls[webSearch] = assumedCalls[webSearch]
	}
	if r.SearchesWeb || b.maxCalls != (toolCalls{}) {
		r.open("a tool of the provider")
	}
	if r.call.guardrail {
		r.enableTool(toolEntry{kind: "guardrail"})
	}
	b.reportsCalls = !strings.HasSuffix(path, "completions") && !strings.Contains(path, "converse")
	b.freeContainer = b.freeContainer || r.call.Format == Anthropic && b.maxCalls[codeExecution] == 0
	for tool, n := range b.maxCalls {
		if n > 0 && r.maxToolCalls > 0 && path == "responses" {
			b.maxCalls[tool] = r.maxToolCalls
		}
	}
	if r.call.Converses() {
		b.audioInput, b.audioOutput, r.growsUnseen = true, true, true
	}
	if strings.Contains(r.Model, "gemini") && strings.Contains(r.Model, "-image") {
		b.imageOutput = true
	}
	if r.width != "" {
		b.size = r.width + "x" + r.height
	}
	b.medium, b.defaultModel = r.outputMedium(), r.defaultModel()
	switch {
	case path == "videos":
		b.seconds, b.size = cmp.Or(b.seconds, soraSeconds), cmp.Or(b.size, "720x1280")
	case strings.Contains(cmp.Or(r.Model, b.defaultModel), "dall-e"):
		b.quality, b.size = cmp.Or(b.quality, "standard"), cmp.Or(b.size, "1024x1024")
	case r.call.Format == Gemini && b.medium == videoMedium:
		b.seconds, b.size = cmp.Or(b.seconds, veoSeconds), cmp.Or(b.size, "720p")
	case r.call.Format == Gemini && b.medium == imageMedium:
		b.items = cmp.Or(b.items, imagenImages)
	}
	b.items = min(max(b.items, 1)*max(r.Items, 1), maxItems)
	r.mutableInput = r.mutableInput || r.growsUnseen
	if r.makes() != Text { // its output is bounded by the number of items
		r.OpenedBy = ""
	}
}

// OpenAI's models for requests that name none.
const (
	defaultModeration, defaultVideo = "omni-moderation-latest", "sora-2"
	defaultImage, defaultGPTImage   = "dall-e-2", "gpt-image-1.5"
)

// DefaultModels returns the models that Request.DefaultModel can return.
func DefaultModels() []string {
	return []string{defaultModeration, defaultVideo, defaultImage, defaultGPTImage}
}

// DefaultModel returns the model that OpenAI uses if the request names none, or "" if the request
// must name one. An edit of a video uses the model of the original, which its response names.
func (r *Request) DefaultModel() string { return r.billing.defaultModel }

func (r *requestReader) defaultModel() string {
	switch path, quality := r.call.Path, r.billing.quality; {
	case path == "moderations":
		return defaultModeration
	case strings.HasPrefix(path, "videos"):
		return defaultVideo
	case !strings.HasPrefix(path, "images/"):
		return ""
	case path == "images/edits", r.gptImage, r.Stream, quality != "" && quality != "standard":
		return defaultGPTImage
	}
	return defaultImage
}

// isSearchModel reports whether a model searches the web without a tool.
func isSearchModel(model string) bool {
	return strings.Contains(model, "-search-preview") || strings.Contains(model, "-search-api") ||
		strings.HasSuffix(model, ":online") || strings.HasPrefix(model, "sonar")
}

func (r *Request) outputMedium() medium {
	path := r.call.Path
	predicts := path == "*:predict" && !strings.Contains(r.Model, "embed")
	switch {
	case predicts && strings.Contains(r.Model, "lyria"):
		return otherMedium
	case predicts && (strings.Contains(r.Model, "image") || r.billing.items > 0):
		return imageMedium
	case r.makes() != Media:
		return noMedium
	case strings.HasPrefix(path, "images/"), r.call.invokes():
		return imageMedium
	case strings.HasPrefix(path, "videos"), path == "*:predictLongRunning":
		return videoMedium
	case path == speechPath:
		return speechMedium
	case strings.HasPrefix(path, "audio/trans"):
		return transcriptMedium
	}
	return otherMedium
}
