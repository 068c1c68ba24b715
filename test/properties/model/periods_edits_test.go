package model

import (
	"errors"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// This file has the cases of TestPeriods that edit the events at the edges of a period.

// withClient returns a copy with a second client, whose events all happen some seconds after the
// first client's start.
func (rt rotatedTrace) withClient(seconds int, events ...trace.Event) rotatedTrace {
	header, delay := rt.client[0][0], int64(seconds)*int64(time.Second)
	header.At, header.Wall = header.At+delay, header.Wall+delay
	header.Stream, header.Recorder = "other", "other"
	f := traceFile{header}
	for _, e := range events {
		e.At = header.At
		if e.Count > 0 {
			e.First, e.Last = e.At, e.At
		}
		f = append(f, e)
	}
	rt.client = append(slices.Clip(rt.client), f)
	return rt
}

// lateAdmission returns the position of an admission on a lease, about 20 s before the end.
func (rt rotatedTrace) lateAdmission() (*traceFile, int) {
	after := int64((steadySeconds - 20) * time.Second) // the trace's clock starts with the script
	for n, f := range rt.client {
		i := slices.IndexFunc(f, func(e trace.Event) bool {
			return e.Kind == trace.KindAdmit && e.At > after
		})
		if i >= 0 {
			return &rt.client[n], i
		}
	}
	panic("the client has no late admission")
}

// insertLate adds events to the client's files, at the instant of a late admission.
func (rt rotatedTrace) insertLate(events ...trace.Event) {
	late, i := rt.lateAdmission()
	for j := range events {
		e, at := &events[j], (*late)[i]
		e.At, e.First, e.Last, e.Session = at.At, at.At, at.At, at.Session
	}
	*late = slices.Insert(*late, i, events...)
}

// withinMiddle is a second within the middle period.
const withinMiddle = (middleFrom + middleTo) / 2

// eventsOutsideThePeriod checks that only the events within a period qualify its verdict.
func eventsOutsideThePeriod(t *testing.T, rt rotatedTrace) {
	end := trace.Event{Kind: trace.KindEnd}
	for name, events := range map[string][]trace.Event{
		"crash":     nil,
		"gap":       {{Kind: trace.KindGap, N: 7}, end},
		"shadow":    {{Kind: trace.KindShadow, Budget: "api", N: 7, Count: 7}, end},
		"fail-open": {{Kind: trace.KindFailOpen, Budget: "api", N: 7, Count: 7, OK: true}, end},
	} {
		for _, second := range []int{1, withinMiddle, steadySeconds} {
			r := must(rt.withClient(second, events...).check(t, rt.middle()))
			clean := r.Verdict == twin.Valid && len(r.Unchecked)+len(r.Outside) == 0
			if clean == (second == withinMiddle) {
				t.Errorf("%s after %d s: got %q", name, second, r.Summary())
			}
		}
	}
}

// gapAfterThePeriod checks that the events after a late gap need not fit those before it.
func gapAfterThePeriod(t *testing.T, rt rotatedTrace) {
	rt = rt.withClient(withinMiddle)
	f := &rt.client[len(rt.client)-1]
	at := (*f)[0].At + (steadySeconds-withinMiddle)*int64(time.Second)
	*f = append(*f, trace.Event{Kind: trace.KindFailOpen, At: at, First: at, Last: at, N: 1},
		trace.Event{Kind: trace.KindGap, At: at, N: 1},
		trace.Event{Kind: trace.KindRelease, At: at, Session: 1, Lease: 1, N: 1})
	if r := rt.want(t, twin.Valid, rt.middle()); len(r.Unchecked) > 0 {
		t.Errorf("got %q unchecked, want nothing", r.Unchecked)
	}
}

// gapBeforeThePeriod checks that a client's admissions are still checked after an early gap.
func gapBeforeThePeriod(t *testing.T, rt rotatedTrace) {
	gap := trace.Event{Kind: trace.KindGap, At: rt.client[0][0].At, N: 1}
	f := slices.Insert(rt.client[0], 1, gap)
	for _, next := range rt.client[1:] { // one file, so that the check reads the gap
		f = append(f[:len(f)-1], next[1:]...)
	}
	rt.client = []traceFile{f}
	opts := twin.Options{From: rt.after(middleFrom)}
	rt.want(t, twin.Valid, opts)
	f[len(f)*3/4:].find(trace.KindAdmit).N = overshoot
	rt.want(t, twin.Invalid, opts)
}

// lostFromTheStart adds a client whose first header counts the events that a full disk has cost.
func lostFromTheStart(t *testing.T, rt rotatedTrace) {
	rt = rt.withClient(withinMiddle, trace.Event{Kind: trace.KindEnd})
	header := &rt.client[len(rt.client)-1][0]
	header.Segment, header.N = 5, 100
	rt.want(t, twin.Unknown, rt.middle())
}

// leaseNeverGranted adds admissions on a lease that no node granted and no client accepted.
func leaseNeverGranted(t *testing.T, rt rotatedTrace) {
	rt.withClient(withinMiddle,
		trace.Event{Kind: trace.KindSend, Session: 9999, Seq: 1, Attempt: 1},
		trace.Event{Kind: trace.KindAdmit, Session: 9999, Lease: 999999, N: overshoot, Count: 1},
		trace.Event{Kind: trace.KindEnd},
	).want(t, twin.Invalid, rt.middle())
}

// openingBalance checks that the usage before the nodes' files counts to the credit.
func openingBalance(t *testing.T, rt rotatedTrace) {
	rt.node = rt.node[4:]
	first := rt.node[0].find(trace.KindCharge)
	if first.Used == 0 {
		t.Fatalf("%+v states no usage", first)
	}
	first.Used = first.Cap - first.Amount
	opts := rt.advisedPeriod(t)
	rt.want(t, twin.Valid, opts)
	first.Used++
	rt.want(t, twin.Invalid, opts)
}

// expiredPriorLease checks that a client cannot excuse admissions by naming a lease from before the
// nodes' files.
func expiredPriorLease(t *testing.T, rt rotatedTrace) {
	rt.node = rt.node[4:]
	opts := rt.advisedPeriod(t)
	admit := trace.Event{Kind: trace.KindAdmit, Lease: 1, N: overshoot, Count: overshoot}
	unaccepted := rt.clone()
	unaccepted.insertLate(admit)
	unaccepted.want(t, twin.Invalid, opts)
	accept := trace.Event{Kind: trace.KindAccept, Lease: 1, Amount: overshoot, TTL: 2e9, Life: 1e9}
	rt.insertLate(accept, admit)
	rt.want(t, twin.Unknown, opts)
}

// forgottenLease checks that a client whose files begin late gets no valid verdict for a late
// admission on an earlier lease.
func forgottenLease(t *testing.T, rt rotatedTrace) {
	lease := rt.client[0].find(trace.KindAdmit).Lease
	rt.client = rt.client[2:]
	opts := rt.advisedPeriod(t)
	rt.insertLate(trace.Event{Kind: trace.KindAdmit, Lease: lease, N: 1, Count: 1})
	rt.want(t, twin.Unknown, opts)
}

// missingRequests checks that only the requests before a client's first file may be missing.
func missingRequests(t *testing.T, rt rotatedTrace) {
	rt.client = rt.client[2:]
	opts := rt.advisedPeriod(t)
	for i, f := range rt.client {
		rt.client[i] = slices.DeleteFunc(f, func(e trace.Event) bool {
			return e.Kind == trace.KindBatchSend
		})
	}
	rt.want(t, twin.Unknown, opts)
}

// damagedPreamble checks that the checker does not panic, whatever a number in a preamble is.
func damagedPreamble(t *testing.T, rt rotatedTrace) {
	f := rt.node[4]
	rt.node = []traceFile{f[:f.index(trace.KindEntry)+30]}
	rt.client = []traceFile{rt.client[1][:30]}
	seen := map[string]bool{}
	for i := 1; f[i].Kind != trace.KindPreambleEnd; i++ {
		for field, value := range reflect.ValueOf(&f[i]).Elem().Fields() {
			name := string(f[i].Kind) + field.Name
			if value.IsZero() || seen[name] || !value.CanInt() && !value.CanUint() {
				continue
			}
			seen[name] = true
			for _, damaged := range []int64{0, -1, math.MaxInt64} {
				was := f[i]
				value.Set(reflect.ValueOf(damaged).Convert(field.Type))
				_, err := rt.check(t, twin.Options{})
				if err != nil && !errors.As(err, new(*trace.FormatError)) {
					t.Errorf("%s of a %s is %d: got %v, want a verdict or a format error",
						field.Name, was.Kind, damaged, err)
				}
				f[i] = was
			}
		}
	}
}
