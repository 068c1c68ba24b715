package dialect

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/internal/jsonscan"
)

// Refusal is what a response with status 400 or above means for future requests.
type Refusal struct {
	Status int
	// RetryAfter is the provider's retry delay, from the headers or the body; 0 if there is none.
	RetryAfter time.Duration
	Limits     []Limit
	// Never means that the same request cannot succeed: it exceeds the limit, or the quota is zero.
	Never bool
	// SpendLimit means that an Anthropic organization or workspace has reached its spend limit.
	SpendLimit bool
}

// MaxPause caps the backoff that a provider can request, in case it uses the wrong unit.
const MaxPause = 10 * time.Minute

// Pause returns how long all callers should back off from the model's family. It is 0 unless the
// provider sent a retry delay or reported an exhausted limit. Any other error concerns only its own
// caller.
func (r Refusal) Pause() time.Duration {
	if r.Status != http.StatusTooManyRequests || r.Never {
		return 0
	}
	if r.RetryAfter > 0 {
		return min(r.RetryAfter, MaxPause)
	}
	return pauseOf(r.Limits)
}

// pauseOf returns for how long to wait until none of the limits is exhausted.
func pauseOf(limits []Limit) (pause time.Duration) {
	for _, l := range limits {
		if l.Exhausted() {
			pause = max(pause, l.Reset)
		}
	}
	return min(pause, MaxPause)
}

// ReadRefusal parses an error response. The first 64 KiB or so of the body are enough. now is used
// to interpret timestamps if the response has no Date header.
func ReadRefusal(now time.Time, status int, header http.Header, body []byte) Refusal {
	now = dated(now, header)
	r := Refusal{Status: status, Limits: ReadLimits(now, header)}
	if ms, err := strconv.ParseFloat(header.Get("Retry-After-Ms"), 64); err == nil && ms > 0 {
		r.RetryAfter = time.Duration(min(ms, float64(MaxPause/time.Millisecond))) * time.Millisecond
	}
	if r.RetryAfter == 0 {
		r.RetryAfter = wait(now, strings.TrimSpace(header.Get("Retry-After")))
	}
	read := refusalReader{now: now, refusal: &r}
	_, _ = (&jsonscan.Scanner{Handler: jsonscan.ValueFunc(read.value)}).Write(body)
	r.Never = r.Never || read.class.status() == http.StatusPaymentRequired
	r.SpendLimit = read.class.spendLimit
	return r
}

// refusalReader learns from the body of a refusal.
type refusalReader struct {
	now     time.Time
	refusal *Refusal
	class   errorClass
}

// value takes what Gemini and OpenRouter say about the time, and looks for refusals for good.
func (r *refusalReader) value(path []byte, v jsonscan.Value) {
	r.class.value(strip(path), v)
	text := string(v.Text)
	switch name := strings.ToLower(string(strip(path))); name {
	case "error/details/*/retrydelay", "error/metadata/headers/retry-after",
		"error/metadata/headers/x-ratelimit-reset":
		if r.refusal.RetryAfter == 0 {
			r.refusal.RetryAfter = wait(r.now, text)
		}
	case "error/message", "message", "error":
		limit, hasLimit := numberBehind(text, "limit")
		requested, _ := numberBehind(text, "requested")
		if hasLimit && (limit == 0 || requested > limit) {
			r.refusal.Never = true
		}
	}
}

// numberBehind returns the number that follows a word, as in "Limit 30000, Requested 36055" and
// "limit: 0".
func numberBehind(text, word string) (int64, bool) {
	text = strings.ToLower(text)
	for {
		i := strings.Index(text, word)
		if i < 0 {
			return 0, false
		}
		text = text[i+len(word):]
		rest := strings.TrimLeft(text, ": ")
		end := strings.IndexFunc(rest, func(c rune) bool { return c < '0' || c > '9' })
		if end < 0 {
			end = len(rest)
		}
		if n, err := strconv.ParseInt(rest[:end], 10, 64); err == nil {
			return n, true
		}
	}
}
