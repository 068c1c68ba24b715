package client

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// newSink returns what takes the events of a client's holders, or nil if nothing is recorded. It
// turns readings into the recorder's time.
func newSink(o options, c *clock) trace.Sink {
	if o.trace == nil {
		return nil
	}
	at := o.traceTime
	if at == nil {
		traced := newTraceClock(c.readSystem, o.trace.Now)
		c.traced.Store(traced)
		at = traced.convert
	}
	convert := func(mono int64) int64 {
		if mono == 0 { // the field is not set
			return 0
		}
		return at(mono)
	}
	return func(e trace.Event) {
		e.At, e.First, e.Last = convert(e.At), convert(e.First), convert(e.Last)
		e.Session = rpc.Untag(e.Session)
		o.trace.Record(e)
	}
}

// tally sums up the admissions without credits on one limit until they are reported.
type tally struct {
	credits     budget.Credits
	count       int64
	first, last int64 // Mono

	// These describe the first admission, if it failed open.
	outageSince int64 // Mono; 0 if the limiter was starting
	degraded    budget.Degraded
}

func (t *tally) add(now lease.Reading, n budget.Credits) {
	if n == 0 {
		return
	}
	if t.count == 0 {
		t.first = now.Mono
	}
	t.last = now.Mono
	t.credits += n
	t.count++
}

// addFailOpen adds an admission during an outage to t. degraded is the budget's outage policy.
func (s *setup) addFailOpen(
	t *tally, now lease.Reading, n budget.Credits, degraded budget.Degraded,
) {
	if t.count == 0 {
		t.outageSince, t.degraded = s.outageSince.Load(), degraded
	}
	t.add(now, n)
}

// withOutage returns the fail-open event e with the policy and the outage that admitted t.
func (s *setup) withOutage(e trace.Event, t *tally) trace.Event {
	switch {
	case s.failOpen:
		e.Policy = trace.PolicyCaller
	case t.degraded == budget.DegradedShare:
		e.Policy = trace.PolicyShare
	default:
		e.Policy = trace.PolicyOpen
	}
	e.After, e.OK = int64(s.unavailableAfter), t.outageSince == 0
	if !e.OK {
		e.Elapsed = max(1, t.first-t.outageSince) // 0 would omit the field
	}
	return e
}

// reportLocked hands the admissions since the last report to the trace, every reportEvery.
func (l *Limiter) reportLocked(now lease.Reading) {
	if l.sink != nil && now.Mono-l.reported >= int64(reportEvery) {
		l.reported = now.Mono
		l.flushLocked(now)
	}
}

// flushLocked hands all admissions that are not reported yet to the trace.
func (l *Limiter) flushLocked(now lease.Reading) {
	if l.sink == nil {
		return
	}
	l.holder.Flush(now)
	if l.outside != nil {
		l.flushWithoutBudgetLocked(&l.outside.withoutBudget)
		l.flushTalliesLocked(trace.KindFailOpen, l.outside.failedOpen)
		l.flushTalliesLocked(trace.KindShadow, l.outside.shadowed)
	}
}

// flushWithoutBudgetLocked reports what was admitted while the budget was unknown.
func (l *Limiter) flushWithoutBudgetLocked(t *tally) {
	if t.count > 0 {
		e := trace.Event{Kind: trace.KindFailOpen, Budget: l.budget, Key: l.account.key,
			N: int64(t.credits), Count: t.count, First: t.first, Last: t.last}
		l.sink(l.withOutage(e, t))
		*t = tally{}
	}
}

func (l *Limiter) flushTalliesLocked(kind trace.Kind, tallies []tally) {
	for i := range tallies {
		t := &tallies[i]
		if t.count == 0 {
			continue
		}
		limit := l.layout.Limits()[i]
		e := trace.Event{
			Kind:    kind,
			Session: uint64(l.session),
			Budget:  l.layout.Owner(i, l.budget),
			Key:     l.account.key,
			Metric:  limit.Metric,
			Per:     int64(limit.Per),
			N:       int64(t.credits),
			Count:   t.count,
			First:   t.first,
			Last:    t.last,
		}
		if kind == trace.KindFailOpen {
			e = l.withOutage(e, t)
		}
		l.sink(e)
		*t = tally{}
	}
}
