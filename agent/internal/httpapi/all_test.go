package httpapi

import (
	"context"
	"encoding/json"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/clienttest"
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

func TestRetryOfCheckAllIsChargedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := clienttest.NewCoordinator(budget.Budget{Name: "api", Keyed: true,
			Limits: []budget.Limit{{Metric: "requests", Amount: 1, Per: time.Hour}}})
		t.Cleanup(cluster.Close)
		mux := newMux(t, admission.DefaultConfig(cluster.Client()))
		for i, id := range []string{"call", "call", "other"} {
			r := post(t.Context(), "check-all",
				`{"checks": [{"budget": "api", "key": "ann"}, {"budget": "api", "key": "bob"}]}`)
			r.Header.Set(callHeader, id)
			if i == 1 {
				r.Header.Set("X-Leased-Retry", "true")
			}
			if w := admissiontest.Serve(mux, r); (w.Code == http.StatusOK) != (id == "call") {
				t.Errorf("request %d: got status %d, want 200 only for the first call", i, w.Code)
			}
		}
	})
}
