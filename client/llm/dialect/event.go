package dialect

import (
	"bytes"
	"strings"

	"github.com/leased-io/leased/internal/jsonscan"
)

// event applies the usage block of an event that has ended.
func (a *Answer) event() {
	r := &a.block
	if r.counters == (counters{}) {
		r.iterations = nil
		return
	}
	reported := r.counters.usage()
	if len(r.iterations) > 0 {
		a.iterations = r.iterations
	}
	a.result.toolInput = max(a.result.toolInput, r.counters[toolTokens])
	if r.otherCalls > 0 {
		a.totals.OtherTools, a.totals.OtherCalls = r.otherTools, r.otherCalls
	}
	*r = usageReader{}
	if reported == (Usage{}) {
		return
	}
	a.totals.update(reported)
	a.errorHasUsage = a.result.Failed
	a.result.Usage, a.result.Reported = addIterations(a.totals, a.iterations), true
	a.result.service.applyTo(&a.result.Usage)
	a.result.calls.raise(&a.result.Usage)
	a.result.outputCurrent = a.result.outputCurrent || reported.Output > 0
}

// delivered are the strings of which an answer's text is made. The first group is of streams.
var delivered = map[string]bool{
	"choices/*/delta/content":                         true,
	"choices/*/delta/content/*/text":                  true,
	"choices/*/delta/content/*/thinking/*/text":       true,
	"choices/*/delta/reasoning":                       true,
	"choices/*/delta/reasoning_content":               true,
	"choices/*/delta/refusal":                         true,
	"choices/*/delta/tool_calls/*/function/arguments": true,
	"choices/*/text":                                  true,
	"delta":                                           true, // of OpenAI's responses
	"delta/text":                                      true,
	"delta/thinking":                                  true,
	"delta/partial_json":                              true,
	"delta/reasoningContent/text":                     true,
	"delta/toolUse/input":                             true,
	"candidates/*/content/parts/*/text":               true,
	// The native formats of the models behind Bedrock's InvokeModel: Nova, Llama, Titan, Mistral.
	"contentBlockDelta/delta/text": true,
	"generation":                   true,
	"outputText":                   true,
	"outputs/*/text":               true,

	"choices/*/message/content":                         true,
	"choices/*/message/reasoning_content":               true,
	"choices/*/message/tool_calls/*/function/arguments": true,
	"content/*/text":                                    true,
	"content/*/thinking":                                true,
	"output/*/content/*/text":                           true,
	"output/*/arguments":                                true,
	"output/message/content/*/text":                     true,
}

// arguments is where Gemini's calls of tools are, as JSON and not as text.
const arguments = "candidates/*/content/parts/*/functionCall/args/"

// lastEvents are the types of events behind which nothing follows but the end.
var lastEvents = map[string]bool{
	"message_stop": true, "response.completed": true, "response.incomplete": true,
	"response.failed": true, "response.done": true, "response.cancelled": true, "error": true,
	"interaction.complete": true, "interaction.completed": true, "transcript.text.done": true,
	"speech.audio.done": true, "image_generation.completed": true, "image_edit.completed": true,
}

// eventReader reads the JSON of one event after the other.
type eventReader struct {
	answer *Answer
	whole  bool  // the answer is one JSON text
	text   int64 // of this event
	sound  bool  // that is what its text is

	recognized bool // this event is of a kind that may be part of the preamble
}

// strip returns path without the array that Gemini puts around its events.
func strip(path []byte) []byte { return bytes.TrimPrefix(path, []byte("*/")) }

// Open notes errors and limits.
func (e *eventReader) Open(path []byte, _ byte, _ int64) {
	switch string(strip(path)) {
	case "error":
		e.answer.result.Failed = true
	case "data/*", "predictions/*", "artifacts/*":
		e.answer.result.images++
	case "choices", "candidates", "usageMetadata":
		e.recognized = true
	case invocationMetrics:
		e.answer.finished = true
	case rateLimits:
		if len(e.answer.limits) < maxLimits {
			e.answer.limits = append(e.answer.limits, Limit{})
		}
	}
}

// Value takes one value of an event.
func (e *eventReader) Value(path []byte, v jsonscan.Value) {
	a := e.answer
	path = strip(path)
	if v.Kind == '"' && (delivered[string(path)] || under(path, arguments)) {
		e.text += v.Size
	}
	if field, ok := inUsageBlock(path); ok {
		a.usageValue(field, v)
		return
	}
	if member, ok := inSVGBlock(path); ok {
		a.block.svgValue(member, v)
		return
	}
	if under(path, rateLimits+"/") && len(a.limits) > 0 {
		a.limit(string(path[len(rateLimits)+1:]), v)
		return
	}
	if !a.pastPreamble {
		e.preambleValue(path, v)
	}
	nonEmpty := v.Kind == '"' && v.Size > 0
	result := &a.result
	switch string(path) {
	case "id", "response/id", "message/id", "responseId", "interaction/id":
		setText(&result.ID, v)
	case "model", "response/model", "interaction/model", "session/model",
		"message/model", "content_block/to/model": // the last is that of a fallback
		setText(&result.Model, v)
	case "status", "response/status", "interaction/status":
		result.Pending = string(v.Text) == "queued" || string(v.Text) == "in_progress"
	case "error":
		result.Failed = result.Failed || nonEmpty
	case "type", "event_type":
		kind := string(v.Text)
		result.Complete = result.Complete || lastEvents[kind]
		result.Failed = result.Failed || kind == "error" || kind == "response.failed"
		e.sound = strings.HasSuffix(kind, "audio.delta")
		a.message.Kind = messageKinds[kind]
		result.streamedCalls.countEvent(v.Text)
		a.trackBlocks(kind)
	case "choices/*/finish_reason", "candidates/*/finishReason", "promptFeedback/blockReason",
		"stopReason", "stop_reason", "completionReason", "outputs/*/stop_reason":
		if nonEmpty {
			a.finished = true
			a.finishedChoices++
		}
	case "output/*/action/type", "response/output/*/action/type":
		// OpenAI bills each search, but lists them in the output and not in the usage.
		if string(v.Text) == "search" {
			a.block.counters[webSearches]++
		}
	case "duration": // of a verbose transcript, which may have no usage block
		if a.media && a.block.counters[audioSeconds] == 0 {
			a.block.counters.set(audioSeconds, v)
		}
	case "output/*/id", "response/output/*/id":
		a.noteItem(v)
	case "stream_id":
		setText(&a.message.StreamID, v)
	case "session/audio/input/transcription/model", "session/input_audio_transcription/model":
		setText(&a.message.TranscriptionModel, v)
	default:
		a.billingValue(path, v)
	}
}

// setText stores a string. It does not allocate if the string is unchanged, as it is in most events
// of a stream.
func setText(s *string, v jsonscan.Value) {
	if *s != string(v.Text) {
		*s = keep(v)
	}
}

// Close ends an event with its outermost object.
func (e *eventReader) Close(path []byte) {
	result := &e.answer.result
	if len(path) == 0 && e.whole {
		result.Complete = true
	}
	if len(path) > 0 && string(path) != "*" {
		if field, ok := inUsageBlock(strip(path)); ok {
			e.answer.block.close(field)
		} else if member, ok := inSVGBlock(strip(path)); ok && len(member) == 0 {
			e.answer.block.closeSVG()
		}
		return
	}
	if !e.answer.pastPreamble {
		e.endPreambleEvent()
	}
	if !e.sound && e.text > 0 {
		result.TextBytes, result.outputCurrent = clamp(result.TextBytes+e.text), false
	}
	e.text, e.sound = 0, false
	e.answer.event()
}
