package dialect

import (
	"cmp"
	"net/http"

	"github.com/leased-io/leased/internal/jsonscan"
)

// InPreamble reports whether a stream has delivered only errors and events without content, such as
// message_start, so that another response could replace it. Unknown events count as content.
func (a *Answer) InPreamble() bool {
	return !a.pastPreamble && !a.opaque() && (a.result.Failed || !a.result.Complete)
}

// PreambleError returns the HTTP status that is equivalent to an error in the preamble, or 0 if
// there is none. It is 402 for an account without credit, and 400 for an unknown error.
func (a *Answer) PreambleError() int {
	if !a.result.Failed || a.pastPreamble {
		return 0
	}
	return cmp.Or(a.errorClass.status(), http.StatusBadRequest)
}

// FailedWithoutUsage reports whether the response has an error in its preamble, and no usage with
// or after that error. Result may still have the input that an earlier event has announced.
func (a *Answer) FailedWithoutUsage() bool { return a.PreambleError() != 0 && !a.errorHasUsage }

// opaque reports whether the body cannot be parsed, because it is compressed or an audio file.
func (a *Answer) opaque() bool { return a.begun && a.decode == nil }

// preambleEvents are the types of the events that may precede a stream's content.
var preambleEvents = map[string]bool{
	"message_start": true, "ping": true, "content_block_start": true,
	"response.created": true, "response.queued": true, "response.in_progress": true,
	"response.output_item.added": true, "response.content_part.added": true,
	"response.reasoning_summary_part.added": true, "keepalive": true,
	"interaction.start": true, "interaction.created": true, "interaction.status_update": true,
	"interaction.in_progress": true, "content.start": true, "step.start": true,
}

// preambleValue reads a value of an event while the stream is in its preamble.
func (e *eventReader) preambleValue(path []byte, v jsonscan.Value) {
	a := e.answer
	a.errorClass.value(path, v)
	var content bool
	switch string(path) {
	case "type", "event_type":
		e.recognized = preambleEvents[string(v.Text)]
	case "role", "messageStart/role", "choices/*/delta/role":
		e.recognized = true
	case "content_block/name", "content_block/text", "content_block/data", "item/name":
		content = true
	default:
		content = under(path, "choices/*/delta/") || under(path, "candidates/*/content/parts/")
	}
	a.pastPreamble = content && v.Kind == '"' && v.Size > 0
}

// endPreambleEvent ends the preamble unless the event that was just read belongs to it.
func (e *eventReader) endPreambleEvent() {
	a := e.answer
	a.pastPreamble = e.text > 0 || !a.result.Failed && (!e.recognized || a.finished)
	e.recognized = false
}
