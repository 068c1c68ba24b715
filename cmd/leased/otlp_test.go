package main

import (
	"context"
	"net"
	"slices"
	"testing"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/tracing"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/transport/leasedv1"
)

// waitTraced has a traced caller wait for a credit of a strict budget, which the cluster decides
// for each caller, and returns the span of the caller.
func waitTraced(t *testing.T, api string, p trace.TracerProvider) trace.SpanContext {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	c, err := client.New([]string{api}, tracing.With(p))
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

// TestOneTrace: a trace shows a caller's wait, the call that it waits for, and the log entry. So it
// does for a call that a follower forwards.
func TestOneTrace(t *testing.T) {
	spans := tracetest.NewInMemoryExporter()
	p := sdktrace.NewTracerProvider(sdktrace.WithSyncer(spans))
	nodes := make([]*node.Node, 2)
	for i := range nodes {
		cfg := node.DefaultConfig()
		cfg.ID, cfg.DataDir, cfg.BootstrapExpect = []string{"n1", "n2"}[i], t.TempDir(), 2
		cfg.ListenAPI, cfg.ListenRaft, cfg.ListenGossip = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
		cfg.Tracing = p
		if i > 0 {
			cfg.Join = []string{nodes[0].GossipAddr()}
		}
		n, err := node.Start(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(n.Kill)
		nodes[i] = n
	}
	until(t, func() bool { return nodes[0].IsLeader() || nodes[1].IsLeader() })
	follower := nodes[0]
	if follower.IsLeader() {
		follower = nodes[1]
	}
	has := func(of trace.SpanContext, want ...string) func() bool {
		return func() bool {
			var names []string
			for _, s := range spans.GetSpans() {
				if s.SpanContext.TraceID() == of.TraceID() {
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
	until(t, has(waitTraced(t, follower.APIAddr(), p), append([]string{"leased wait", "leased acquire",
		"leased.v1.Leases/AcquireBatch"}, entry...)...))

	conn, err := grpc.NewClient(follower.APIAddr(),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, span := p.Tracer("test").Start(t.Context(), "operator")
	of := span.SpanContext()
	ctx := metadata.AppendToOutgoingContext(t.Context(), "traceparent",
		"00-"+of.TraceID().String()+"-"+of.SpanID().String()+"-01")
	if _, err := leasedv1.NewBudgetsClient(conn).DeleteBudget(ctx,
		&leasedv1.DeleteBudgetRequest{Name: "api"}); err != nil {
		t.Fatal(err)
	}
	const method = "leased.v1.Budgets/DeleteBudget" // at the follower, from there, and at the leader
	until(t, has(of, append([]string{method, method, method}, entry...)...))
}

// until waits for a condition.
func until(t *testing.T, is func() bool) {
	t.Helper()
	patience := time.NewTimer(30 * time.Second)
	defer patience.Stop()
	look := time.NewTicker(10 * time.Millisecond)
	defer look.Stop()
	for !is() {
		select {
		case <-look.C:
		case <-patience.C:
			t.Fatal("it never came to that")
		}
	}
}

// TestSilentCollector: a collector that takes connections and never answers delays nothing.
func TestSilentCollector(t *testing.T) {
	lis, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	s := serveOne(t, t.TempDir(), "--otlp-endpoint", lis.Addr().String())
	for range 3 {
		waitTraced(t, s.api, sdktrace.NewTracerProvider())
	}
	s.end(t)
}
