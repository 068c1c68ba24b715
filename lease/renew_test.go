package lease

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// q99 is the drift whose q is 0.99.
const q99 = 5025

// TestRenewalOutlivesTheMargin follows a holder of a 60 s window with q = 0.99 through it: it can
// admit until shortly before the window's end, though its first lease ends 0.6 s earlier.
func TestRenewalOutlivesTheMargin(t *testing.T) {
	for _, rtt := range []time.Duration{
		0, 100 * time.Microsecond, time.Millisecond, 5 * time.Millisecond,
	} {
		t.Run(rtt.String(), func(t *testing.T) {
			r := newRig(t, perMinute(1_000_000)...)
			r.h.driftPPM = q99
			start := r.now.Mono
			left := func() time.Duration { return time.Minute - time.Duration(r.now.Mono-start) }
			r.h.Offer(r.now, Cost{1000}, Head)
			r.asks()
			r.answers(0, r.grants(time.Minute, 1_000_000))
			r.h.SetBacklog(nil)
			last, renewals := time.Minute, 0
			for left() > time.Millisecond {
				r.tick(time.Millisecond / 2)
				if v := r.h.Admit(r.now, Cost{1}); v == Admitted {
					last = left()
				}
				req, ok := r.h.Poll(r.now)
				if !ok {
					continue
				}
				if len(req.Returns) == 0 {
					break // its leases are over, and it asks for other ones
				}
				renewals++
				if req.Asks[0].Due != req.Returns[0].Amount {
					t.Fatalf("%+v does not ask for what it returns", req)
				}
				r.tick(rtt / 2)
				ttl := left()
				r.tick(-rtt / 2)
				r.answers(rtt, r.grants(ttl, req.Asks[0].Due))
				if v := r.h.Admit(r.now, Cost{1}); v != Admitted {
					t.Fatalf("%v after a renewal", v)
				}
			}
			if last > time.Millisecond+rtt || renewals < 2 || renewals > 5 {
				t.Errorf("admitted until %v before the end, with %d renewals", last, renewals)
			}
		})
	}
}

// What blocking callers will spend during the round trip stays on the old lease.
func TestRenewalKeepsWhatIsSpentMeanwhile(t *testing.T) {
	r := newRig(t, perMinute(10_000)...)
	r.holds(time.Minute, 3000)
	r.h.request.rtt.Smoothed = 10 * time.Millisecond
	r.tick(44 * time.Second)
	for range 1600 { // one credit every 5 ms
		r.blocks(Admitted, 1)
		r.tick(5 * time.Millisecond)
		if _, ok := r.h.WakeAfter(r.now); !ok {
			t.Fatal("not waiting for the renewal")
		}
	}
	r.tick(1500 * time.Millisecond)
	r.blocks(Admitted, 1)
	got := r.asks()
	keep := budget.Credits(3) // within 20 ms, at the rate that it has learned so far
	want := []Return{{Lease: 1, Amount: 1399 - keep}}
	if !reflect.DeepEqual(got.Returns, want) || got.Asks[0].Due != 1399-keep {
		t.Errorf("got %+v, want %+v and as much asked", got, want)
	}
	r.live(keep)
	r.blocks(Admitted, 2)

	// The lease is returned once: when it is due again, nothing happens to the rest.
	r.answers(10*time.Millisecond, Answer{Outcome: Stale})
	r.h.states[0].denial = denial{set: true, until: 1 << 62, retry: 1 << 62}
	for range 100 {
		r.tick(5 * time.Millisecond)
		if req, ok := r.h.Poll(r.now); ok {
			t.Fatalf("asks %+v", req)
		}
	}
	r.live(keep - 2)
}

