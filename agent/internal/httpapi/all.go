package httpapi

import (
	"fmt"
	"net/http"

	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/ratelimithttp"
)

// allResult is the deciding result of /v1/check-all, with the result of each check.
type allResult struct {
	result
	Results []result `json:"results"`
}

// readChecks decodes a request with up to most checks, or rejects it and returns nil.
func readChecks(w http.ResponseWriter, r *http.Request, most int) []admission.Request {
	var body batchRequest
	if !readBody(w, r, &body) {
		return nil
	}
	if n := len(body.Checks); n == 0 || n > most {
		reject(w, http.StatusBadRequest, "invalid",
			fmt.Sprintf("checks: has %d entries, must have 1..%d", n, most))
		return nil
	}
	caller, requests := callerOf(r), make([]admission.Request, len(body.Checks))
	for i, check := range body.Checks {
		var err error
		if requests[i], err = check.request(); err != nil {
			reject(w, http.StatusBadRequest, "invalid", fmt.Sprintf("checks[%d].%v", i, err))
			return nil
		}
		if err = readSchemaHeaders(r, &requests[i]); err != nil {
			reject(w, http.StatusBadRequest, "invalid", err.Error())
			return nil
		}
		requests[i].Caller = caller
	}
	return requests
}

// checkAll charges all checks or none, and responds as /v1/check does for the deciding one.
func (h *handler) checkAll(w http.ResponseWriter, r *http.Request) {
	requests := readChecks(w, r, admission.MaxParts)
	if requests == nil {
		return
	}
	for i := range requests {
		if err := readCallID(r, &requests[i]); err != nil {
			reject(w, http.StatusBadRequest, "invalid", err.Error())
			return
		}
	}
	d, each := h.service.CheckAll(r.Context(), requests)
	response := allResult{result: resultOf(&d), Results: make([]result, len(each))}
	for i := range each {
		response.Results[i] = resultOf(&each[i])
	}
	ratelimithttp.SetHeaders(w.Header(), &d)
	writeResult(w, response.Problem, response)
}
