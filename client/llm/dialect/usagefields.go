package dialect

import (
	"bytes"
	"strings"

	"github.com/leased-io/leased/internal/jsonscan"
)

// counter is one number of a usage block, in the provider's own convention.
type counter uint8

const (
	noCounter     counter = iota
	promptTokens          // input, including all cached input
	inputTokens           // input, including cachedPart and writtenPart
	toolTokens            // input that the provider's tools added
	cachedPart            // the part of the input that was read from the cache
	writtenPart           // the part of the input that was written to the cache
	cacheRead             // in addition to inputTokens
	cacheWrite            // in addition to inputTokens
	hourWritePart         // the part of the cache writes that lasts an hour or more
	audioPart             // the part of the input that is audio, cached or not
	cachedAudioPart
	imagePart // the part of the input that is images, cached or not
	cachedImagePart
	outputTokens
	imageOutputPart
	audioOutputPart
	thoughtTokens // in addition to outputTokens
	totalTokens
	audioSeconds
	webSearches
	counterCount
)

// counters holds the numbers of one usage block.
type counters [counterCount]int64

// usageFields maps the fields of usage blocks to counters. test/e2e/sdks fails on a field of an
// official SDK that is neither read here nor listed there as ignored.
var usageFields = map[string]counter{
	// OpenAI chat completions and compatible servers.
	"prompt_tokens":                            promptTokens,
	"completion_tokens":                        outputTokens,
	"total_tokens":                             totalTokens,
	"prompt_tokens_details/cached_tokens":      cachedPart,
	"prompt_tokens_details/cache_write_tokens": writtenPart,
	"prompt_tokens_details/audio_tokens":       audioPart,
	"completion_tokens_details/audio_tokens":   audioOutputPart,
	"prompt_cache_hit_tokens":                  cachedPart, // DeepSeek
	// OpenAI responses, realtime and transcriptions.
	"input_tokens":                            inputTokens,
	"output_tokens":                           outputTokens,
	"input_tokens_details/cached_tokens":      cachedPart,
	"input_tokens_details/cache_write_tokens": writtenPart,
	"input_token_details/cached_tokens":       cachedPart,
	"input_token_details/audio_tokens":        audioPart,
	"output_token_details/audio_tokens":       audioOutputPart,
	"seconds":                                 audioSeconds,

	"input_token_details/cached_tokens_details/audio_tokens":         cachedAudioPart,
	"input_tokens_details/cache_write_tokens_details/ttl_12h_tokens": hourWritePart,
	"input_token_details/cached_tokens_details/image_tokens":         cachedImagePart,

	"input_token_details/image_tokens":       imagePart,
	"input_tokens_details/image_tokens":      imagePart,
	"prompt_tokens_details/image_tokens":     imagePart,
	"output_tokens_details/image_tokens":     imageOutputPart,
	"completion_tokens_details/image_tokens": imageOutputPart,
	// Anthropic.
	"cache_read_input_tokens":                  cacheRead,
	"cache_creation_input_tokens":              cacheWrite,
	"cache_creation/ephemeral_1h_input_tokens": hourWritePart,
	"server_tool_use/web_search_requests":      webSearches,
	// Gemini.
	"promptTokenCount":        promptTokens,
	"candidatesTokenCount":    outputTokens,
	"responseTokenCount":      outputTokens,
	"thoughtsTokenCount":      thoughtTokens,
	"cachedContentTokenCount": cachedPart,
	"toolUsePromptTokenCount": toolTokens,
	"totalTokenCount":         totalTokens,
	"total_input_tokens":      promptTokens,
	"total_output_tokens":     outputTokens,
	"total_thought_tokens":    thoughtTokens,
	"total_cached_tokens":     cachedPart,
	"total_tool_use_tokens":   toolTokens,
	// Bedrock.
	"inputTokens":               inputTokens,
	"outputTokens":              outputTokens,
	"cacheReadInputTokens":      cacheRead,
	"cacheWriteInputTokens":     cacheWrite,
	"inputTokenCount":           inputTokens,
	"outputTokenCount":          outputTokens,
	"cacheReadInputTokenCount":  cacheRead,
	"cacheWriteInputTokenCount": cacheWrite,
}

