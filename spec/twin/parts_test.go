package twin

import (
	"testing"
	"time"

	"github.com/leased-io/leased/trace"
)

func TestPartsAreCounted(t *testing.T) {
	r := checkValid(t, movingParts(), 138, Options{})
	if f := r.FullestInterval; r.PartsGranted != 38 || r.PartsCredits != 94 || f.Admitted != 30 {
		t.Errorf("got %d parts, %d credits from them and %+v; want 38, 94 and a full interval",
			r.PartsGranted, r.PartsCredits, f)
	}
}

// partsFaults are edits of the nth event of a kind in movingParts, by the guard that rejects them.
var partsFaults = []struct {
	guard string
	kind  trace.Kind
	nth   int
	edit  func(*trace.Event)
}{
	{"Parts.Session", trace.KindParts, 1, func(e *trace.Event) { e.Session = 9 }},
	{"Parts.Limit", trace.KindParts, 1, func(e *trace.Event) { e.Limit = 9 }},
	{"Parts.Version", trace.KindEntry, 4, func(e *trace.Event) { e.Version = hasParts - 1 }},
	{"Parts.Amount", trace.KindParts, 1, func(e *trace.Event) { e.OK = false }},
	{"Parts.Sent", trace.KindParts, 1, func(e *trace.Event) { e.Seq++ }},
	{"Parts.Once", trace.KindParts, 2, func(e *trace.Event) { e.Seq-- }},
	{"Parts.Kept", trace.KindParts, 1, func(e *trace.Event) { e.Kept = 1 }},
	{"Parts.Ttl", trace.KindParts, 1, func(e *trace.Event) { e.TTL = longestParts + 1 }},
	{"Parts.Ttl", trace.KindParts, 2, func(e *trace.Event) { e.TTL = second }},
	{"Parts.Ttl", trace.KindParts, 2, func(e *trace.Event) { e.OK = false }},
	{"Parts.Released", trace.KindPartsRelease, 1, func(e *trace.Event) { e.Kept++ }},
	{"Parts.Released", trace.KindPartsRelease, 3, func(e *trace.Event) { e.Kept++ }},
	{"Parts.Available", trace.KindParts, 4, func(e *trace.Event) { e.Amount++ }},
	{"Parts.Wait", trace.KindParts, 3, func(e *trace.Event) { e.Amount++ }},
	{"Parts.Open", trace.KindLimit, 1, func(e *trace.Event) { e.Blocked = true }},
	{"Parts.Period", trace.KindParts, 1, func(e *trace.Event) { e.Per-- }},
	{"Parts.Fits", trace.KindParts, 2, func(e *trace.Event) { e.Slots = 11 }},
	{"Parts.Fits", trace.KindParts, 2, func(e *trace.Event) { e.Slots = 31 }},
	{"Grant.Charged", trace.KindGrant, 1, func(e *trace.Event) { e.Amount++ }},
	{"Grant.Parts", trace.KindParts, 1, func(e *trace.Event) { e.N = 1 }},
	{"Deny.Left", trace.KindParts, 3, func(e *trace.Event) { e.N-- }},
	{"Deny.Slides", trace.KindDeny, 1, func(e *trace.Event) { e.TTL-- }},
	{"Cooldown.Released", trace.KindPartsCooldown, 1, func(e *trace.Event) { e.N = 19 }},
	{"Cooldown.Released", trace.KindPartsCooldown, 1, func(e *trace.Event) { e.TTL = -1 }},
	{"Cooldown.Unused", trace.KindPartsCooldown, 1, func(e *trace.Event) { e.N++ }},
	{"Cooldown.Unused", trace.KindPartsCooldown, 2, func(e *trace.Event) { e.TTL -= 5 * ms }},
	{"Grant.Charged", trace.KindPartsCooldown, 1, func(e *trace.Event) { e.N-- }},
	{"HoldParts.Mine", trace.KindPartsRelease, 1, func(e *trace.Event) { e.Session = 2 }},
	{"HoldParts.Kept", trace.KindPartsRelease, 1, func(e *trace.Event) { e.Kept = 21 }},
	{"AcceptParts.Closes", trace.KindPartsAccept, 2, func(e *trace.Event) { e.Seq-- }},
	{"AcceptParts.Sent", trace.KindPartsAccept, 1, func(e *trace.Event) { e.Attempt++ }},
	{"AcceptParts.Content", trace.KindPartsAccept, 1, func(e *trace.Event) { e.Amount++ }},
	{"AcceptParts.Life", trace.KindPartsAccept, 1, func(e *trace.Event) { e.Life++ }},
	{"AcceptParts.Told", trace.KindPartsAccept, 3, func(e *trace.Event) { e.TTL = partsTTL }},
	{"AdmitParts.Some", trace.KindPartsAdmit, 1, func(e *trace.Event) { e.N = 0 }},
	{"AdmitParts.Held", trace.KindPartsAdmit, 1, func(e *trace.Event) { e.N++ }},
	{"AdmitParts.Held", trace.KindPartsAdmit, 1, func(e *trace.Event) { e.Limit++ }},
	{"AdmitParts.Life", trace.KindPartsAccept, 2, func(e *trace.Event) { e.Life /= 2 }},
	{"AdmitParts.Clock", trace.KindPartsAdmit, 1, func(e *trace.Event) { e.First-- }},
	{"AdmitParts.Reuse", trace.KindPartsRefund, 1, func(e *trace.Event) { e.N-- }},
	{"AdmitParts.Reuse", trace.KindPartsAdmit, 3, earlierBy(100 * ms)},
	{"AdmitParts.Reuse", trace.KindPartsAdmit, 7, earlierBy(16 * second)},
	{"RefundParts.Reserved", trace.KindPartsRefund, 1, func(e *trace.Event) { e.Reservation++ }},
	{"RefundParts.Amount", trace.KindPartsRefund, 1, func(e *trace.Event) { e.N = 21 }},
}

