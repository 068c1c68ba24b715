package httpapi

import (
	"net/http"

	"github.com/leased-io/leased/client/admission"
)

type resetAllRequest struct {
	Budget string       `json:"budget"`
	Limit  *inlineLimit `json:"limit"`
}

type resetAllResponse struct {
	Allowed bool `json:"allowed"`
	Keys    int  `json:"keys"`
	More    bool `json:"more"`
}

func (b resetAllRequest) request() (admission.Request, error) {
	return checkRequest{Budget: b.Budget, Limit: b.Limit}.request()
}

func (h *handler) resetAll(w http.ResponseWriter, r *http.Request) {
	request, ok := readRequest[resetAllRequest](w, r)
	if !ok {
		return
	}
	if progress, d := h.service.ResetAll(r.Context(), request); d.Outcome == admission.Allowed {
		writeJSON(w, resetAllResponse{Allowed: true, Keys: progress.Keys, More: progress.More})
	} else {
		writeDecision(w, &d)
	}
}
