package httpapi

import (
	"errors"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/ratelimithttp"
)

// result is the body of a response, and an element of a batch's. Durations are in milliseconds.
type result struct {
	Allowed                bool `json:"allowed"`
	*ratelimithttp.Problem      // nil if allowed
	*quota                      // nil if unknown

	Subcode     string           `json:"subcode,omitempty"`
	RetryAfter  int64            `json:"retry_after_ms,omitempty"`
	KeyBlocked  *bool            `json:"key_blocked,omitempty"` // nil without a block
	Shadowed    bool             `json:"shadowed,omitempty"`
	FailedOpen  bool             `json:"failed_open,omitempty"`
	ID          admission.Handle `json:"id,omitempty"`
	TTL         int64            `json:"ttl_ms,omitempty"`
	BeginWithin int64            `json:"begin_within_ms,omitempty"`
	OnOutage    *outagePolicy    `json:"on_outage,omitempty"`

	ZeroAmount    bool   `json:"zero_amount,omitempty"`
	StillReserved bool   `json:"still_reserved,omitempty"`
	QueuePosition int    `json:"queue_position,omitempty"`
	Denials       int64  `json:"denials,omitempty"`
	DenialsID     string `json:"denials_id,omitempty"`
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

type statusResponse struct {
	Budget  string        `json:"budget"`
	Waiting int           `json:"waiting"`
	Limits  []limitStatus `json:"limits"`

	FleetWaiting  *int `json:"fleet_waiting,omitempty"` // nil if unknown
	QueuePosition int  `json:"queue_position"`
}

type limitStatus struct {
	quota
	Kind budget.Kind `json:"kind"`
	Per  int64       `json:"per_ms"`
}

func quotaOf(q client.Quota) quota {
	return quota{q.Limit, q.Remaining, ratelimithttp.Millis(q.Reset), q.Budget, q.Metric}
}

func statusResponseOf(s admission.AccountStatus) statusResponse {
	r := statusResponse{Budget: s.Budget, Waiting: s.Waiting, Limits: []limitStatus{}}
	for _, q := range s.Limits {
		r.Limits = append(r.Limits, limitStatus{quotaOf(q), q.Kind, q.Per.Milliseconds()})
	}
	return r
}

// resultOf converts a decision. Times to wait are rounded up, and deadlines down.
func resultOf(d *admission.Decision) result {
	r := result{Allowed: d.Outcome == admission.Allowed,
		RetryAfter: ratelimithttp.Millis(d.RetryAfter), Shadowed: d.Shadowed, FailedOpen: d.FailedOpen,
		ID: d.Handle, TTL: d.TTL.Milliseconds(), BeginWithin: d.BeginWithin.Milliseconds(),
		OnOutage: outagePolicyOf(d.OnOutage), QueuePosition: d.QueuePosition}
	if !r.Allowed {
		r.Problem, r.Subcode = new(ratelimithttp.ProblemOf(d)), subcodeOf(d)
		if errors.Is(d.Err, client.ErrBlocked) {
			r.KeyBlocked = new(d.KeyBlocked)
		}
		if denied, ok := errors.AsType[*client.DeniedError](d.Err); ok {
			r.ZeroAmount, r.StillReserved = denied.Blocked && !denied.KeyBlocked, denied.StillReserved
		}
	}
	if d.Known() {
		r.quota = new(quotaOf(d.Quota))
	}
	return r
}
