package servecmd

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/tracing"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/transport/leasedv1"
)

// tracedWait waits for a credit inside a new span, and returns the span's context. The budget is
// strict, so every wait calls the cluster.
func tracedWait(t *testing.T, api string, p trace.TracerProvider) trace.SpanContext {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	c, err := client.New([]string{api}, append(clitest.ClientOptions, tracing.With(p))...)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close(ctx) }()
	b := budget.Budget{Name: "api", Rules: budget.Rules{Mode: budget.ModeStrict},
		Limits: []budget.Limit{{Metric: "requests", Amount: 100, Per: time.Minute}}}
	if _, err := c.Admin().PutBudget(ctx, b); err != nil {
		t.Fatal(err)
	}
	l, err := c.Limiter(ctx, "api")
	if err != nil {
		t.Fatal(err)
	}
	traced, span := p.Tracer("test").Start(ctx, "request")
	defer span.End()
	if err := l.Wait(traced, 1); err != nil {
		t.Fatal(err)
	}
	return span.SpanContext()
}

// TestTracePropagation checks that one trace has the spans of the wait, the RPC and the log entry,
// also when a follower forwards the call.
func TestTracePropagation(t *testing.T) { synctest.Test(t, testTracePropagation) }

func testTracePropagation(t *testing.T) {
	spans := tracetest.NewInMemoryExporter()
	p := sdktrace.NewTracerProvider(sdktrace.WithSyncer(spans))
	c := clitest.StartCluster(t, testcluster.Config{Nodes: 2,
		Configure: func(cfg *node.Config) { cfg.Tracing = p }})
	follower := c.Follower()
	hasSpans := func(sc trace.SpanContext, want ...string) func() bool {
		return func() bool {
			var names []string
			for _, s := range spans.GetSpans() {
				if s.SpanContext.TraceID() == sc.TraceID() {
					names = append(names, s.Name)
				}
			}
			for _, name := range want {
				i := slices.Index(names, name)
				if i < 0 {
					return false
				}
				names = slices.Delete(names, i, i+1)
			}
			return true
		}
	}
	entry := []string{"leased queue", "leased entry", "leased commit", "leased apply"}
	testcluster.Eventually(t, "the spans of a wait", hasSpans(tracedWait(t, c.Endpoint(follower), p),
		append([]string{"leased wait", "leased decide", "leased.v1.Decisions/DecideBatch"}, entry...)...))

	_, span := p.Tracer("test").Start(t.Context(), "operator")
	sc := span.SpanContext()
	ctx := metadata.AppendToOutgoingContext(t.Context(), "traceparent",
		"00-"+sc.TraceID().String()+"-"+sc.SpanID().String()+"-01")
	if _, err := leasedv1.NewBudgetsClient(c.Conn(follower)).DeleteBudget(ctx,
		&leasedv1.DeleteBudgetRequest{Name: "api"}); err != nil {
		t.Fatal(err)
	}
	// The method has a span in the follower, one for the forwarded call, and one in the leader.
	const method = "leased.v1.Budgets/DeleteBudget"
	testcluster.Eventually(t, "the spans of a forwarded call",
		hasSpans(sc, append([]string{method, method, method}, entry...)...))
}
