package gateway

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/admission"
)

// attempt is one try to have a deployment admit and serve a request.
type attempt struct {
	caller     *caller
	deployment *deployment
	accounts   []*admission.Account
	key        string // the deployment's API key
	method     string // of the request to the upstream
	path       string
	probe      bool   // it does not wait, and a rejection is not final
	last       bool   // no other deployment remains
	admitted   func() // called before the request is sent
	outcome    outcome
	done       atomic.Bool // the transport has returned
}

// outcome is the result of an attempt. If all attempts of a request fail, the caller gets the
// response with the highest outcome: an object is not missing if a deployment could not be asked.
type outcome uint8

const (
	notSent  outcome = iota // the attempt has not reached the upstream yet
	notFound                // the deployment does not have the model or the object
	failed                  // a connection error, or a status that another deployment may not give
	rejected                // by a limit
	served
)

type attemptKey struct{}

// attemptOf returns the attempt of a request, or nil for a request of the transport's own.
func attemptOf(ctx context.Context) *attempt {
	a, _ := ctx.Value(attemptKey{}).(*attempt)
	return a
}

func (a *attempt) family() string {
	return a.deployment.Provider.Family(a.deployment.upstreamModel(a.caller.model))
}

// candidate is a deployment that has not received the request yet.
type candidate struct {
	*deployment
	probed     bool
	retryAfter time.Duration // from the rejection of the probe
}

// result is the response or the error of an attempt.
type result struct {
	*attempt
	resp *http.Response
	err  error
}

// maxErrorBody bounds the response that is kept while other deployments are tried.
const maxErrorBody = 1 << 20

// buffer replaces the response body with a copy of at most limit bytes, and returns the copy.
func (r *result) buffer(limit int64) []byte {
	if r.resp == nil {
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(r.resp.Body, limit))
	_ = r.resp.Body.Close()
	if err != nil {
		r.resp, r.err = nil, err
		return nil
	}
	r.setBody(body)
	return body
}

func (r *result) setBody(body []byte) {
	r.resp.Body, r.resp.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	r.resp.Header.Set("Content-Length", strconv.Itoa(len(body)))
}

// router is the transport of the reverse proxy.
type router struct{ *Gateway }

// RoundTrip sends a request to the first candidate that has capacity now, or else waits for the
// most promising one. It fails over until a deployment has served the request, and sends the
// request to each deployment at most once.
func (g router) RoundTrip(r *http.Request) (*http.Response, error) {
	c := callerOf(r.Context())
	if c.mergesModels(r) {
		return g.listModels(r, c)
	}
	pending, deadline := healthyFirst(c.candidates), time.Now().Add(c.wait)
	var best result
	for len(pending) > 0 {
		i := nextCandidate(pending)
		a := &attempt{caller: c, deployment: pending[i].deployment, last: len(pending) == 1}
		a.probe = !a.last && !pending[i].probed && c.body != nil
		wait := c.wait
		if len(c.candidates) > 1 {
			wait = time.Until(deadline)
		}
		got := g.try(r, a, wait)
		if a.outcome == served || len(c.candidates) == 1 || r.Context().Err() != nil {
			best = got
			break
		}
		got.buffer(maxErrorBody) // which settles the attempt and frees its slots
		if a.probe && a.outcome == rejected {
			pending[i].probed, pending[i].retryAfter = true, retryAfterOf(got.resp)
			continue
		}
		if best.attempt == nil || a.outcome > best.outcome {
			best = got
		}
		pending = slices.Delete(pending, i, i+1)
		if a.outcome == failed && len(pending) > 0 {
			g.log.Warn("deployment failed: trying another", "deployment", a.deployment.Name)
		}
	}
	c.attempt = best.attempt
	return best.resp, best.err
}

// try makes one attempt.
func (g *Gateway) try(r *http.Request, a *attempt, wait time.Duration) result {
	c, d := a.caller, a.deployment
	var denial *dialect.Denial
	if a.accounts, denial = g.accounts(c, d, c.model); denial != nil {
		a.outcome = rejected
		return result{attempt: a, err: deniedError{*denial}}
	}
	if a.probe {
		wait = 0
	} else if len(c.candidates) > 1 {
		d.waiting.Add(1)
		a.admitted = func() { a.admitted = nil; d.waiting.Add(-1) }
	}
	if c.call.Class == dialect.Session && !g.stopping.Load() {
		// Stop does not know the transports that a reload has replaced.
		c.onEnd = append(c.onEnd, g.afterStop(d.transport.EndSessions))
	}
	ctx := llm.WithMaxWait(context.WithValue(r.Context(), attemptKey{}, a), wait)
	ctx = llm.WithFailover(ctx, func(*http.Response, error) bool {
		return !a.last && a.outcome != served && r.Context().Err() == nil
	})
	resp, err := d.transport.RoundTrip(a.request(r.Clone(ctx))) //nolint:bodyclose // it is returned
	if a.done.Store(true); a.admitted != nil {
		a.admitted()
	}
	if a.outcome == notSent {
		a.outcome = rejected
	}
	return result{a, resp, err}
}

// healthyFirst moves the deployments that have failed recently to the end.
func healthyFirst(deployments []*deployment) []candidate {
	ordered := make([]candidate, 0, len(deployments))
	var failing []candidate
	for _, d := range deployments {
		if d.inCooldown() {
			failing = append(failing, candidate{deployment: d})
		} else {
			ordered = append(ordered, candidate{deployment: d})
		}
	}
	return append(ordered, failing...)
}

// nextCandidate returns the index of the first candidate that has not been probed, or else of the
// one with the shortest expected wait.
func nextCandidate(pending []candidate) int {
	if i := slices.IndexFunc(pending, func(c candidate) bool { return !c.probed }); i >= 0 {
		return i
	}
	wait := func(c candidate) float64 { return c.retryAfter.Seconds() * float64(1+c.waiting.Load()) }
	shortest := slices.MinFunc(pending, func(a, b candidate) int {
		return cmp.Compare(wait(a), wait(b))
	})
	return slices.Index(pending, shortest)
}

// retryAfterOf returns the wait that a rejection announces. One without a wait is permanent.
func retryAfterOf(resp *http.Response) time.Duration {
	if resp != nil {
		if ms, err := strconv.ParseInt(resp.Header.Get("Retry-After-Ms"), 10, 64); err == nil {
			return time.Duration(ms) * time.Millisecond
		}
	}
	return 1<<63 - 1
}

// deniedError carries a denial to the reverse proxy's error handler.
type deniedError struct{ dialect.Denial }

// Error implements error.
func (e deniedError) Error() string { return e.Message }