func earlierBy(d int64) func(*trace.Event) {
	return func(e *trace.Event) { e.First, e.Last = e.First-d, e.Last-d }
}

// outcome returns the guard or the invariant that a run violates, or else its verdict.
func (r *recording) outcome() (string, *Violation) {
	report, got := r.check()
	if v := report.Violation; v != nil && v.Guard != "" {
		got = v.Action + "." + v.Guard
	}
	return got, report.Violation
}

// checkPartsFaults plants each fault, and adds the violated invariants to named.
func checkPartsFaults(t *testing.T, named map[string]bool) {
	t.Helper()
	for _, fault := range partsFaults {
		r := recordingOf(t, movingParts().files)
		change(fault.kind, fault.nth, fault.edit)(r)
		if got, v := r.outcome(); got == fault.guard {
			named[v.Invariant] = true
		} else {
			t.Errorf("%s %d: got %s (%v), want %s", fault.kind, fault.nth, got, v, fault.guard)
		}
	}
}

// checkEdge checks that a run is valid with an excess of 0, and has a violation with 1.
func checkEdge(t *testing.T, violation string, play func(w *world, excess int64)) {
	t.Helper()
	for excess, want := range []string{string(Valid), violation} {
		w := directWorld()
		play(w, int64(excess))
		r := recordingOf(t, w.files)
		for _, e := range w.nodes[0].events { // these would show a cluster clock that jumps
			if k := e.event.Kind; k == trace.KindPropose || k == trace.KindLeader {
				r.drop(e.id)
			}
		}
		if got, v := r.outcome(); got != want {
			t.Errorf("excess %d: got %s (%v), want %s", excess, got, v, want)
		}
	}
}

