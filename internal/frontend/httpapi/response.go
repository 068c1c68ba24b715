package httpapi

import (
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/admission"
	"github.com/leased-io/leased/internal/ratelimithttp"
)

// result is the body of a response, and an element of a batch's. Durations are in milliseconds.
type result struct {
	Allowed                bool `json:"allowed"`
	*ratelimithttp.Problem      // nil if allowed
	*quota                      // nil if unknown

	RetryAfter  int64            `json:"retry_after_ms,omitempty"`
	Shadowed    bool             `json:"shadowed,omitempty"`
	FailedOpen  bool             `json:"failed_open,omitempty"`
	ID          admission.Handle `json:"id,omitempty"`
	TTL         int64            `json:"ttl_ms,omitempty"`
	BeginWithin int64            `json:"begin_within_ms,omitempty"`
}

type quota struct {
	Limit     budget.Credits `json:"limit"`
	Remaining budget.Credits `json:"remaining"`
	Reset     int64          `json:"reset_ms"`
	Budget    string         `json:"budget"`
	Metric    string         `json:"metric"`
}

type batchResponse struct {
	Allowed bool     `json:"allowed"`
	Results []result `json:"results"`
}

// resultOf converts a decision. Times to wait are rounded up, and deadlines down.
func resultOf(d *admission.Decision) result {
	r := result{Allowed: d.Outcome == admission.Allowed,
		RetryAfter: ratelimithttp.Millis(d.RetryAfter), Shadowed: d.Shadowed, FailedOpen: d.FailedOpen,
		ID: d.Handle, TTL: d.TTL.Milliseconds(), BeginWithin: d.BeginWithin.Milliseconds()}
	if !r.Allowed {
		r.Problem = new(ratelimithttp.ProblemOf(d))
	}
	if d.Known() {
		r.quota = &quota{d.Limit, d.Remaining, ratelimithttp.Millis(d.Reset), d.Budget, d.Metric}
	}
	return r
}
