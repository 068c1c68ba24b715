package periods

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// middle selects the third to the sixth minute.
func (rec recording) middle() twin.Options {
	return twin.Options{From: rec.began.Add(3 * time.Minute), To: rec.began.Add(6 * time.Minute)}
}

// withClient returns a copy with a second client, whose events all happen after a delay.
func (rec recording) withClient(delay time.Duration, events ...trace.Event) recording {
	header := rec.client[0][0]
	header.At, header.Wall = header.At+int64(delay), header.Wall+int64(delay)
	header.Stream, header.Recorder = "other", "other"
	f := file{header}
	for _, e := range events {
		e.At = header.At
		if e.Count > 0 {
			e.First, e.Last = e.At, e.At
		}
		f = append(f, e)
	}
	rec = rec.clone()
	rec.client = append(rec.client, f)
	return rec
}

// eventsOutsideThePeriod: what would qualify the verdict inside the period does not outside it.
func eventsOutsideThePeriod(t *testing.T, rec recording) {
	end := trace.Event{Kind: trace.KindEnd}
	for name, events := range map[string][]trace.Event{
		"crash":     nil,
		"gap":       {{Kind: trace.KindGap, N: 7}, end},
		"shadow":    {{Kind: trace.KindShadow, Budget: "api", N: 7, Count: 7}, end},
		"fail-open": {{Kind: trace.KindFailOpen, Budget: "api", N: 7, Count: 7, OK: true}, end},
	} {
		for _, delay := range []time.Duration{time.Second, 4 * time.Minute, 10 * time.Minute} {
			r, err := rec.withClient(delay, events...).tryCheck(t, rec.middle())
			check(t, err)
			clean := r.Verdict == twin.Valid && len(r.Unchecked)+len(r.Outside) == 0
			if clean == (delay == 4*time.Minute) {
				t.Errorf("%s after %v: got %q", name, delay, r.Summary())
			}
		}
	}
}

// gapAfterThePeriod: the check ends there, and the events after the gap need not fit those before.
func gapAfterThePeriod(t *testing.T, rec recording) {
	rec = rec.withClient(4 * time.Minute)
	f := &rec.client[len(rec.client)-1]
	at := (*f)[0].At + int64(4*time.Minute)
	*f = append(*f, trace.Event{Kind: trace.KindFailOpen, At: at, First: at, Last: at, N: 1},
		trace.Event{Kind: trace.KindGap, At: at, N: 1},
		trace.Event{Kind: trace.KindRelease, At: at, Session: 1, Lease: 1, N: 1})
	if r := rec.want(t, twin.Valid, rec.middle()); len(r.Unchecked) > 0 {
		t.Errorf("got %q unchecked, want nothing", r.Unchecked)
	}
}

// lostFromTheStart: the first file's header counts the events that a full disk has cost.
func lostFromTheStart(t *testing.T, rec recording) {
	rec = rec.withClient(4*time.Minute, trace.Event{Kind: trace.KindEnd})
	header := &rec.client[len(rec.client)-1][0]
	header.Segment, header.N = 5, 100
	rec.want(t, twin.Unknown, rec.middle())
}

// leaseNeverGranted: a client that waits for the log in the middle of the period is not its tail.
func leaseNeverGranted(t *testing.T, rec recording) {
	rec.withClient(4*time.Minute,
		trace.Event{Kind: trace.KindSend, Session: 9999, Seq: 1, Attempt: 1},
		trace.Event{Kind: trace.KindAdmit, Session: 9999, Lease: 999999, N: 5000, Count: 5000},
		trace.Event{Kind: trace.KindEnd},
	).want(t, twin.Unknown, rec.middle())
}

// gapBeforeThePeriod: a client's guards stay in force after it.
func gapBeforeThePeriod(t *testing.T, rec recording) {
	gap := trace.Event{Kind: trace.KindGap, At: rec.client[0][0].At, N: 1}
	rec.client[0] = slices.Insert(rec.client[0], 1, gap)
	for _, f := range rec.client[1:] { // one file, so that the check reads the gap
		rec.client[0] = append(rec.client[0][:len(rec.client[0])-1], f[1:]...)
	}
	rec.client = rec.client[:1]
	opts := twin.Options{From: rec.middle().From}
	rec.want(t, twin.Valid, opts)
	half := rec.client[0][len(rec.client[0])/2].At
	rec.client[0] = slices.DeleteFunc(rec.client[0], func(e trace.Event) bool {
		return e.Kind == trace.KindAccept && e.At > half
	})
	rec.want(t, twin.Invalid, opts)
}

