package demo

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client"
)

const (
	// maxInFlight bounds the requests that wait for the cluster. Further ones fail.
	maxInFlight = 50_000
	// decisionTimeout bounds a request's wait for the cluster, and so the final drain.
	decisionTimeout = 5 * time.Second
)

var errTooManyInFlight = errors.New("too many requests are waiting for the cluster")

// generator is an open-loop load generator. It sends each request of a workload to a random
// limiter, and to that limiter's counterpart in the baseline. One goroutine may call send.
type generator struct {
	workload Workload
	speedup  float64 // at overload
	rng      *rand.Rand
	baseline *baseline

	next     Request       // taken from the workload, and not sent yet
	position time.Duration // how much of the workload's time has been sent
	sentTo   time.Time     // the instant that corresponds to position
	maxLag   time.Duration // the longest that a request was sent after it was due

	inFlight atomic.Int64
	waiters  sync.WaitGroup
}

// send sends the requests that are due before end, and returns at end or when ctx is done. Requests
// that wait for the cluster finish in the background, even after ctx is done.
func (g *generator) send(ctx context.Context, s *stepRun, end time.Time) {
	speed := g.speedup * s.load / overload
	length := time.Duration(float64(end.Sub(g.sentTo)) * speed)
	for ; g.next.At < g.position+length; g.next = g.workload.Next() {
		due := g.sentTo.Add(time.Duration(float64(g.next.At-g.position) / speed))
		if !sleepUntil(ctx, due) {
			return
		}
		g.maxLag = max(g.maxLag, time.Since(due))
		process, tokens := g.rng.IntN(len(s.fleet)), g.next.Tokens()
		s.offeredTokens += tokens
		if g.baseline.allow(process, tokens) {
			s.baselineTokens += tokens
		}
		g.decide(ctx, s.fleet[process], tokens, s.stats)
	}
	g.position, g.sentTo = g.position+length, end
	sleepUntil(ctx, end)
}

// decide gets the decision on one request. It tries AllowCost first, which never uses the network,
// to learn exactly which decisions are local.
func (g *generator) decide(
	ctx context.Context, l *client.Limiter, tokens int64, stats *phaseStats,
) {
	cost := client.Cost{metricRequests: 1, metricTokens: tokens}
	stats.offer()
	arrived := time.Now()
	d := l.AllowCost(cost)
	switch {
	case d.Verdict != client.Pending:
		stats.record(outcome{arrived: arrived, latency: time.Since(arrived), local: true, err: d.Err()})
	case g.inFlight.Load() >= maxInFlight:
		stats.record(outcome{arrived: arrived, err: errTooManyInFlight})
	default:
		g.inFlight.Add(1)
		g.waiters.Go(func() {
			defer g.inFlight.Add(-1)
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), decisionTimeout)
			defer cancel()
			d, err := l.DecideCost(ctx, cost)
			if err == nil {
				err = d.Err()
			}
			stats.record(outcome{arrived: arrived, latency: time.Since(arrived), err: err})
		})
	}
}

// sleepUntil waits until t, and reports whether ctx is still active.
func sleepUntil(ctx context.Context, t time.Time) bool {
	if wait := time.Until(t); wait > 0 {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}
