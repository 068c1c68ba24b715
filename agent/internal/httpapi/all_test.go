package httpapi

import (
	"context"
	"encoding/json"
	"net/http"
	"testing"

	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
)

// checkAllThrough returns the suite's CheckAll, which also checks both bodies against the document.
func checkAllThrough(t *testing.T, api spec, mux http.Handler) func(
	context.Context, []admissiontest.Request,
) (admission.Decision, []admission.Decision) {
	return func(
		ctx context.Context, all []admissiontest.Request,
	) (d admission.Decision, each []admission.Decision) {
		var checks []object
		for _, r := range all {
			check := object{"budget": r.Budget, "cost": r.Cost}
			if r.Labels != nil {
				check["labels"] = r.Labels
			}
			checks = append(checks, check)
		}
		text, _ := json.Marshal(object{"checks": checks})
		r := post(ctx, "check-all", string(text))
		r.Header.Set("Authorization", "Bearer "+all[0].Token)
		w := admissiontest.Serve(mux, r)
		for schema, body := range map[string][]byte{"CheckAll": text, "Result": w.Body.Bytes()} {
			if err := api.validate(schema, body); err != nil {
				t.Errorf("%s: %v", body, err)
			}
		}
		var got struct {
			Results []struct {
				Allowed bool
				Status  int
			}
		}
		_ = json.Unmarshal(w.Body.Bytes(), &got)
		for _, result := range got.Results {
			if result.Allowed {
				result.Status = http.StatusOK
			}
			each = append(each, admissiontest.DecodeHTTP(result.Status, nil))
		}
		return admissiontest.DecodeHTTP(w.Code, w.Header()), each
	}
}
