// Package httpapi serves the admission service as an HTTP/JSON API. openapi.yaml describes it.
package httpapi

import (
	"cmp"
	"context"
	_ "embed" // for the OpenAPI document
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/admission/ratelimithttp"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

// OpenAPI is the API's OpenAPI document.
//
//go:embed openapi.yaml
var OpenAPI []byte

const (
	// MaxBatch bounds the checks of one request.
	MaxBatch = 256
	// WriteTimeout is how long a client may take to read a response. The server applies it; a request
	// that waits extends it.
	WriteTimeout = 15 * time.Second
)

type handler struct {
	service *admission.Service
	denials *admission.DenialCounter
	// crossOrigin keeps web pages from spending credits through a browser on the agent's host.
	crossOrigin http.CrossOriginProtection
}

// Register adds the API's routes to a mux.
func Register(mux *http.ServeMux, s *admission.Service) {
	h := &handler{service: s, denials: admission.NewDenialCounter()}
	for path, serve := range map[string]http.HandlerFunc{
		"/v1/check":     serveCounted[checkRequest](h, s.Check, true),
		"/v1/peek":      serveCounted[checkRequest](h, s.Peek, false),
		"/v1/wait":      serveAdmission[waitRequest](s, s.Wait),
		"/v1/reserve":   serveCounted[reserveRequest](h, s.Reserve, true),
		"/v1/acquire":   serveAdmission[acquireRequest](s, s.Acquire),
		"/v1/reset":     serveAdmission[resetRequest](s, s.Reset),
		"/v1/reset-all": h.resetAll,
		"/v1/refund":    h.refund,
		"/v1/status":    h.status,
		"/v1/backlog":   h.backlog,
		"/v1/declare":   h.declare,
		"/v1/claim":     h.claim,
		"/v1/batch":     h.batch,
		"/v1/check-all": h.checkAll,
		"/v1/estimate":  h.estimate,
		"/v1/settle":    h.settle,
		"/v1/renew":     serveHandle(s.Renew),
		"/v1/release":   serveHandle(s.Release),
	} {
		mux.HandleFunc(path, h.post(serve))
	}
	mux.HandleFunc("GET /v1/openapi.yaml", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/yaml")
		_, _ = w.Write(OpenAPI) // the client may have gone
	})
}

// post rejects the requests that no operation accepts.
func (h *handler) post(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			w.Header().Set("Allow", http.MethodPost)
			reject(w, http.StatusMethodNotAllowed, "invalid", "the method must be POST")
		} else if err := h.crossOrigin.Check(r); err != nil {
			reject(w, http.StatusForbidden, "forbidden", err.Error())
		} else {
			serve(w, r)
		}
	}
}

func reject(w http.ResponseWriter, status int, code, detail string) {
	problem := ratelimithttp.NewProblem(status, code, detail)
	ratelimithttp.WriteProblem(w, status, &result{Problem: &problem, Subcode: subcodeOther})
}

func callerOf(r *http.Request) authz.Caller {
	var caller authz.Caller
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if strings.EqualFold(scheme, "Bearer") {
		caller = authz.TokenCaller(strings.TrimSpace(token))
	}
	caller.Address = r.RemoteAddr
	return caller.WithCertificate(r.TLS)
}

// accountBody is the body of a request that names an account.
type accountBody interface {
	request() (admission.Request, error)
}

// readRequest decodes a request whose body is a B, or rejects it and returns false.
func readRequest[B accountBody](w http.ResponseWriter, r *http.Request) (admission.Request, bool) {
	var body B
	if !readBody(w, r, &body) {
		return admission.Request{}, false
	}
	request, err := body.request()
	if err == nil {
		request.EndOnOutage, err = endsOnOutage(r)
	}
	if err == nil {
		err = readSchemaHeaders(r, &request)
	}
	if err == nil {
		request.CanHoldSlots, err = hasHeader(r, "X-Leased-Can-Hold", "slots")
	}
	if err == nil {
		err = readCallID(r, &request)
	}
	if err != nil {
		reject(w, http.StatusBadRequest, "invalid", err.Error())
	}
	request.Caller = callerOf(r)
	return request, err == nil
}

