package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/ratelimithttp"
)

// denialsHeader asks for result.Denials. It is not a member of the body, so that earlier releases
// ignore it.
const denialsHeader = "X-Leased-Denials"

type operation = func(context.Context, admission.Request) admission.Decision

type refundRequest struct {
	checkRequest
	DeniedOnly bool `json:"denied_only"`
}

type refundResponse struct {
	Allowed   bool   `json:"allowed"`
	Refunded  bool   `json:"refunded"`
	DenialsID string `json:"denials_id,omitempty"`
}

// serveCounted is serveAdmission for an operation that accepts the denialsHeader. If counts is
// false, the response has the account's count, but a denial does not add to it.
func serveCounted[B accountBody](h *handler, op operation, counts bool) http.HandlerFunc {
	withoutHeader := serveAdmission[B](h.service, op)
	return func(w http.ResponseWriter, r *http.Request) {
		header := r.Header[denialsHeader]
		if len(header) == 0 {
			withoutHeader(w, r)
			return
		}
		request, ok := readRequest[B](w, r)
		if !ok {
			return
		}
		if header[0] != "count" || request.MaxWait > 0 {
			reject(w, http.StatusBadRequest, "invalid", fmt.Sprintf(
				`%s: is %.40q, must be "count", or omitted if the request waits`, denialsHeader, header[0]))
			return
		}
		var d admission.Decision
		var denials admission.Denials
		if counts {
			d, denials = h.denials.Decide(r.Context(), request, op)
		} else if d = op(r.Context(), request); d.Outcome == admission.Denied {
			denials = h.denials.Get(request)
		}
		switch {
		case d.Held:
			serveHeld(w, r, h.service, d)
		case denials.Count == 0:
			writeDecision(w, &d)
		default:
			ratelimithttp.SetHeaders(w.Header(), &d)
			body := resultOf(&d)
			body.Denials, body.DenialsID = denials.Count, denials.ID
			writeResult(w, body.Problem, body)
		}
	}
}

func (h *handler) refund(w http.ResponseWriter, r *http.Request) {
	var body refundRequest
	if !readBody(w, r, &body) {
		return
	}
	request, err := body.request()
	if body.Cost != nil {
		err = errors.New("cost: must be omitted, since a refund is always 1")
	}
	if err != nil {
		reject(w, http.StatusBadRequest, "invalid", err.Error())
		return
	}
	request.Caller = callerOf(r)
	refund, d := h.service.Refund(r.Context(), request, h.denials, body.DeniedOnly)
	if d.Outcome != admission.Allowed {
		writeDecision(w, &d)
		return
	}
	writeJSON(w, refundResponse{Allowed: true, Refunded: refund.Refunded, DenialsID: refund.DenialsID})
}
