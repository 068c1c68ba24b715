package llm_test

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/test/provider"
	"github.com/leased-io/leased/transport/wire"
)

// A job failed open whenever its reservation timed out, also under overload or after a denial. It
// ignored shares and the option FailOpen, and reported overload as an outage.
func TestABatchJobFailsOpenOnlyInAnOutage(t *testing.T) {
	const down, busy = wire.ReasonNotLeader, wire.ReasonOverloaded
	open := budget.Rules{Degraded: budget.DegradedOpen}
	for name, test := range map[string]struct {
		reason       string
		rules        budget.Rules
		opts         []client.LimiterOption
		before, want []int // the statuses of jobs before and during the fault
		rejected     llm.Rejection
	}{
		"outage":   {reason: down, rules: open, want: []int{200, 200}},
		"overload": {reason: busy, rules: open, want: []int{503}, rejected: llm.RejectedOverloaded},
		"known denial": {reason: down, rules: open, before: []int{200, 429}, want: []int{429},
			rejected: llm.RejectedLimit},
		"closed":   {reason: down, want: []int{503}, rejected: llm.RejectedUnavailable},
		"FailOpen": {reason: down, opts: []client.LimiterOption{client.FailOpen()}, want: []int{200}},
		"share": {reason: down, rules: budget.Rules{Degraded: budget.DegradedShare, Share: 1},
			want: []int{200, 503}, rejected: llm.RejectedUnavailable},
	} {
		inWorld(t, provider.Config{}, func(t *testing.T, w *world) {
			w.fleet.Put("jobs", budget.Limit{Metric: "queued_kilotokens", Amount: 1000, Per: time.Hour})
			w.fleet.SetRules("jobs", test.rules)
			l, err := w.client().Limiter(t.Context(), "jobs", test.opts...)
			if err != nil {
				t.Fatal(err)
			}
			var rejected llm.Rejection
			p := w.process(func(tr *llm.Transport) {
				tr.Limiter, tr.MaxWait = l, time.Second
				tr.Observe = func(_ context.Context, r llm.Report) { rejected = r.Rejected }
			})
			submit := func(statuses []int) {
				for _, want := range statuses {
					resp, text := p.call("/v1/batches", `{"input_file_id":"file-2400000"}`)
					if resp.StatusCode != want {
						t.Errorf("%s: got %s %s, want %d", name, resp.Status, text, want)
					}
				}
			}
			submit(test.before)
			w.fleet.Intercept(func(context.Context, any, func() (any, error)) (any, error) {
				return nil, fake.Refuse(codes.Unavailable, test.reason, name)
			})
			if submit(test.want); rejected != test.rejected {
				t.Errorf("%s: got the rejection %q, want %q", name, rejected, test.rejected)
			}
			w.fleet.Intercept(nil)
		})
	}
}
