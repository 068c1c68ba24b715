package toolcmd

import (
	"slices"
	"time"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// kindCorruptions apply to traces of sliding windows and buckets, such as that of spendKinds.
var kindCorruptions = []corruption{
	{"slots are a nanosecond shorter than the period", twin.InBudget, editLimit(twin.KindSliding,
		func(e *trace.Event) { e.Span-- })},
	{"slots are the bare period", twin.InBudget, editLimit(twin.KindSliding,
		func(e *trace.Event) { e.Span = e.Per / e.Slots })},
	{"a slot grants credits that earlier slots used", twin.InBudget, editGrant(twin.KindSliding,
		func(e *trace.Event) { e.Amount += 1000 })},
	{"a denial reports one credit more than the slots leave", twin.InBudget,
		editDenial(twin.KindSliding, func(e *trace.Event) { e.Amount++ })},
	{"the retry time of a sliding window is too early", twin.TTL, shortenRetry(twin.KindSliding)},
	{"a bucket has no burst", twin.Whole, editLimit(twin.KindBucket,
		func(e *trace.Event) { e.Burst = 0 })},
	{"a bucket is smaller than what was granted from it", twin.Whole, editLimit(twin.KindBucket,
		// The fill time bounds the TTL of leases, so it must not shrink.
		func(e *trace.Event) { e.Burst, e.Amount = (e.Burst+3)/4, e.Amount/4 })},
	{"a bucket grants more than is in it", twin.Whole, editGrant(twin.KindBucket,
		func(e *trace.Event) { e.Amount += 1000 })},
	{"a denial reports one credit more than is in the bucket", twin.Whole, editDenial(twin.KindBucket,
		func(e *trace.Event) { e.Amount++ })},
	{"a window limit has slots", twin.NoOverGrant, editLimit(twin.KindSliding,
		func(e *trace.Event) { e.Shape = "" })},
	{"a limit has an unknown kind", twin.NoOverGrant, editLimit(twin.KindBucket,
		func(e *trace.Event) { e.Shape = "drum" })},
	{"an override expires in the past", twin.Lapse, editOverride(
		func(e *trace.Event) { e.Lapse = 1 })},
	{"an expired override stays in force", twin.Lapse, editOverride(
		func(e *trace.Event) { e.Lapse -= int64(400 * time.Millisecond) })},
	{"a change reports compliance before leases expire", twin.TTL, editOverride(
		func(e *trace.Event) { e.TTL-- })},
	{"all clocks are slow, and cluster time is not", twin.AnyInterval, func(r *traceRun) []func() {
		return []func(){func() { r.slowClocks(2) }}
	}},
	{"all clocks are slower still", twin.AnyInterval, func(r *traceRun) []func() {
		return []func(){func() { r.slowClocks(3) }}
	}},
}

// limitKind returns the kind that a limit was created with.
func (r *traceRun) limitKind(limit uint64) string {
	for _, l := range r.logLines(trace.KindLimit) {
		if l.event.Limit == limit {
			return l.event.Shape
		}
	}
	return ""
}

// filterByKind keeps the lines whose limit has the given kind.
func (r *traceRun) filterByKind(kind string, lines []*line) []*line {
	return slices.DeleteFunc(lines, func(l *line) bool { return r.limitKind(l.event.Limit) != kind })
}

func editLimit(kind string, edit func(*trace.Event)) func(*traceRun) []func() {
	return func(r *traceRun) []func() {
		return forEach(r.filterByKind(kind, r.logLines(trace.KindLimit)),
			func(l *line) { r.change(l, edit) })
	}
}

// editOverride edits a temporary override.
func editOverride(edit func(*trace.Event)) func(*traceRun) []func() {
	return editLogged(trace.KindLimit, edit, func(e trace.Event) bool { return e.Lapse != 0 })
}

func editGrant(kind string, edit func(*trace.Event)) func(*traceRun) []func() {
	return func(r *traceRun) []func() {
		return forEach(r.filterByKind(kind, r.logLines(trace.KindGrant)),
			func(l *line) { r.change(l, edit) })
	}
}

func editDenial(kind string, edit func(*trace.Event)) func(*traceRun) []func() {
	return func(r *traceRun) []func() {
		return forEach(r.filterByKind(kind, r.firstDenials()), func(l *line) { r.change(l, edit) })
	}
}

// shortenRetry takes a nanosecond from the retry time of a denial.
func shortenRetry(kind string) func(*traceRun) []func() {
	return func(r *traceRun) []func() {
		return forEach(r.filterByKind(kind, r.exactDenials()), func(l *line) {
			r.change(l, func(e *trace.Event) { e.TTL-- })
		})
	}
}

// slowClocks divides the rate of every recorder's clock. It removes the proposals and leadership
// events, which would reveal that cluster time ran too fast.
func (r *traceRun) slowClocks(divisor int64) {
	base := r.files[0].lines[0].event.At
	for _, f := range r.files {
		base = min(base, f.lines[0].event.At)
	}
	for _, f := range r.files {
		f.lines = slices.DeleteFunc(slices.Clone(f.lines), func(l *line) bool {
			return l.event.Kind == trace.KindPropose || l.event.Kind == trace.KindLeader
		})
		for _, l := range f.lines {
			for _, at := range []*int64{&l.event.At, &l.event.First, &l.event.Last} {
				if *at > base {
					*at = base + (*at-base)/divisor
				}
			}
		}
	}
}
