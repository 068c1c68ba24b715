// Package ratelimithttp writes decisions as HTTP responses: the status, the RateLimit headers of
// draft-ietf-httpapi-ratelimit-headers, and problem details (RFC 9457). All HTTP front ends use it.
//
// The Go API of this package may change in any release.
package ratelimithttp

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/internal/errtext"
)

// quotaExceeded is the problem type of a denial.
const quotaExceeded = "https://iana.org/assignments/http-problem-types#quota-exceeded"

// Seconds returns d in whole seconds, rounded up.
func Seconds(d time.Duration) int64 { return int64((d + time.Second - 1) / time.Second) }

// Millis returns d in whole milliseconds, rounded up.
func Millis(d time.Duration) int64 { return int64((d + time.Millisecond - 1) / time.Millisecond) }

// Problem is the body of every response but an admission.
type Problem struct {
	Type   string `json:"type"`
	Title  string `json:"title"`
	Status int    `json:"status"`
	Detail string `json:"detail,omitempty"`
	// Code is for programs: unlike Detail, it never changes.
	Code             string   `json:"code"`
	ViolatedPolicies []string `json:"violated-policies,omitempty"`
}

// NewProblem returns a problem that its status describes.
func NewProblem(status int, code, detail string) Problem {
	return Problem{Type: "about:blank", Title: http.StatusText(status), Status: status, Code: code,
		Detail: errtext.Reword(detail)}
}

// ProblemOf returns the problem for a decision that is not Allowed.
func ProblemOf(d *admission.Decision) Problem {
	c := codeOf(d)
	p := NewProblem(c.status, c.code, strings.TrimPrefix(d.Err.Error(), "leased: "))
	if d.Outcome == admission.Denied {
		if p.Type, p.Title = quotaExceeded, "Quota exceeded"; d.Known() {
			p.ViolatedPolicies = []string{PolicyName(d.Quota)}
		}
	}
	return p
}

// PublicProblemOf is ProblemOf for an end user, who must not learn of keys, nodes or permissions.
// Whatever is neither a denial nor an outage is a fault of the server's configuration.
func PublicProblemOf(d *admission.Decision) Problem {
	p := ProblemOf(d)
	if p.Detail = ""; p.Status != http.StatusTooManyRequests && p.Status < 500 {
		return NewProblem(http.StatusInternalServerError, p.Code, "")
	}
	return p
}

// WriteProblem writes a response. body is a Problem, or a struct that embeds one.
func WriteProblem(w http.ResponseWriter, status int, body any) {
	h := w.Header()
	h.Set("Content-Type", "application/problem+json")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client may have gone
}

// Reject writes a problem without further members.
func Reject(w http.ResponseWriter, p Problem) { WriteProblem(w, p.Status, p) }

type class struct {
	status int
	code   string
}

// errorClasses refine outcomeClasses.
var errorClasses = []struct {
	err error
	class
}{
	{client.ErrTooLarge, class{http.StatusTooManyRequests, "too_large"}},
	{client.ErrBlocked, class{http.StatusTooManyRequests, "blocked"}},
	{authz.ErrUnauthenticated, class{http.StatusUnauthorized, "unauthenticated"}},
	{admission.ErrUnknownHandle, class{http.StatusNotFound, "unknown_id"}},
	{client.ErrUnknownReservation, class{http.StatusNotFound, "unknown_id"}},
	{client.ErrSettled, class{http.StatusConflict, "settled"}},
	{client.ErrExpired, class{http.StatusGone, "expired"}},
	{client.ErrSlotLost, class{http.StatusGone, "expired"}},
}

var outcomeClasses = map[admission.Outcome]class{
	admission.Denied:        {http.StatusTooManyRequests, "denied"},
	admission.Unavailable:   {http.StatusServiceUnavailable, "unavailable"},
	admission.Overloaded:    {http.StatusServiceUnavailable, "overloaded"},
	admission.Forbidden:     {http.StatusForbidden, "forbidden"},
	admission.Invalid:       {http.StatusBadRequest, "invalid"},
	admission.UnknownBudget: {http.StatusNotFound, "unknown_budget"},
}

func codeOf(d *admission.Decision) class {
	for _, c := range errorClasses {
		if errors.Is(d.Err, c.err) {
			return c.class
		}
	}
	return outcomeClasses[d.Outcome]
}
