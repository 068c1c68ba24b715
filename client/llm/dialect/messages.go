package dialect

import (
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/leased-io/leased/internal/jsonscan"
)

// Converses reports whether the provider stores the conversation of a WebSocket, so that an event
// that requests a response does not contain the input.
func (c Call) Converses() bool { return c.Class == Session && c.Path == realtime }

// NewMessages returns a parser for responses that arrive as WebSocket messages, one event each.
// Write the text of a message, and then call EndMessage.
func (c Call) NewMessages() *Answer {
	a := &Answer{result: Result{Status: http.StatusOK}, begun: true, streams: true}
	a.decode = &jsonscan.Scanner{Handler: &eventReader{answer: a}}
	return a
}

// EndMessage finishes a message, complete or not. If the message reports an exhausted rate limit,
// as headers do over HTTP, it returns how long to back off from the model's family.
func (a *Answer) EndMessage() (pause time.Duration) {
	if messages, ok := a.decode.(*jsonscan.Scanner); ok {
		messages.Reset()
	}
	pause = pauseOf(a.limits)
	a.limits = a.limits[:0]
	return pause
}

// Message describes one WebSocket message of the provider.
type Message struct {
	Result // of this message alone
	Kind   MessageKind
	// StreamID identifies the request that the message belongs to, if the caller multiplexes several.
	StreamID string
	// TranscriptionModel is set by a message that describes a session whose input is transcribed.
	TranscriptionModel string
}

// MessageKind identifies the messages that affect charges, apart from the last one of a response.
type MessageKind uint8

// The kinds of messages.
const (
	OtherMessage    MessageKind = iota
	ResponseStarted             // the provider has started a response
	Transcribed                 // the provider has transcribed input audio, which it bills separately
)

var messageKinds = map[string]MessageKind{
	"response.created": ResponseStarted,
	"conversation.item.input_audio_transcription.completed": Transcribed,
}

// TakeMessage returns what was read since its last call. Call it after EndMessage to separate the
// messages of responses that are interleaved.
func (a *Answer) TakeMessage() Message {
	m := a.message
	m.Result = a.result
	*a = Answer{
		result: Result{Status: a.result.Status}, decode: a.decode, limits: a.limits,
		begun: true, streams: true, pastPreamble: true,
	}
	return m
}

// rateLimits is where OpenAI's event rate_limits.updated has its limits.
const rateLimits = "rate_limits/*"

// limit takes a member of a limit.
func (a *Answer) limit(member string, v jsonscan.Value) {
	switch member {
	case "limit", "remaining", "reset_seconds":
		field, _, _ := strings.Cut(member, "_")
		a.limits[len(a.limits)-1].set(field, time.Time{}, string(v.Text))
	}
}

// EventIDs are the IDs by which a caller matches the provider's events to its own event.
type EventIDs struct{ StreamID, EventID string }

// Refuse returns the error event that rejects the event with these IDs.
func (ids EventIDs) Refuse(d Denial) []byte {
	status, _, body := OpenAI.Refuse(d)
	event := struct {
		Type     string         `json:"type"`
		Status   int            `json:"status"`
		StreamID string         `json:"stream_id,omitempty"`
		Error    map[string]any `json:"error"`
	}{Type: "error", Status: status, StreamID: ids.StreamID}
	_ = json.Unmarshal(body, &event) // Refuse has just encoded it
	if ids.EventID != "" {
		event.Error["event_id"] = ids.EventID
	}
	body, _ = json.Marshal(event) // strings and numbers only
	return body
}

// Intent is the purpose of an event that a caller sends on a WebSocket.
type Intent uint8

// The intents.
const (
	Unclear   Intent = iota // not determined yet
	OtherThan               // does not request a response: forward it immediately
	AnAnswer
)

// IntentReader parses a caller's events in sequence. The zero value is ready for use.
type IntentReader struct {
	Intent  Intent
	scanner jsonscan.Scanner
}

// Write parses the next bytes, and never fails.
func (r *IntentReader) Write(p []byte) (int, error) {
	if r.Intent == Unclear {
		r.scanner.Handler = jsonscan.ValueFunc(r.value)
		_, _ = r.scanner.Write(p)
		if r.scanner.Broken() {
			r.Intent = OtherThan
		}
	}
	return len(p), nil
}

// Reset finishes the current event.
func (r *IntentReader) Reset() {
	r.Intent = Unclear
	r.scanner.Reset()
}

// value finds the type of the event.
func (r *IntentReader) value(path []byte, v jsonscan.Value) {
	if string(path) != "type" {
		return
	}
	r.Intent = OtherThan
	if string(v.Text) == "response.create" {
		r.Intent = AnAnswer
	}
}