// spendingRegion returns a region that has just got n parts and spent them.
func (w *world) spendingRegion(p *policy, n int64) *region {
	period := slidingPeriod
	if p.shape == KindBucket {
		period = bucketPeriod
	}
	r := w.region("east", p, period)
	r.hold(n)
	r.spend(n, 0)
	return r
}

func TestPartsOfABucket(t *testing.T) {
	checkEdge(t, "Grant.Refill", func(w *world, excess int64) { // capacity
		r := w.spendingRegion(w.bucket(500, 0), 200)
		w.until(10 * second)
		r.spendLease(300+excess, r.limit)
	})
	checkEdge(t, "Grant.Refill", func(w *world, excess int64) { // 201 - 81 tokens per 1005 ms
		r := w.spendingRegion(w.bucket(500, 0), 200)
		r.spendLease(300, r.limit)
		w.until(w.t + 1015*ms)
		r.spendLease(120+excess, r.limit)
	})
	checkEdge(t, "Parts.Rate", func(w *world, excess int64) { // 450 old parts take 181 of 201
		r := w.spendingRegion(w.bucket(500, 0), 450)
		w.setBucket(r.limit, 201, 1000)
		w.until(20 * second)
		w.region("west", r.limit, 2*bucketPeriod).hold(99 + excess)
	})
}

// TestPartsInRealTime: if the cluster clock jumps, every guard holds, and only the admissions from
// parts and leases together show the fault.
func TestPartsInRealTime(t *testing.T) {
	for _, limit := range []func() *policy{
		func() *policy { return perSlots(500) }, func() *policy { return perBucket(500) },
	} {
		for _, replaced := range []bool{false, true} {
			checkEdge(t, AnyInterval, func(w *world, excess int64) {
				p := w.putPolicy(limit(), 0)
				r := w.spendingRegion(p, 200)
				if replaced {
					p = limit()
					w.correct([]*policy{r.limit}, p)
				}
				w.until(5 * second)
				r.spend(200, 0)
				r.spendLease(299, p)
				w.clockT += 3 * second
				r.spendLease(1+3*excess, p)
				w.until(200 * second)
			})
		}
	}
	checkEdge(t, NoCarryOver, func(w *world, excess int64) {
		r := w.spendingRegion(w.sliding(30, 0), 20)
		w.sleep(2 * second)
		w.clockT += excess * partsTTL
		w.entry(nil)
		r.spend(1, 0)
	})
}

// TestLoweredAmountBindsAfterParts: a region that is cut off keeps its rate until its lease ends.
func TestLoweredAmountBindsAfterParts(t *testing.T) {
	for _, p := range []policy{*perSlots(500), *perBucket(500)} {
		checkEdge(t, AnyInterval, func(w *world, excess int64) {
			limit := p
			r := w.spendingRegion(w.putPolicy(&limit, 0), 200)
			w.setBucket(&limit, 10, min(10, p.burst))
			for range 9 {
				w.until(w.t + 3*second)
				r.spend(200, 0)
			}
			w.until(40 * second)
			r.spendLease(9, &limit)
			w.clockT += 3 * second
			r.spendLease(1+excess, &limit)
		})
	}
	checkEdge(t, "Parts.Fits", func(w *world, excess int64) {
		s := w.sliding(30, 0)
		east, west := w.spendingRegion(s, 10), w.spendingRegion(s, 10)
		w.setAmount(s, 12)
		east.hold(10)
		west.hold(2 + excess)
	})
}

