package llm_test

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/test/provider"
	"github.com/leased-io/leased/transport/wire"
)

// A job failed open whenever its reservation timed out, also under overload or after a denial.
func TestABatchJobFailsOpenOnlyInAnOutage(t *testing.T) {
	for name, test := range map[string]struct {
		reason string
		before []int // the statuses of earlier jobs
		want   int
	}{
		"outage":       {wire.ReasonNotLeader, nil, 200},
		"overload":     {wire.ReasonOverloaded, nil, 503},
		"known denial": {wire.ReasonNotLeader, []int{200, 429}, 429},
	} {
		inWorld(t, provider.Config{}, func(t *testing.T, w *world) {
			w.fleet.Put("jobs", budget.Limit{Metric: "queued_kilotokens", Amount: 1000, Per: time.Hour})
			w.fleet.SetRules("jobs", budget.Rules{Degraded: budget.DegradedOpen})
			l, err := w.client().Limiter(t.Context(), "jobs")
			if err != nil {
				t.Fatal(err)
			}
			p := w.process(func(tr *llm.Transport) { tr.Limiter, tr.MaxWait = l, time.Second })
			submit := func(want int) {
				resp, text := p.call("/v1/batches", `{"input_file_id":"file-2400000"}`)
				if resp.StatusCode != want {
					t.Errorf("%s: got %s %s, want %d", name, resp.Status, text, want)
				}
			}
			for _, status := range test.before {
				submit(status)
			}
			w.fleet.Intercept(func(context.Context, any, func() (any, error)) (any, error) {
				return nil, fake.Refuse(codes.Unavailable, test.reason, name)
			})
			submit(test.want)
			w.fleet.Intercept(nil)
		})
	}
}