// listEntry identifies an entry of a list in a usage block by the list's name and its kind.
type listEntry struct{ list, kind string }

// usageLists maps the entries of lists that break down a total to counters.
var usageLists = map[listEntry]counter{
	{"promptTokensDetails", "audio"}:          audioPart,
	{"cacheTokensDetails", "audio"}:           cachedAudioPart,
	{"candidatesTokensDetails", "audio"}:      audioOutputPart,
	{"responseTokensDetails", "audio"}:        audioOutputPart,
	{"input_tokens_by_modality", "audio"}:     audioPart,
	{"cached_tokens_by_modality", "audio"}:    cachedAudioPart,
	{"output_tokens_by_modality", "audio"}:    audioOutputPart,
	{"promptTokensDetails", "image"}:          imagePart,
	{"cacheTokensDetails", "image"}:           cachedImagePart,
	{"candidatesTokensDetails", "image"}:      imageOutputPart,
	{"input_tokens_by_modality", "image"}:     imagePart,
	{"cached_tokens_by_modality", "image"}:    cachedImagePart,
	{"output_tokens_by_modality", "image"}:    imageOutputPart,
	{"grounding_tool_count", "google_search"}: webSearches,
	{"cacheDetails", "1h"}:                    hourWritePart,
}

// usageBlocks are the paths of usage blocks in an event. A deeper object of the same name may be
// tool arguments that the model wrote.
var usageBlocks = [...]string{
	"usage/", "usageMetadata/", invocationMetrics + "/",
	"response/usage/", "message/usage/", "interaction/usage/", "x_groq/usage/",
}

// invocationMetrics is the usage block that Bedrock adds to the last chunk of any model's stream.
const invocationMetrics = "amazon-bedrock-invocationMetrics"

// inUsageBlock returns the rest of a path that leads into a usage block.
func inUsageBlock(path []byte) (field []byte, ok bool) {
	for _, block := range usageBlocks {
		if under(path, block) {
			return path[len(block):], true
		}
	}
	return nil, false
}

// svgBlocks are the paths of the usage of the model that writes an SVG image.
var svgBlocks = [...]string{"svg_usage", "output/*/svg_usage", "response/output/*/svg_usage"}

// inSVGBlock returns the rest of a path within one of the svgBlocks, such as "/model". That is
// empty for the block itself.
func inSVGBlock(path []byte) (member []byte, ok bool) {
	for _, block := range svgBlocks {
		if under(path, block) {
			return path[len(block):], true
		}
	}
	return nil, false
}

// usage converts the counters to non-overlapping categories.
func (c *counters) usage() Usage {
	u := Usage{Seconds: c[audioSeconds], WebSearches: c[webSearches]}
	if prompt := c[promptTokens]; prompt > 0 {
		// Some proxies add Anthropic's fields to OpenAI's, for the same tokens.
		u.CacheRead = min(max(c[cachedPart], c[cacheRead]), prompt)
		u.CacheWrite = min(max(c[writtenPart], c[cacheWrite]), prompt-u.CacheRead)
		u.Input = prompt - u.CacheRead - u.CacheWrite
	} else {
		read := min(c[cachedPart], c[inputTokens])
		written := min(c[writtenPart], c[inputTokens]-read)
		u.Input = c[inputTokens] - read - written
		u.CacheRead, u.CacheWrite = c[cacheRead]+read, c[cacheWrite]+written
	}
	u.Input += c[toolTokens]
	u.Output = c[outputTokens] + c[thoughtTokens]
	// Some providers count reasoning only in the total, and rerankers report nothing else.
	if rest := c[totalTokens] - u.Tokens(); rest > 0 && u.Tokens() == 0 {
		u.Input = rest
	} else if rest > 0 && u.InputTokens() > 0 {
		u.Output += rest
	}
	u.CacheWriteHour = min(c[hourWritePart], u.CacheWrite)
	u.AudioInput = min(max(c[audioPart]-c[cachedAudioPart], 0), u.Input)
	u.AudioOutput = min(c[audioOutputPart], u.Output)
	u.ImageInput = min(max(c[imagePart]-c[cachedImagePart], 0), u.Input-u.AudioInput)
	u.ImageOutput = min(c[imageOutputPart], u.Output-u.AudioOutput)
	return u
}

