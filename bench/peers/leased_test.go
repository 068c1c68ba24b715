package peers

import (
	"context"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/test/testcluster"
)

const (
	// leasedNodes sync their logs, each grant on a majority of them.
	leasedNodes = 3
	// oneOf so many admissions from a lease is timed.
	oneOf = 64
)

// BenchmarkLeased is three nodes that sync their logs, and a limiter for each caller, all of one
// client and on one budget. In strict mode each admission is a grant of its own; adaptive is
// the default.
func BenchmarkLeased(b *testing.B) {
	endpoints := startLeased(b)
	for _, mode := range []struct {
		name    string
		rules   budget.Rules
		sampled int
	}{
		{"strict", budget.Rules{Mode: budget.ModeStrict}, 1},
		{"adaptive", budget.Rules{}, oneOf},
	} {
		b.Run(mode.name, func(b *testing.B) {
			policy := budget.Budget{Name: "requests-" + mode.name[:5], Rules: mode.rules,
				Limits: []budget.Limit{{Metric: "requests", Kind: budget.KindWindow,
					Amount: budget.MaxAmount, Per: time.Minute}}}
			t := &fleet{endpoints: endpoints, policy: policy,
				strict: mode.rules.Mode == budget.ModeStrict}
			run(b, target{sampled: mode.sampled, open: t.open, after: t.after})
		})
	}
}

// fleet is the limiters of one run.
type fleet struct {
	endpoints []string
	policy    budget.Budget
	strict    bool

	client   *client.Client
	limiters []*client.Limiter
}

func (f *fleet) open(b *testing.B, n int) []caller {
	f.client = connectLeased(b, f.endpoints)
	put(b, f.client, f.policy)
	f.limiters = make([]*client.Limiter, n)
	all := make([]caller, n)
	for i := range all {
		l, err := f.client.Limiter(b.Context(), f.policy.Name)
		if err != nil {
			b.Fatal(err)
		}
		f.limiters[i] = l
		all[i] = func(ctx context.Context) error {
			if !f.strict && l.Allow().Allowed() {
				return nil
			}
			return l.Wait(ctx, 1)
		}
	}
	return all
}

// after reports what the admissions cost the coordinator, warming up included.
func (f *fleet) after(b *testing.B, _ int64) {
	var admitted uint64
	for _, l := range f.limiters {
		admitted += l.Status().Counters.Admitted
	}
	calls := f.client.Calls()
	b.ReportMetric(float64(calls.Calls)*1000/float64(admitted), "calls/1k")
	b.ReportMetric(float64(admitted)/float64(max(1, calls.Requests)), "credits/request")
}

// startLeased returns where its nodes answer.
func startLeased(b *testing.B) []string {
	return testcluster.New(b, testcluster.Config{
		Mode: testcluster.Loopback, Nodes: leasedNodes, Failover: true}).Endpoints()
}

// connectLeased returns a client that is closed with b, which may be a sub-benchmark.
func connectLeased(b *testing.B, endpoints []string, opts ...client.Option) *client.Client {
	b.Helper()
	c, err := client.New(endpoints, opts...)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := c.Close(context.WithoutCancel(b.Context())); err != nil {
			b.Error(err)
		}
	})
	return c
}

func put(b *testing.B, c *client.Client, policy budget.Budget) {
	b.Helper()
	if _, err := c.Admin().PutBudget(b.Context(), policy); err != nil {
		b.Fatal(err)
	}
}
