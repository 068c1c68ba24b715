package node

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
)

// Limits that differ only in their alignment had the same labels, which failed the whole scrape.
func TestMetricsOfAmbiguousLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, 1, nil).leader("")
		propose(t, n, fsm.Command{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: "b",
			Limits: []budget.Limit{
				{Metric: "m", Amount: 10, Per: 24 * time.Hour},
				{Metric: "m", Amount: 20, Align: budget.AlignDay},
			}}.Canonical()}})
		var denials []fsm.Result
		n.fsm.View(func(s *fsm.State) {
			limits, _ := s.Use("b", "", s.T())
			for _, l := range limits {
				denials = append(denials,
					fsm.Result{Code: fsm.CodeDenied, Refusal: fsm.Refusal{Limit: l.Serial, Shadow: true}})
			}
		})
		n.metrics.Decided(slices.Repeat([]fsm.Command{{Acquire: &lease.Request{}}}, 2), denials)
		scrape := httptest.NewRecorder()
		n.metrics.Handler().ServeHTTP(scrape,
			httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", http.NoBody))
		for _, want := range []string{
			`leased_limit_amount{budget="b",kind="window",metric="m",per="1d"} 10`,
			`leased_limit_amount{budget="b",kind="window",metric="m",per="1d@UTC"} 20`,
			`leased_shadow_denials_total{budget="b",kind="window",metric="m",per="1d@UTC",`,
		} {
			if !strings.Contains(scrape.Body.String(), want) {
				t.Errorf("got status %d without %s", scrape.Code, want)
			}
		}
	})
}
