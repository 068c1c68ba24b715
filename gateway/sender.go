package gateway

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
)

// sender is the transport below a deployment's llm.Transport. It sees each response first, so it
// removes credentials from it and records the attempt's outcome before the request is settled.
type sender struct{ base http.RoundTripper }

var errResponseTimeout = errors.New("no response within the deployment's response timeout")

// RoundTrip implements http.RoundTripper.
func (s sender) RoundTrip(r *http.Request) (*http.Response, error) {
	a := attemptOf(r.Context())
	if a == nil || !a.isFor(r) {
		return s.base.RoundTrip(r)
	}
	if a.admitted != nil {
		a.admitted()
	}
	resp, err := s.send(r, a.deployment.ResponseTimeout)
	unhealthy := r.Context().Err() == nil
	if a.outcome = failed; err == nil {
		redact(resp, a.key)
		if resp.Request != nil && a.deployment.AWS != nil { // signature errors quote it
			redact(resp, resp.Request.Header.Get("X-Amz-Security-Token"))
		}
		a.outcome = a.outcomeOf(resp)
		unhealthy = a.outcome == failed && resp.StatusCode != http.StatusTooManyRequests
	} else if a.key != "" && strings.Contains(err.Error(), a.key) {
		err = errors.New(strings.ReplaceAll(err.Error(), a.key, "[redacted]"))
	}
	if unhealthy { // after status 429 the transport pauses only the model
		now := time.Now()
		a.deployment.failedAt.Store(&now)
	} else if a.outcome == served && a.deployment.failedAt.Load() != nil {
		a.deployment.failedAt.Store(nil)
	}
	return resp, err
}

// send sends a request, and cancels it if its response headers take longer than a timeout.
func (s sender) send(r *http.Request, timeout time.Duration) (*http.Response, error) {
	if timeout == 0 {
		return s.base.RoundTrip(r)
	}
	ctx, cancel := context.WithCancelCause(r.Context()) // which ends with the caller's request
	timer := time.AfterFunc(timeout, func() { cancel(errResponseTimeout) })
	resp, err := s.base.RoundTrip(r.WithContext(ctx))
	if !timer.Stop() {
		if err == nil {
			_ = resp.Body.Close()
		}
		return nil, errResponseTimeout
	}
	return resp, err
}

// maxErrorPeek is how much of an error body is searched for the ID of a missing object.
const maxErrorPeek = 16 << 10

func (a *attempt) outcomeOf(resp *http.Response) outcome {
	switch status := resp.StatusCode; status {
	case http.StatusNotFound:
		return notFound
	case http.StatusBadRequest: // OpenAI's status for an unknown previous_response_id
		if id := a.caller.request.Continues; id != "" && bytes.Contains(peek(resp), []byte(id)) {
			return notFound
		}
	case http.StatusForbidden: // Google's status for an object of another project
		if a.caller.call.Class == dialect.Free {
			return notFound
		}
		fallthrough
	case http.StatusUnauthorized, http.StatusPaymentRequired:
		if !a.deployment.ForwardKey {
			return failed
		}
	case http.StatusRequestTimeout, http.StatusTooManyRequests:
		return failed
	default:
		if status >= http.StatusInternalServerError {
			return failed
		}
	}
	return served
}

// peek returns the start of a response body without consuming it.
func peek(resp *http.Response) []byte {
	start, _ := io.ReadAll(io.LimitReader(resp.Body, maxErrorPeek)) // a failed body fails again
	resp.Body = readCloser{io.MultiReader(bytes.NewReader(start), resp.Body), resp.Body}
	return start
}

type readCloser struct {
	io.Reader
	io.Closer
}
