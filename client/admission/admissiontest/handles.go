package admissiontest

import (
	"testing"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
)

// reservations checks that unused credits return to the fleet, once.
func reservations(t *testing.T, s Suite, local bool) {
	f, r, ctx := s.newFleet(t, perMinute(limit)), request("acme", "red"), t.Context()
	r.Local = local
	one, all := f.frontends[0], r
	all.Cost = client.Cost{Metric: limit}
	canceled := f.want("reserve", one.Reserve(ctx, all), admission.Allowed)
	f.want("release", one.Release(ctx, canceled.Handle), admission.Allowed)
	d := f.want("reserve after a release", one.Reserve(ctx, all), admission.Allowed)
	f.wantRemaining("reserve", d, 0)
	f.want("reserve more", f.frontends[1].Reserve(ctx, r), admission.Denied)
	f.want("settle an unknown metric", one.Settle(ctx, d.Handle, client.Cost{"x": 1}),
		admission.Invalid)
	f.want("settle", one.Settle(ctx, d.Handle, client.Cost{Metric: limit - 2}), admission.Allowed)
	f.want("settle again", one.Settle(ctx, d.Handle, client.Cost{Metric: 0}), admission.Invalid)
	f.want("release after settle", one.Release(ctx, d.Handle), admission.Invalid)
	time.Sleep(returnDelay)
	for range 2 {
		f.want("a refunded credit", f.check(2, r), admission.Allowed)
	}
	f.want("beyond the refund", f.check(2, r), admission.Denied)
}

// reservationExpiry checks that an abandoned reservation counts as fully used.
func reservationExpiry(t *testing.T, s Suite, local bool) {
	f, r, ctx := s.newFleet(t, perMinute(limit)), request("acme", "red"), t.Context()
	one, all := f.frontends[0], r
	all.Cost, all.TTL, all.Local = client.Cost{Metric: limit}, 5*time.Second, local
	d := f.want("reserve", one.Reserve(ctx, all), admission.Allowed)
	time.Sleep(all.TTL + returnDelay)
	f.want("a late settle", one.Settle(ctx, d.Handle, client.Cost{Metric: 0}), admission.Invalid)
	for i := range f.frontends {
		f.want("after the expiry", f.check(i, r), admission.Denied)
	}
}

// durableReservations checks that a reservation is charged once, through whichever front ends, and
// that another front end can settle it.
func durableReservations(t *testing.T, s Suite) {
	f, r, ctx := s.newFleet(t, perMinute(limit)), request("acme", "red"), t.Context()
	r.ID, r.Cost = "order-1", client.Cost{Metric: 4}
	for _, frontend := range f.frontends {
		f.wantRemaining("reserve", f.want("reserve", frontend.Reserve(ctx, r), admission.Allowed), 1)
	}
	other := r
	other.Cost = client.Cost{Metric: 1}
	f.want("the same ID with another cost", f.frontends[1].Reserve(ctx, other), admission.Invalid)
	for _, frontend := range f.frontends[1:] {
		f.want("settle", frontend.Settle(ctx, "order-1", client.Cost{Metric: 2}), admission.Allowed)
	}
	f.wantRemaining("after the refund", f.check(0, request("acme", "red")), 2)
	r.ID, r.MaxWait = "order-2", 2*time.Second
	f.wantRemaining("a short wait",
		f.want("wait", f.frontends[0].Reserve(ctx, r), admission.Denied), 2)
	r.MaxWait = 2 * time.Minute
	f.wantRemaining("a long wait",
		f.want("wait", f.frontends[0].Reserve(ctx, r), admission.Allowed), 1)
}

// slots checks that a slot is exclusive, and passes to a waiter when it is released.
func slots(t *testing.T, s Suite) {
	f, r, ctx := s.newFleet(t, oneSlot()), request("acme", "red"), t.Context()
	one, other := f.frontends[0], f.frontends[1]
	d := f.want("acquire", one.Acquire(ctx, r), admission.Allowed)
	f.want("acquire a taken slot", other.Acquire(ctx, r), admission.Denied)
	f.want("another key", other.Acquire(ctx, request("acme", "blue")), admission.Allowed)
	r.MaxWait = time.Minute
	waited := make(chan admission.Decision, 1) // size 1: the test may have failed
	go func() { waited <- other.Acquire(ctx, r) }()
	time.Sleep(5 * time.Second)
	if len(waited) > 0 {
		t.Fatalf("a waiter got %+v while the slot was taken", <-waited)
	}
	f.want("release", one.Release(ctx, d.Handle), admission.Allowed)
	released := time.Now()
	f.want("the waiter", <-waited, admission.Allowed)
	if took := time.Since(released); took > returnDelay {
		t.Errorf("the waiter got the slot %s after its release", took)
	}
	f.want("release again", one.Release(ctx, d.Handle), admission.Invalid)
	f.want("renew after a release", one.Renew(ctx, "", d.Handle), admission.Invalid)
}

// slotExpiry checks that a slot is held exactly as long as its handle is renewed.
func slotExpiry(t *testing.T, s Suite) {
	f, r, ctx := s.newFleet(t, oneSlot()), request("acme", "red"), t.Context()
	one, other := f.frontends[0], f.frontends[1]
	r.TTL = 8 * time.Second
	d := f.want("acquire", one.Acquire(ctx, r), admission.Allowed)
	for range 5 {
		time.Sleep(r.TTL - time.Second)
		f.want("acquire a renewed slot", other.Acquire(ctx, r), admission.Denied)
		f.want("renew", one.Renew(ctx, "", d.Handle), admission.Allowed)
	}
	time.Sleep(r.TTL + returnDelay)
	f.want("a late renewal", one.Renew(ctx, "", d.Handle), admission.Invalid)
	r.MaxWait = returnDelay
	f.want("acquire an expired slot", other.Acquire(ctx, r), admission.Allowed)
}
