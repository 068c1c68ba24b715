package httpapi

import (
	"fmt"
	"net/http"

	"github.com/leased-io/leased/client/admission"
)

// schema is admission.Schema in a response.
type schema struct {
	Costs   []string                    `json:"costs"`
	Slots   []string                    `json:"slots,omitempty"`
	Labels  []string                    `json:"labels,omitempty"`
	Weights map[string]map[string]int64 `json:"weights,omitempty"`
	Ignored []string                    `json:"ignored,omitempty"`
}

// readSchemaHeaders sets the options of a caller that follows a schema. They are headers because an
// older agent rejects unknown members of a body.
func readSchemaHeaders(r *http.Request, request *admission.Request) (err error) {
	if request.CompleteCost, err = hasHeader(r, "X-Leased-Cost", "complete"); err == nil {
		request.TransientSlots, err = hasHeader(r, "X-Leased-Slots", "transient")
	}
	return err
}

// hasHeader reports whether a request has a header for which only one value is valid.
func hasHeader(r *http.Request, name, value string) (bool, error) {
	got := r.Header[name]
	if len(got) > 0 && got[0] != value {
		return false, fmt.Errorf("%s: is %.40q, must be %q", name, got[0], value)
	}
	return len(got) > 0, nil
}
