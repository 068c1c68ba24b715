package httpapi

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
)

// countedResponse has the members of a response that the tests of denial counts compare.
type countedResponse struct {
	Status   int
	Denials  int
	Refunded bool
}

// countedCaller returns a function that posts a request for the budget of newLogins with the
// denialsHeader, and compares the responses.
func countedCaller(t *testing.T, kind budget.Kind) func(string, string, ...countedResponse) {
	api, mux := loadSpec(t), newMux(t, admission.DefaultConfig(newLogins(t, kind)("ops")))
	return func(path, fields string, responses ...countedResponse) {
		t.Helper()
		for _, want := range responses {
			r := post(t.Context(), path, `{"budget":"logins",`+fields+`}`)
			r.Header.Set(denialsHeader, "count")
			if !strings.Contains(fields, "anonymous") {
				r.Header.Set("Authorization", "Bearer app")
			}
			w := admissiontest.Serve(mux, r)
			got := countedResponse{Status: w.Code}
			if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || got != want {
				t.Errorf("%s %s: got %d %s, want %+v", path, fields, w.Code, w.Body, want)
			}
			if err := api.validate("Result", w.Body.Bytes()); err != nil && path != "refund" {
				t.Errorf("%s: response %s: %v", path, w.Body, err)
			}
			synctest.Wait()
		}
	}
}

var (
	respondsOK       = countedResponse{Status: http.StatusOK}
	respondsRefunded = countedResponse{Status: http.StatusOK, Refunded: true}
)

func respondsDenied(denials int) countedResponse {
	return countedResponse{Status: http.StatusTooManyRequests, Denials: denials}
}

func TestDenialsAreCountedUntilAnAdmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := countedCaller(t, budget.KindSliding)
		const ann = `"key":"ann"`
		want("check", ann, respondsOK, respondsOK, respondsOK, respondsDenied(1), respondsDenied(2))
		want("reserve", ann, respondsDenied(3))
		want("peek", ann, respondsDenied(3), respondsDenied(3))
		want("check", `"key":"bob"`, respondsOK, respondsOK, respondsOK, respondsDenied(1))
		want("reset", ann, respondsOK)
		want("check", ann, respondsOK, respondsOK, respondsOK, respondsDenied(1))
		time.Sleep(time.Hour) //nolint:forbidigo // in a synctest bubble
		want("refund", ann+`,"denied_only":true`, respondsOK)
		want("reserve", ann+`,"timeout_ms":1`, countedResponse{Status: http.StatusBadRequest})
	})
}

// TestRefund: a refund takes denials first, and never gives a key more than its limit.
func TestRefund(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		t.Run(string(kind), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				want := countedCaller(t, kind)
				const ann = `"key":"ann"`
				want("refund", ann, respondsOK)
				want("check", ann, respondsOK, respondsOK, respondsOK, respondsDenied(1), respondsDenied(2))
				want("refund", ann, respondsRefunded)
				want("refund", ann+`,"denied_only":true`, respondsRefunded, respondsOK)
				want("peek", ann, respondsDenied(0))
				want("refund", ann, respondsRefunded, respondsRefunded, respondsRefunded, respondsOK)
				want("check", ann, respondsOK, respondsOK, respondsOK, respondsDenied(1))
			})
		})
	}
}

func TestRefundRejections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := countedCaller(t, budget.KindSliding)
		want("check", `"key":"bob"`, respondsOK)
		want("refund", `"key":"bob"`, countedResponse{Status: http.StatusForbidden})
		want("refund", `"key":"bob","denied_only":true`, respondsOK)
		want("refund", `"key":"anonymous","denied_only":true`,
			countedResponse{Status: http.StatusUnauthorized})
		want("refund", `"key":"ann","cost":2`, countedResponse{Status: http.StatusBadRequest})
	})
}