func TestRenewalConditions(t *testing.T) {
	for _, c := range []struct {
		name  string
		ttl   time.Duration
		rtt   time.Duration
		tick  time.Duration
		spend budget.Credits
		// want and wantNonBlocking say whether the lease is renewed for each kind of caller.
		want, wantNonBlocking bool
	}{
		{"due", time.Minute, time.Millisecond, 54 * time.Second, 1, true, true},
		{"not yet due", time.Minute, time.Millisecond, 53 * time.Second, 1, false, false},
		{"two round trips before the end", time.Minute, 140 * time.Millisecond,
			54 * time.Second, 1, true, true},
		{"margin of four round trips", time.Minute, 150 * time.Millisecond,
			59 * time.Second, 1, false, true},
		{"margin of an eighth of a round trip", time.Minute, 4800 * time.Millisecond,
			59 * time.Second, 1, false, false},
		{"margin of a millisecond", 100 * time.Millisecond, 0, 99 * time.Millisecond, 1, false, true},
		{"more than a millisecond", 101 * time.Millisecond, 0, 99 * time.Millisecond, 1, true, true},
		{"nothing to give back", time.Minute, time.Millisecond, 54 * time.Second, 99, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			for by, want := range map[Caller]bool{Blocking: c.want, NonBlocking: c.wantNonBlocking} {
				r := newRig(t, perMinute(100)...)
				r.holds(c.ttl, 100)
				r.h.request.rtt.Smoothed = c.rtt
				r.tick(c.tick)
				if v := r.h.Offer(r.now, Cost{c.spend}, by); v != Admitted {
					t.Fatalf("got %v, want an admission", v)
				}
				req, ok := r.h.Poll(r.now)
				if got := ok && len(req.Returns) > 0; got != want {
					t.Errorf("blocking: %v, renewed: %v (%+v), want %v", by == Blocking, got, req, want)
				}
			}
		})
	}
}

// All leases of all lines that are due go in one request, which asks each limit once.
func TestRenewalsGoTogether(t *testing.T) {
	r := newRig(t, perMinute(100, 100)...)
	r.holds(time.Minute, 10, 20)
	r.holds(time.Minute, 30, 0)
	r.tick(54 * time.Second)
	r.admits(Admitted, 1, 1)
	got := r.asks()
	got.Asks, got.Wait = sizes(got.Asks), 0
	want := Request{
		Session: 7, Seq: 3, Revision: 3,
		Asks:    []Ask{{Limit: 0, Want: 38}, {Limit: 1, Want: 18}},
		Returns: []Return{{1, 0, 8, 0}, {3, 0, 30, 0}, {2, 0, 18, 0}},
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// A lower ceiling caps what a renewal asks for, or nothing would be granted at all.
func TestRenewalUnderALoweredCeiling(t *testing.T) {
	r := newRig(t, perMinute(100)...)
	r.holds(time.Minute, 100)
	r.admits(Admitted, 1)
	r.h.states[0].ceiling = 50 // as after a response with TooLarge
	r.tick(54 * time.Second)
	r.admits(Admitted, 1)
	r.h.states[0].policy.demand.gap = time.Second // callers will come in the lease's margin
	if got := r.asks(); got.Asks[0].Due != 50 || got.Returns[0].Amount != 97 {
		t.Errorf("got %+v, want 97 returned and 50 asked for", got)
	}
}

// A lease that is due and will be spent within two round trips stays. Nothing else is given back
// for it: it would still be due after that, and so on without end.
func TestRenewalOfWhatIsKeptGivesBackNothingElse(t *testing.T) {
	r := newRig(t, perMinute(10_000)...)
	r.holds(time.Minute, 100)
	r.tick(50 * time.Second)
	r.admits(Admitted, 98)
	r.tick(3900 * time.Millisecond)
	r.admits(Admitted, 1)
	r.holds(time.Minute-53900*time.Millisecond, 50)
	r.tick(110 * time.Millisecond)
	first := &r.h.states[0].leases[0]
	due := r.h.states[0].renewalDue(r.now, first, r.h.request.rtt.Smoothed)
	if first.id != 1 || first.left != 1 || !due {
		t.Fatalf("lease %d with %d left is due: %v; want lease 1 with 1", first.id, first.left, due)
	}
	for range 3 {
		if req, ok := r.h.Poll(r.now); ok && len(req.Returns) > 0 {
			t.Fatalf("gives back %+v", req.Returns)
		}
	}
	r.admits(Admitted, 1)
}

// TestRenewalKeepsABurst: a renewal leaves what callers may want at once. Once, the first caller of
// a burst brought about a renewal near the end of a window, and the others found the credits gone.
func TestRenewalKeepsABurst(t *testing.T) {
	r := newRig(t, perMinute(100)...)
	r.h.states[0].policy.readyFor = time.Minute
	r.holds(time.Minute, 60)
	burst := func() {
		for range 20 {
			r.admits(Admitted, 1)
			r.h.Poll(r.now) // which is not answered before all have come
		}
	}
	r.tick(28 * time.Second)
	burst()
	if r.h.request.outstanding {
		r.answers(0, r.grants(32*time.Second, 20))
	}
	r.tick(28 * time.Second) // 4 s before the end
	burst()
}