// usedTimedLease returns a timed lease that a checkpoint lists, an admission on it that provably
// follows the checkpoint, and the index of that admission's file. The admission is nil if there is
// none.
func (rec recording) usedTimedLease(checkpoint file) (listed, admit *trace.Event, at int) {
	// On separate hosts, only a later response proves the order. The client gets one every second.
	after := checkpoint.find(ofKind(trace.KindCheckpoint)).At + int64(1500*time.Millisecond)
	at = slices.IndexFunc(rec.client, func(f file) bool {
		admit = f.find(func(e *trace.Event) bool {
			if e.Kind != trace.KindAdmit || e.First <= after {
				return false
			}
			listed = checkpoint.find(func(l *trace.Event) bool {
				return l.Kind == trace.KindLease && l.Timed && !l.Direct && l.Lease == e.Lease
			})
			return listed != nil
		})
		return admit != nil
	})
	return listed, admit, at
}

// listedLeaseOverspent: neither its acceptance nor later events give a timed lease more than the
// checkpoint lists. The goroutine schedule decides which checkpoints list a timed lease that is
// used later.
func listedLeaseOverspent(t *testing.T, rec recording) {
	first := slices.IndexFunc(rec.node[2:], func(f file) bool {
		_, admit, _ := rec.usedTimedLease(f)
		return admit != nil
	})
	if first < 0 {
		t.Fatal("no listed timed lease is used after its checkpoint")
	}
	rec.node = rec.node[2+first:]
	listed, admit, at := rec.usedTimedLease(rec.node[0])
	extra := listed.Amount + listed.Kept
	one := *admit
	one.N, one.Count, one.First = 1, 1, one.Last
	for excuse, want := range map[trace.Kind]string{
		trace.KindRelease: "has no slots",
		trace.KindRefund:  "is refunded",
		trace.KindAccept:  "at which it had",
	} {
		edited, events := rec.clone(), file{one}
		if excuse != trace.KindAccept {
			events = file{{Kind: excuse, At: one.At, Session: one.Session, Lease: one.Lease, N: 1}, one}
		}
		for _, f := range edited.client {
			isExcuse := func(e *trace.Event) bool { return e.Kind == excuse && e.Lease == one.Lease }
			if e := f.find(isExcuse); e != nil && excuse == trace.KindAccept {
				e.Amount += extra
			}
		}
		f := edited.client[at]
		events = slices.Repeat(events, int(extra))
		edited.client[at] = slices.Insert(f, slices.Index(f, *admit)+1, events...)
		v := edited.want(t, twin.Invalid, twin.Options{}).Violation
		if !strings.Contains(v.Text, want) {
			t.Errorf("with a false %s: got %v, want %q", excuse, v, want)
		}
	}
}

// forgottenLease: a client whose files begin late cannot spend a lease long after their beginning.
func forgottenLease(t *testing.T, rec recording) {
	lease := rec.client[0].find(ofKind(trace.KindAdmit)).Lease
	rec.client = rec.client[2:]
	insertLate(rec, trace.Event{Kind: trace.KindAdmit, Lease: lease, N: 1, Count: 1})
	rec.want(t, twin.Invalid, twin.Options{})
}

// TestRestarts: a restarted node records old entries at the present time. That must not shift the
// period, and a restart after the period must not end the log.
func TestRestarts(t *testing.T) {
	shared := recordRestarts(t)
	after := func(seconds time.Duration) time.Time { return shared.began.Add(seconds * time.Second) }
	for _, rec := range []recording{shared, shared.onSeparateHosts()} {
		for _, opts := range []twin.Options{
			{To: after(40)}, {From: after(50), To: after(100)}, {From: after(restartAfter + 20)},
		} {
			r := rec.want(t, twin.Valid, opts)
			if wantCovered(t, r); r.To.Before(opts.To) || !opts.From.IsZero() && r.From.After(opts.From) {
				t.Errorf("got %v to %v, want %v to %v", r.From, r.To, opts.From, opts.To)
			}
		}
		// Only the files since the restarts are left. They begin with a snapshot.
		rec.node = slices.DeleteFunc(slices.Clone(rec.node), func(f file) bool {
			return f[0].Wall < after(restartAfter).UnixNano()
		})
		wantCovered(t, rec.want(t, twin.Valid, twin.Options{}))
	}
}
