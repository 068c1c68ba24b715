package client

import (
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

// reportLocked hands the admissions since the last report to the trace, every reportEvery.
func (l *leaseCache) reportLocked(now lease.Reading) {
	if l.sink != nil && now.Mono-l.reported >= int64(reportEvery) {
		l.reported = now.Mono
		l.holder.Flush(now)
	}
}
