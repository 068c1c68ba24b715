package admissiontest

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
)

// NewService returns a service that is closed when the test ends.
func NewService(t testing.TB, c admission.Config) *admission.Service {
	t.Helper()
	s, err := admission.New(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close(context.Background()) }) // the cluster may be stopped
	return s
}

// Serve passes a request to a handler, and returns the response.
func Serve(h http.Handler, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

var httpOutcomes = map[int]admission.Outcome{
	http.StatusOK: admission.Allowed, http.StatusTooManyRequests: admission.Denied,
	http.StatusServiceUnavailable: admission.Unavailable, http.StatusNotFound: admission.UnknownBudget,
	http.StatusUnauthorized: admission.Forbidden, http.StatusForbidden: admission.Forbidden,
	http.StatusBadRequest: admission.Invalid, http.StatusConflict: admission.Invalid,
	http.StatusGone: admission.Invalid,
}

// DecodeHTTP returns the decision that a response's status and headers express.
func DecodeHTTP(status int, h http.Header) admission.Decision {
	d := admission.Decision{Outcome: httpOutcomes[status]}
	if status != http.StatusOK {
		d.Err = errors.New(http.StatusText(status))
	}
	d.Limit = budget.Credits(parameter(h.Get("RateLimit-Policy"), "q"))
	d.Remaining = budget.Credits(parameter(h.Get("RateLimit"), "r"))
	d.Reset = time.Duration(parameter(h.Get("RateLimit"), "t")) * time.Second
	d.RetryAfter = time.Duration(parameter(";s="+h.Get("Retry-After"), "s")) * time.Second
	return d
}

var parameters = regexp.MustCompile(`;([a-z]+)=(\d+)`)

// parameter returns an integer parameter of a structured field, or 0.
func parameter(field, name string) int64 {
	for _, match := range parameters.FindAllStringSubmatch(field, -1) {
		if match[1] == name {
			n, _ := strconv.ParseInt(match[2], 10, 64) // 0 fails the test that reads it
			return n
		}
	}
	return 0
}
