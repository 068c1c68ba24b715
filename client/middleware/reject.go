package middleware

import (
	"errors"
	"net/http"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/admission"
	"github.com/leased-io/leased/internal/admission/ratelimithttp"
)

// Rejection says why a server rejects a request.
type Rejection struct {
	// Status is the default HTTP status: 429 over the limit, 401 or 400 for a missing or invalid key,
	// 503 in an outage or under overload, and 500 for a misconfiguration.
	Status int
	// RetryAfter is the time until the limit has enough credits, or 0 if that is unknown.
	RetryAfter time.Duration
	// Quota is that of the limit that has rejected the request, if it is known.
	Quota client.Quota
	// Err matches the errors of package client, or ErrNoKey. It can name keys and nodes, so it is
	// not meant for end users.
	Err error
}

// rejectionOf describes a request that serve has not admitted, and returns its default response.
func rejectionOf(d *admission.Decision, keyErr error) (Rejection, ratelimithttp.Problem) {
	if keyErr == nil {
		p := ratelimithttp.PublicProblemOf(d)
		return Rejection{Status: p.Status, RetryAfter: d.RetryAfter, Quota: d.Quota, Err: d.Err}, p
	}
	status, code := http.StatusBadRequest, "invalid"
	if errors.Is(keyErr, ErrNoKey) {
		status, code = http.StatusUnauthorized, "no_key"
	}
	p := ratelimithttp.NewProblem(status, code, keyErr.Error())
	return Rejection{Status: status, Err: keyErr}, p
}

// forHeaders returns the part of a decision that the response's headers show.
func (l *Limiter) forHeaders(d admission.Decision) *admission.Decision {
	if l.config.OmitHeaders {
		d.Quota = client.Quota{}
	}
	return &d
}
