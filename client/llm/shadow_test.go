package llm_test

import (
	"context"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/summary"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/internal/impact"
	"github.com/leased-io/leased/test/provider"
	"github.com/leased-io/leased/transport/leasedv1"
)

func (w *spendWorld) shadowReport(limits ...budget.Limit) (*impact.Report, error) {
	w.put(budget.Rules{Mode: budget.ModeShadow}, limits...)
	p := w.spender()
	for _, n := range []int64{600, 600, 5000} {
		p.order(order{Cap: n + 100, Output: n}, 200)
	}
	pass(5 * time.Second)
	return summary.Read(w.t.Context(), w.client().Admin(),
		summary.Query{Budget: "llm", Progress: func() {}})
}

// The spend ledger and the limiter each decide on a request. It counts once, and so does its cost.
func TestShadowReportCountsARequestOnce(t *testing.T) {
	requests := budget.Limit{Metric: "requests", Amount: 2, Per: time.Hour}
	for _, limits := range [][]budget.Limit{{monthly(1000)}, {monthly(1000), requests}} {
		inSpendWorld(t, 1000, func(t *testing.T, w *spendWorld) {
			report, err := w.shadowReport(limits...)
			if err != nil {
				t.Fatal(err)
			}
			if b := report.Budgets[0]; b.Requests != 3 || b.Denied != 2 || b.Limits[0].Denied != 2 ||
				b.Limits[0].Smallest.Amount != 6200 {
				t.Errorf("got %+v, want 2 of 3 denied and a demand of 6,200", b)
			}
			page, err := w.client().Admin().Usage(t.Context(), "llm", admin.UsageQuery{})
			if err != nil || len(page.Rows) != len(limits) || page.Rows[0].Used != 6200 {
				t.Errorf("got usage %+v and %v, want 6,200", page.Rows, err)
			}
		})
	}
}

// A batch job over the limit waited for all of MaxWait before shadow mode admitted it.
func TestShadowModeDelaysNoBatchJob(t *testing.T) {
	inWorld(t, provider.Config{}, func(t *testing.T, w *world) {
		w.fleet.Put("jobs", budget.Limit{Metric: "queued_kilotokens", Amount: 1000, Per: time.Hour})
		w.fleet.SetRules("jobs", budget.Rules{Mode: budget.ModeShadow})
		w.fleet.Intercept(func(_ context.Context, req any, next func() (any, error)) (any, error) {
			if r, ok := req.(*leasedv1.ReserveRequest); ok && !r.GetHonorsShadowMode() {
				t.Error("a denial of the reservation would count as enforced")
			}
			return next()
		})
		l, err := w.client().Limiter(t.Context(), "jobs")
		if err != nil {
			t.Fatal(err)
		}
		p := w.process(func(tr *llm.Transport) { tr.Limiter, tr.MaxWait = l, time.Minute })
		for range 2 {
			start := time.Now()
			resp, text := p.call("/v1/batches", `{"input_file_id":"file-2400000"}`)
			if took := time.Since(start); resp.StatusCode != 200 || took > 5*time.Second {
				t.Errorf("got %s %s after %s, want 200 at once", resp.Status, text, took)
			}
		}
	})
}
