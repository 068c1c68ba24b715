package llm_test

import (
	"errors"
	"testing"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/impact"
	"github.com/leased-io/leased/internal/shadow/summary"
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

func TestShadowModeInAnOlderCluster(t *testing.T) {
	inSpendWorldAt(t, 7, 1000, func(t *testing.T, w *spendWorld) {
		if _, err := w.shadowReport(monthly(1000)); !errors.Is(err, admin.ErrUnsupported) {
			t.Errorf("got %v, want ErrUnsupported", err)
		}
	})
}