// usageReader collects the usage block of one event.
type usageReader struct {
	counters   counters
	entry      iteration // the list entry that is being read
	entryCount int64
	iterations []iteration
	otherTools string // see Usage.OtherTools
	otherCalls int64
}

// iteration is one model invocation within a request.
type iteration struct {
	kind, model string
	counters    counters
}

// maxIterations bounds the iterations of a request that are read. Anthropic pauses a server-side
// tool loop long before that.
const maxIterations = 256

// value reads one field of the block.
func (r *usageReader) value(field []byte, v jsonscan.Value) {
	list, name, inList := bytes.Cut(field, []byte("/*/"))
	switch {
	case !inList:
		r.counters.set(usageFields[string(field)], v)
		if tool, ok := bytes.CutPrefix(field, []byte("server_tool_use/")); ok {
			r.serverTool(string(tool), number(v))
		}
	case string(name) == "type", string(name) == "modality", string(name) == "ttl":
		r.entry.kind = strings.ToLower(keep(v))
	case string(name) == "model":
		r.entry.model = keep(v)
	case string(list) == "iterations":
		r.entry.counters.set(usageFields[string(name)], v)
	case string(name) == "tokenCount", string(name) == "tokens", string(name) == "count",
		string(name) == "inputTokens":
		r.entryCount = number(v)
	}
}

// serverTool reads the calls of one of Anthropic's server tools, if it is new and may have a fee.
func (r *usageReader) serverTool(field string, calls int64) {
	switch tool, isCount := strings.CutSuffix(field, "_requests"); tool {
	case "web_search", "web_fetch", "code_execution", "tool_search", "advisor":
	default:
		if isCount && calls > 0 {
			addName(&r.otherTools, tool)
			r.otherCalls = max(r.otherCalls, calls)
		}
	}
}

func (c *counters) set(which counter, v jsonscan.Value) {
	switch which {
	case noCounter:
	case audioSeconds:
		c[which] = roundedUp(v)
	default:
		c[which] = number(v)
	}
}

// close ends an object in the block.
func (r *usageReader) close(field []byte) {
	list, isEntry := bytes.CutSuffix(field, []byte("/*"))
	if !isEntry || bytes.IndexByte(list, '/') >= 0 {
		return
	}
	if which := usageLists[listEntry{string(list), r.entry.kind}]; which != noCounter {
		r.counters[which] = clamp(r.counters[which] + r.entryCount)
	} else if string(list) == "iterations" && len(r.iterations) < maxIterations {
		r.iterations = append(r.iterations, r.entry)
	}
	r.entry, r.entryCount = iteration{}, 0
}

// svgValue reads a member of one of the svgBlocks.
func (r *usageReader) svgValue(member []byte, v jsonscan.Value) {
	if name := bytes.TrimPrefix(member, []byte("/")); string(name) == "model" {
		r.entry.model = keep(v)
	} else {
		r.entry.counters.set(usageFields[string(name)], v)
	}
}

// closeSVG ends one of the svgBlocks, which counts as an iteration.
func (r *usageReader) closeSVG() {
	r.entry.kind = "svg"
	r.close([]byte("iterations/*"))
}

// addIterations returns totals plus the iterations that a provider bills but excludes from them:
// compactions, advisor calls, SVG output, and the output of a model that a fallback replaced.
func addIterations(totals Usage, iterations []iteration) Usage {
	var fallback string
	for _, it := range iterations {
		if it.kind == "fallback_message" {
			fallback = it.model
		}
	}
	u := totals
	if fallback != "" {
		u.Delegated.add(fallback, totals)
	}
	for _, it := range iterations {
		extra := it.counters.usage()
		switch it.kind {
		case "fallback_message":
			continue
		case "message":
			if fallback == "" || it.model == fallback || extra.Output == 0 {
				continue
			}
		case "advisor_message", "svg":
			u.Delegated.add(it.model, extra)
		}
		u.Input += extra.Input
		u.CacheRead += extra.CacheRead
		u.CacheWrite += extra.CacheWrite
		u.CacheWriteHour += extra.CacheWriteHour
		u.Output += extra.Output
	}
	return u
}
