package provider

import (
	"context"
	"net/http"
)

// Answer says what the provider answers to a call. The zero Answer is a good one of a few words.
type Answer struct {
	ID       string   // of an Anthropic message or an OpenAI response; empty: a default
	Text     []string // in pieces, as a stream has them; nil: "Hello world"
	Thinking string   // before that
	Tool     string   // the arguments of a tool that is called after it, as JSON

	// The usage. Input does not contain CacheRead and CacheWrite, and Output contains Reasoning; each
	// API tells them its own way. 0 of Input and Output: as many as the text has.
	Input, CacheRead, CacheWrite, Output, Reasoning int64
	// StartInput is what the first event says, where the API has one that does; 0: Input.
	StartInput int64
	NoUsage    bool // the answer does not tell it
	// ExtraUsage has further fields for the final usage of an Anthropic message, such as iterations.
	ExtraUsage map[string]any

	// Status, Header and Body take the place of the answer, where they are set. Body needs no status:
	// some errors are called a success.
	Status int
	Header http.Header
	Body   string

	Ending Ending
	// Pieces is how many bytes are written at once; 0: whole events.
	Pieces int
	// Noise puts padding into events, and comments, pings and unknown events between them.
	Noise bool
	// LongLine is the length of a field that one event has.
	LongLine int
	CRLF     bool // lines end so
	Gzip     bool // if the caller accepts it

	// Before, if it is set, is called before the event of that number, and before the header with -1.
	// It may wait, for as long as ctx lives.
	Before func(ctx context.Context, event int)
}

// Ending is how a stream ends.
type Ending uint8

// The endings.
const (
	Whole Ending = iota
	Cut          // cleanly, but before the last events
	Reset        // the connection breaks there
	Error        // with an event that says so
)

func (a *Answer) complete(prompt int64) {
	if a.Text == nil {
		a.Text = []string{"Hello", " world"}
	}
	if a.Input == 0 {
		a.Input = max(prompt-a.CacheRead-a.CacheWrite, 1)
	}
	if a.Output == 0 {
		a.Output = int64(len(a.Text)) + a.Reasoning
	}
	if a.StartInput == 0 {
		a.StartInput = a.Input
	}
}

func (a *Answer) text() string {
	var all string
	for _, piece := range a.Text {
		all += piece
	}
	return all
}

// tokens returns what counts against a limit.
func (a *Answer) tokens() int64 { return a.Input + a.CacheRead + a.CacheWrite + a.Output }

// object is any JSON object.
type object = map[string]any

// event is one event of a stream.
type event struct {
	name string // empty: it has none
	data any    // a string is written as it is
	text bool   // it has some of the answer's
}