// TestReplacedLimitCountsParts: 10 parts with 30 s left may admit 310 credits.
func TestReplacedLimitCountsParts(t *testing.T) {
	twoSeconds := perSlots(500)
	twoSeconds.per, twoSeconds.span = 2*second, 670*ms
	for _, c := range []struct {
		guard    string
		limit    *policy
		released bool
		left     int64
	}{
		{"Grant.Charged", twoSeconds, false, 480},
		{"Grant.Refill", perBucket(500), false, 490},
		{"Grant.Room", slotsOf(500), false, 190},
		{"Grant.Avail", perWindow(500, 60*second), false, 190},
		{"Grant.Avail", perWindow(500, 60*second), true, 480},
	} {
		checkEdge(t, c.guard, func(w *world, excess int64) {
			r, limit := w.spendingRegion(w.sliding(30, 0), 10), *c.limit
			if w.correct([]*policy{r.limit}, &limit); c.released {
				r.hold(0)
			}
			r.asks(&limit, c.left+excess)
		})
	}
	checkEdge(t, "AcceptParts.Retired", func(w *world, excess int64) {
		r := w.spendingRegion(w.sliding(30, 0), 10)
		r.ask(10, 0)
		w.remove(r.limit)
		r.send()
		w.entry(nil)
		r.until = w.t + excess*(r.until-w.t)
		r.acceptParts()
	})
}

// TestRetryTimesWithParts: parts explain no retry time after they have stopped counting.
func TestRetryTimesWithParts(t *testing.T) {
	r := recordingOf(t, movingParts().files)
	change(trace.KindDeny, 1, func(e *trace.Event) { e.Timed, e.TTL = false, 2*partsTTL })(r)
	if got, v := r.outcome(); got != "Deny.Slides" {
		t.Errorf("got %s (%v), want Deny.Slides", got, v)
	}
}

func TestPartsRepayDebtFirst(t *testing.T) {
	checkEdge(t, "Admit.Owing", func(w *world, excess int64) {
		r := w.spendingRegion(w.sliding(30, 0), 10)
		w.record(r.file, trace.Event{Kind: trace.KindOwe, Session: r.id, Metric: "calls", Per: second,
			N: 3 + excess})
		w.until(2 * second)
		r.record(trace.Event{Kind: trace.KindPartsAdmit, N: 3, First: w.now, Last: w.now, OK: true})
		r.spend(1, 0)
	})
}

// TestIncompleteTracesOfParts: a gap in place of any event, or a crash before it, is no violation.
func TestIncompleteTracesOfParts(t *testing.T) {
	files := movingParts().files
	for f := 1; f < len(files); f++ {
		for i, e := range files[f].events {
			gap, crash := recordingOf(t, files), recordingOf(t, files)
			gap.edit(e.id, func(e *trace.Event) { *e = trace.Event{Kind: trace.KindGap, At: e.At, N: 1} })
			if got, v := gap.outcome(); got != string(Unknown) {
				t.Errorf("a gap at %s:%d: got %s (%v)", files[f].name, i, got, v)
			}
			crash.files[f].events, crash.files[f].complete = files[f].events[:i], false
			if got, v := crash.outcome(); got != string(Valid) {
				t.Errorf("a crash at %s:%d: got %s (%v)", files[f].name, i, got, v)
			}
		}
	}
}

// TestPartsMemoryIsBounded: released parts, old admissions and unsettled reservations are dropped.
func TestPartsMemoryIsBounded(t *testing.T) {
	w := directWorld()
	r := w.spendingRegion(w.sliding(30, 0), 10)
	for i := range uint64(500) {
		w.sleep(2 * second)
		r.hold(10 + int64(i%2))
		r.spend(10, i+1)
		r.spendLease(10, r.limit)
	}
	var c *checker
	most := 0
	c = newChecker(Options{Horizon: time.Second, Observe: func(*Located, *trace.Event) {
		for _, l := range c.withParts {
			h := &c.sessions[r.id].parts[l.serial].holder
			most = max(most, len(l.parts.own), len(l.parts.watch.deferred.spends), len(h.recent),
				len(h.reserved), len(h.released.list))
		}
	}})
	w.feed(t, c)
	if report := c.conclude(); report.Verdict != Valid || len(report.Notes) > 0 || most > 10 {
		t.Errorf("got %s %v, and %d items in one list", report.Verdict, report.Notes, most)
	}
}