// callHeader identifies the attempts of a call. It is not in the body, which older agents reject.
const callHeader = "X-Leased-Call"

func readCallID(r *http.Request, request *admission.Request) (err error) {
	ids := r.Header[callHeader]
	if len(ids) == 0 {
		return nil
	}
	request.CallID = ids[0]
	request.IsRetry, err = hasHeader(r, "X-Leased-Retry", "true")
	return cmp.Or(validateQueueID(callHeader, ids[0]), err)
}

// serveAdmission returns the handler of an operation whose request body is a B.
func serveAdmission[B accountBody](
	s *admission.Service, op func(context.Context, admission.Request) admission.Decision,
) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		request, ok := readRequest[B](w, r)
		if !ok {
			return
		}
		ctx := r.Context()
		var ticket *queuedepth.Ticket
		if request.MaxWait > 0 {
			id, ok := readQueueID(w, r, requestHeader)
			if !ok {
				return
			}
			ctx, ticket = queuedepth.WithTicket(ctx, id)
			extendWriteDeadline(w, request.MaxWait)
		}
		d := op(ctx, request)
		d.QueuePosition = ticket.Position()
		if d.Held {
			serveHeld(w, r, s, d)
			return
		}
		writeDecision(w, &d)
	}
}

// extendWriteDeadline allows the next write to start after a delay.
func extendWriteDeadline(w http.ResponseWriter, delay time.Duration) {
	// It fails only for a writer without deadlines.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(delay + WriteTimeout))
}

// serveHandle returns the handler of an operation on a reservation or a slot.
func serveHandle(
	op func(context.Context, authz.Caller, admission.Handle) admission.Decision,
) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var body handleRequest
		if readBody(w, r, &body) {
			d := op(r.Context(), callerOf(r), body.ID)
			writeDecision(w, &d)
		}
	}
}

func (h *handler) settle(w http.ResponseWriter, r *http.Request) {
	var body settleRequest
	if !readBody(w, r, &body) {
		return
	}
	used, err := parseCost("used", body.Used)
	if err != nil {
		reject(w, http.StatusBadRequest, "invalid", err.Error())
		return
	}
	d := h.service.Settle(r.Context(), callerOf(r), body.ID, used)
	writeDecision(w, &d)
}

// batch decides each check by itself. It charges nothing if one of them is malformed.
func (h *handler) batch(w http.ResponseWriter, r *http.Request) {
	requests := readChecks(w, r, MaxBatch)
	if requests == nil {
		return
	}
	response := batchResponse{Allowed: true, Results: make([]result, len(requests))}
	admission.Batch(r.Context(), requests, func(ctx context.Context, i int) {
		d := h.service.Check(ctx, requests[i])
		response.Results[i] = resultOf(&d)
	})
	for _, result := range response.Results {
		response.Allowed = response.Allowed && result.Allowed
	}
	writeJSON(w, response)
}

var jsonType = []string{"application/json"}

func writeJSON(w http.ResponseWriter, body any) {
	w.Header()["Content-Type"] = jsonType
	_ = json.NewEncoder(w).Encode(body) // the client may have gone
}

func writeDecision(w http.ResponseWriter, d *admission.Decision) {
	ratelimithttp.SetHeaders(w.Header(), d)
	r := resultOf(d)
	writeResult(w, r.Problem, r)
}

// writeResult writes the body of a decision. problem is nil if the request was allowed.
func writeResult(w http.ResponseWriter, problem *ratelimithttp.Problem, body any) {
	if problem == nil {
		writeJSON(w, body)
		return
	}
	if problem.Status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", "Bearer")
	}
	ratelimithttp.WriteProblem(w, problem.Status, body)
}
