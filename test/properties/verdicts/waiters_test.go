package verdicts

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// endings say how a verdict reaches a caller that is queued in Decide. Each runs while the
// client is partitioned, and then the partition heals. With nil it lasts.
var endings = map[client.Verdict]func(w *world){
	client.Allowed:     func(*world) {},
	client.Denied:      func(w *world) { w.setLimit(budget.Limit{Metric: metric}) },
	client.TooLarge:    func(w *world) { w.setLimit(budget.Limit{Metric: metric, Amount: 1}) },
	client.Invalid:     func(w *world) { w.setLimit(budget.Limit{Metric: "other", Amount: amount}) },
	client.Unavailable: nil,
	client.FailedOpen:  nil,
	client.Closed:      func(w *world) { _ = w.limiter.Close(w.context()) },
	client.UnknownBudget: func(w *world) {
		w.must(w.operator.DeleteBudget(w.t.Context(), name))
	},
	client.NotAllowed: func(w *world) { w.setAccess("", name) },
	client.Shadowed: func(w *world) {
		w.budget.Mode = budget.ModeShadow
		w.setLimit(budget.Limit{Metric: metric})
	},
}

// neverEndWaiting are the verdicts that no queued caller gets.
var neverEndWaiting = []client.Verdict{client.Pending, client.TooManyKeys}

func (w *world) setLimit(l budget.Limit) {
	l.Per = period
	w.budget.Limits = []budget.Limit{l}
	w.coordinator.Put(w.budget)
}

// partition returns the options of a client whose calls fail while cut is set.
func partition(cut *atomic.Bool) []client.Option {
	return []client.Option{client.WithDialOptions(
		grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, req, reply any,
			cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
		) error {
			if cut.Load() {
				return status.Error(codes.Unavailable, "partitioned")
			}
			return invoke(ctx, method, req, reply, cc, opts...)
		}))}
}

// TestEveryVerdictEndsAWait checks what the caller, the counters and the span report of a caller
// that was queued. Such a caller was counted only if it was admitted or denied.
func TestEveryVerdictEndsAWait(t *testing.T) {
	for _, v := range allVerdicts() {
		end, known := endings[v]
		if known == slices.Contains(neverEndWaiting, v) {
			t.Fatalf("verdict %q must be either in endings or in neverEndWaiting", v)
		}
		if !known {
			continue
		}
		t.Run(v.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testEnding(t, v, end) })
		})
	}
}

func testEnding(t *testing.T, v client.Verdict, end func(*world)) {
	var cut atomic.Bool
	w, s := newWorld(t, plain, partition(&cut)...), scenarios[v]
	opts := []client.LimiterOption{client.UnavailableAfter(10 * period)}
	if v == client.FailedOpen {
		opts = append(opts, client.FailOpen())
	}
	w.open(opts...)
	cut.Store(true)
	pass(period + time.Second)
	before := w.counters()
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	ctx, _ = w.provider.Tracer("test").Start(ctx, "call")
	decided := make(chan client.Decision, 1)
	go func() {
		d, _ := w.limiter.DecideCost(ctx, client.Cost{metric: 2})
		decided <- d
	}()
	synctest.Wait()
	if end != nil {
		end(w)
		cut.Store(false)
	}
	d := <-decided
	synctest.Wait()
	if d.Verdict != v || v != client.Invalid && !errors.Is(d.Err(), s.err) {
		t.Errorf("got %v, %v", d.Verdict, d.Err())
	}
	if s.counter != nil && s.counter(w.counters())-s.counter(before) != 1 {
		t.Errorf("the counters went from %+v to %+v", before, w.counters())
	}
	var outcomes []string
	for _, span := range w.spans.Ended() {
		for _, a := range span.Attributes() {
			if a.Key == "leased.outcome" {
				outcomes = append(outcomes, a.Value.AsString())
			}
		}
	}
	if !slices.Equal(outcomes, []string{v.String()}) {
		t.Errorf("the spans have the outcomes %q", outcomes)
	}
}
