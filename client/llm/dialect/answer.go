package dialect

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/internal/jsonscan"
)

// Result is what has been read from a response so far.
type Result struct {
	Status int
	// Usage is the usage that the provider reported; zero unless Reported is set. Its output may be 0
	// while a stream is in progress.
	Usage    Usage
	Reported bool
	// Complete reports that the response reached its final event, or the end of its JSON.
	Complete bool
	// Cut reports that a stream ended before its final event, even if it was closed cleanly. SDKs
	// treat that as success.
	Cut   bool
	Ended bool // the body reached EOF
	// Failed reports that the response is an error, regardless of its status code.
	Failed bool
	// TextBytes is the size of the delivered text, including reasoning and tool arguments, and
	// excluding padding.
	TextBytes int64
	ID        string // the response ID, with which later requests can continue it
	Model     string // as the response names it
	// Pending reports that the provider is still generating the response, by its status field.
	Pending bool
	// Containers has the comma-separated IDs of the containers in which the response has run code.
	Containers string

	// Elapsed is the time since the request was sent. The caller sets it.
	Elapsed time.Duration

	outputCurrent bool // no text has followed the last report of output tokens
	audio         bool // the body is an audio file

	items [maxOutputItems]uint64 // see noteItem

	service service
	// calls are the tool calls that the response lists. streamedCalls are those that events have
	// announced, which are charged if a stream ends before that list.
	calls, streamedCalls toolCalls
	toolInput            int64 // the part of Usage.Input that the provider's tools have added
	images, videoSeconds int64 // meaningful only if the request was for such media
	// imageQuality and imageSize describe the last image of the provider's tool.
	imageQuality, imageSize string
}

// Answer parses a copy of a response: server-sent events, binary frames, or one JSON document. It
// is not safe for concurrent use.
type Answer struct {
	result Result

	// Of the event that is being read:
	block   usageReader
	limits  []Limit
	message Message

	// result.Usage is the sum of these.
	totals     Usage
	iterations []iteration

	rawService service  // result.service in the provider's spelling
	queries    []uint64 // hashes of the search queries that are counted

	decode   io.Writer // gets JSON out of what carries it; nil: nothing is read
	begun    bool
	media    bool // the body may be a file or plain text, which has no final event
	streams  bool // it is a stream
	finished bool // the model has said its last word, after which the usage may follow

	finishedChoices int64
	betweenBlocks   bool // see trackBlocks
	pastPreamble    bool
	errorClass      errorClass // of an error in the preamble
	errorHasUsage   bool       // usage was reported with or after an error
}

// NewAnswer returns a parser for the body of a response with this status and header.
func (c Call) NewAnswer(status int, header http.Header) *Answer {
	a := &Answer{result: Result{Status: status, service: serviceOf(header)}}
	if encoding := header.Get("Content-Encoding"); encoding != "" && encoding != "identity" {
		a.begun = true // it is not for us to read: ask for an answer as it is
		return a
	}
	contentType := header.Get("Content-Type")
	a.media = c.Makes == Media && !strings.HasPrefix(contentType, "text/html")
	switch {
	case strings.HasPrefix(contentType, "application/vnd.amazon.eventstream"):
		a.decode, a.begun, a.streams = newFrames(a), true, true
	case strings.HasPrefix(contentType, "audio/"),
		a.media && contentType == "application/octet-stream":
		a.begun, a.result.audio = true, true
	}
	// Bedrock tells the usage of calls without a stream here, too.
	a.block.counters = counters{
		inputTokens:  headerNumber(header, "X-Amzn-Bedrock-Input-Token-Count"),
		outputTokens: headerNumber(header, "X-Amzn-Bedrock-Output-Token-Count"),
		cacheRead:    headerNumber(header, "X-Amzn-Bedrock-Cache-Read-Input-Token-Count"),
		cacheWrite:   headerNumber(header, "X-Amzn-Bedrock-Cache-Write-Input-Token-Count"),
	}
	a.event()
	return a
}

func headerNumber(h http.Header, name string) int64 {
	n, err := strconv.ParseInt(h.Get(name), 10, 64)
	if err != nil {
		return 0
	}
	return clamp(n)
}

// Write parses the next bytes. It consumes all of p and never fails.
func (a *Answer) Write(p []byte) (int, error) {
	if !a.begun {
		a.begin(p)
	}
	if a.decode != nil {
		_, _ = a.decode.Write(p)
	}
	return len(p), nil
}

// begin tells JSON from events by its first byte: not every server names the type of its answer.
func (a *Answer) begin(p []byte) {
	first := strings.TrimLeft(string(p[:min(len(p), jsonscan.MaxValue)]), " \t\r\n")
	if first == "" {
		return
	}
	a.begun = true
	if first[0] == '{' || first[0] == '[' {
		a.decode = &jsonscan.Scanner{Handler: &eventReader{answer: a, whole: true}}
		return
	}
	a.decode, a.streams = newEvents(a), true
}

// End signals that the body reached EOF, as opposed to failing or being abandoned.
func (a *Answer) End() {
	a.result.Ended = true
	hasEvents := a.streams && (a.result.Reported || a.result.TextBytes > 0)
	a.result.Complete = a.result.Complete || a.finished || a.media && !hasEvents
	a.result.Cut = hasEvents && !a.result.Complete
}

// Result returns what has been read so far. It can be called at any time.
func (a *Answer) Result() Result { return a.result }
