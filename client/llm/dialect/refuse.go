package dialect

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// Format is the format of an API's bodies and errors.
type Format uint8

// The formats.
const (
	OpenAI Format = iota
	Anthropic
	Gemini
	Bedrock
)

var formatNames = [...]string{"openai", "anthropic", "gemini", "bedrock"}

// String returns the format's name.
func (f Format) String() string {
	if int(f) < len(formatNames) {
		return formatNames[f]
	}
	return fmt.Sprintf("format %d", uint8(f))
}

// Denial is a rejection by the limiter, to be sent in a format that the caller's SDK understands.
type Denial struct {
	Reason  Reason
	Message string
	// RetryAfter is the time until a retry may succeed. It is rounded up to at least one second,
	// because with less an SDK retries immediately and then gives up.
	RetryAfter time.Duration
	// Final tells the caller's SDK not to retry automatically, although a later request may succeed.
	// All reasons except Limited and Unavailable are always final.
	Final bool
}

// Reason is why a request is rejected.
type Reason uint8

// The reasons.
const (
	Limited      Reason = iota // the budget is exhausted for now
	NeverFits                  // the request needs more than the limit can ever allow
	TooLong                    // the body is too large
	Unavailable                // the remaining budget is unknown
	Unauthorized               // the caller is not authenticated
	NotFound                   // the path is in no route table
	Malformed                  // the request cannot be parsed
	Forbidden                  // the caller lacks a permission
)

// patience is the longest wait that an SDK is asked to sit out by itself.
const patience = time.Minute

// denials say how each format names a reason: the status, OpenAI's type and code, Anthropic's type,
// Google's status and Bedrock's exception.
var denials = [...]struct {
	status                                   int
	kind, code, anthropic, google, exception string
}{
	Limited: {
		429, "rate_limit_error", "rate_limit_exceeded", "rate_limit_error", "RESOURCE_EXHAUSTED",
		"ThrottlingException",
	},
	NeverFits: {
		400, "invalid_request_error", "request_exceeds_limit", "invalid_request_error",
		"INVALID_ARGUMENT", "ValidationException",
	},
	TooLong: {
		413, "invalid_request_error", "request_too_large", "request_too_large", "INVALID_ARGUMENT",
		"ValidationException",
	},
	Unavailable: {
		503, "server_error", "service_unavailable", "api_error", "UNAVAILABLE",
		"ServiceUnavailableException",
	},
	Unauthorized: {
		401, "invalid_request_error", "invalid_api_key", "authentication_error", "UNAUTHENTICATED",
		"AccessDeniedException",
	},
	NotFound: {
		404, "invalid_request_error", "unknown_url", "not_found_error", "NOT_FOUND",
		"ResourceNotFoundException",
	},
	Malformed: {
		400, "invalid_request_error", "invalid_request", "invalid_request_error", "INVALID_ARGUMENT",
		"ValidationException",
	},
	Forbidden: {
		403, "invalid_request_error", "permission_denied", "permission_error", "PERMISSION_DENIED",
		"AccessDeniedException",
	},
}

// Refuse returns the error response for d.
func (f Format) Refuse(d Denial) (status int, header http.Header, body []byte) {
	said := denials[d.Reason]
	header = http.Header{"Content-Type": {"application/json"}}
	if d.Reason != Limited && d.Reason != Unavailable {
		d.Final, d.RetryAfter = true, 0
	} else {
		d.RetryAfter = max(d.RetryAfter, time.Second)
		seconds := (d.RetryAfter + time.Second - 1) / time.Second
		header.Set("Retry-After", strconv.FormatInt(int64(seconds), 10))
		header.Set("Retry-After-Ms", strconv.FormatInt(d.RetryAfter.Milliseconds(), 10))
	}
	if d.Final || d.RetryAfter > patience {
		header.Set("X-Should-Retry", "false")
	}
	var answer any
	switch f {
	case Anthropic:
		answer = map[string]any{
			"type":  "error",
			"error": map[string]any{"type": said.anthropic, "message": d.Message},
		}
	case Gemini:
		e := map[string]any{"code": said.status, "message": d.Message, "status": said.google}
		if d.RetryAfter > 0 {
			e["details"] = []any{map[string]any{
				"@type":      "type.googleapis.com/google.rpc.RetryInfo",
				"retryDelay": strconv.FormatFloat(d.RetryAfter.Seconds(), 'f', -1, 64) + "s",
			}}
		}
		answer = map[string]any{"error": e}
	case Bedrock:
		header.Set("X-Amzn-Errortype", said.exception)
		answer = map[string]any{"message": d.Message}
	default:
		answer = map[string]any{"error": map[string]any{
			"message": d.Message, "type": said.kind, "param": nil, "code": said.code,
		}}
	}
	body, err := json.Marshal(answer)
	if err != nil {
		panic("llm: cannot encode error response: " + err.Error()) // strings and numbers only
	}
	header.Set("Content-Length", strconv.Itoa(len(body)))
	return said.status, header, body
}
