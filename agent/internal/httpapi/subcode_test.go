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
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/client/admission/overload"
	"github.com/leased-io/leased/client/clienttest"
)

func TestSubcodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := clienttest.NewCoordinator(
			budget.Budget{Name: "llm", Limits: []budget.Limit{
				{Metric: "requests", Amount: 1, Per: time.Hour},
				{Metric: "tokens", Amount: 9, Per: time.Hour}}},
			budget.Budget{Name: "jobs", Limits: []budget.Limit{
				{Metric: "jobs", Kind: budget.KindSlots, Amount: 1, Per: time.Minute}}})
		t.Cleanup(cluster.Close)
		config := admission.DefaultConfig(cluster.Client())
		config.MaxWaiting = 1
		mux := newMux(t, config)
		expect := func(r *http.Request, want string) {
			var got struct{ Subcode string }
			body := admissiontest.Serve(mux, r).Body.Bytes()
			if err := json.Unmarshal(body, &got); err != nil || got.Subcode != want {
				t.Errorf("%s: got %s, want the subcode %q", r.URL.Path, body, want)
			}
		}
		const oneRequest = `{"budget": "llm", "cost": {"requests": 1}`
		for _, c := range []struct{ path, body, want string }{
			{"check", `{"budget": "llm", "cost": {"pages": 1}}`, "invalid_cost"},
			{"check", `{"budget": "jobs"}`, "slot_mismatch"},
			{"acquire", oneRequest + `}`, "slot_mismatch"},
			{"check", `{"budget": "llm", "no slots": 1}`, "other"},
			{"check", `{"budget": "none"}`, "other"},
			{"check", oneRequest + `}`, ""},
			{"check", oneRequest + `}`, ""}, // a denial
		} {
			expect(post(t.Context(), c.path, c.body), c.want)
		}
		incomplete := post(t.Context(), "check", oneRequest+`}`)
		incomplete.Header.Set("X-Leased-Cost", "complete")
		expect(incomplete, "incomplete_cost")

		const wait = oneRequest + `, "timeout_ms": 60000}`
		ctx, shutDown := context.WithCancelCause(t.Context())
		go expect(post(ctx, "wait", wait), "shutting_down")
		synctest.Wait()
		expect(post(t.Context(), "wait", wait), "queue_full")
		shutDown(admission.ErrShutdown)
		synctest.Wait()
	})
}

func TestSubcodesOfSentinels(t *testing.T) {
	for err, want := range map[error]string{errs.ErrSlow: "cluster_slow", overload.Err: "queue_full",
		errs.ErrClosed: "shutting_down", errs.ErrOutage: "other"} {
		outcome, _ := admission.Classify(err)
		if got := subcodeOf(&admission.Decision{Outcome: outcome, Err: err}); got != want {
			t.Errorf("%v: got %q, want %q", err, got, want)
		}
	}
}
