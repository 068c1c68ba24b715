package dialect

import (
	"net/http"
	"strings"
	"time"
)

const (
	// drainBilled is for a response that the provider bills in full, whether or not it is read.
	drainBilled = 10 * time.Minute
	// drainFinished is for a stream of which only the usage remains.
	drainFinished = 30 * time.Second
	// drainBetweenBlocks is short because the model may still be generating, at the caller's expense.
	drainBetweenBlocks = 5 * time.Second
)

// DrainTimeout returns how long the rest of the response to r is worth reading for its usage after
// the caller has left. It is 0 if no usage can follow, or if cancelling the request stops the
// provider's billing. It changes as the response is parsed.
func (a *Answer) DrainTimeout(r *Request) time.Duration {
	switch {
	case a.result.Complete, a.result.Ended, a.result.Status >= http.StatusMultipleChoices,
		a.opaque(), r.call.Class != Metered:
		return 0
	case !r.Stream && !a.streams, r.call.provider.BillsAbandoned:
		return drainBilled
	case a.Finished(r):
		return drainFinished
	case a.betweenBlocks:
		return drainBetweenBlocks
	}
	return 0
}

// Finished reports whether every choice of the response to r has ended. Only its usage can follow.
func (a *Answer) Finished(r *Request) bool { return a.finishedChoices >= r.Choices() }

// trackBlocks notes whether an event ends a content block. Formats with typed events do not mark
// the last block: only the next event shows whether the model has finished.
func (a *Answer) trackBlocks(eventType string) {
	switch eventType {
	case "ping", "keepalive":
	case "content_block_stop", "message_delta", "content.stop", "step.stop":
		a.betweenBlocks = true
	default:
		a.betweenBlocks = strings.HasSuffix(eventType, ".done")
	}
}
