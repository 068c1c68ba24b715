package admission_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
)

// named returns a local reservation of n credits of the budget "api".
func named(caller authz.Caller, id string, n int64) admission.Request {
	return admission.Request{Caller: caller, Budget: "api", Local: true, ID: id, Count: n}
}

func wantErr(t *testing.T, d admission.Decision, err error) {
	t.Helper()
	if !errors.Is(d.Err, err) {
		t.Errorf("got %s (%v), want %v", d.Outcome, d.Err, err)
	}
}

// wantStatus checks the first limit and the queue of a budget, once refunds have arrived.
func wantStatus(t *testing.T, s *admission.Service, name string, remaining, waiting int) {
	t.Helper()
	sleep(2 * time.Second)
	status, d := s.Status(t.Context(), own(name))
	if d.Err != nil || int(status.Limits[0].Remaining) != remaining || status.Waiting != waiting {
		t.Errorf("got %+v, %v; want %d remaining and %d waiting", status, d.Err, remaining, waiting)
	}
}

func TestNamedReservationIsIdempotent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, admission.DefaultConfig(newCluster(t, perMinute("api", 10)).Client()))
		ctx, self, used := t.Context(), authz.Self(), client.Cost{"requests": 1}
		concurrently := func(call func() admission.Decision) {
			var calls sync.WaitGroup
			for range 8 {
				calls.Go(func() { wantErr(t, call(), nil) })
			}
			calls.Wait()
		}
		concurrently(func() admission.Decision { return s.Reserve(ctx, named(self, "a", 4)) })
		wantStatus(t, s, "api", 6, 0)
		wantErr(t, s.Reserve(ctx, named(self, "a", 5)), client.ErrInvalid)
		wantErr(t, s.Settle(ctx, self, "local:a", client.Cost{"x": 1}), client.ErrCost)
		concurrently(func() admission.Decision { return s.Settle(ctx, self, "local:a", used) })
		wantErr(t, s.Settle(ctx, self, "local:a", nil), client.ErrSettled)
		wantErr(t, s.Release(ctx, self, "local:a"), client.ErrSettled)
		wantErr(t, s.Reserve(ctx, named(self, "a", 4)), client.ErrSettled)

		wantErr(t, s.Reserve(ctx, named(self, "b", 10)), client.ErrDenied) // which leaves the ID unused
		wantErr(t, s.Reserve(ctx, named(self, "b", 9)), nil)
		concurrently(func() admission.Decision { return s.Release(ctx, self, "local:b") })
		wantErr(t, s.Settle(ctx, self, "local:b", nil), client.ErrSettled)
		wantStatus(t, s, "api", 9, 0)

		short := named(self, "c", 2)
		short.TTL = time.Second
		wantErr(t, s.Reserve(ctx, short), nil)
		wantStatus(t, s, "api", 7, 0)
		wantErr(t, s.Settle(ctx, self, "local:c", used), client.ErrExpired)
		sleep(3 * time.Minute)
		wantErr(t, s.Settle(ctx, self, "local:a", used), admission.ErrUnknownHandle)
	})
}

// TestReleaseCancelsAtAnyPoint: before the request arrives, while it waits, and as it is admitted.
func TestReleaseCancelsAtAnyPoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, admission.DefaultConfig(newCluster(t, perMinute("api", 10)).Client()))
		ctx, self := t.Context(), authz.Self()
		wantErr(t, s.Release(ctx, self, "local:early"), admission.ErrUnknownHandle)
		wantErr(t, s.Reserve(ctx, named(self, "early", 1)), client.ErrSettled)

		var calls sync.WaitGroup
		for _, id := range "abcdefgh" {
			calls.Go(func() { s.Reserve(ctx, named(self, string(id), 1)) })
			calls.Go(func() { s.Release(ctx, self, admission.Handle("local:"+string(id))) })
		}
		calls.Wait()
		wantStatus(t, s, "api", 10, 0)

		wantErr(t, s.Reserve(ctx, named(self, "all", 10)), nil)
		waiting := named(self, "waits", 1)
		waiting.MaxWait = time.Minute
		for range 2 {
			calls.Go(func() { wantErr(t, s.Reserve(ctx, waiting), client.ErrSettled) })
		}
		wantStatus(t, s, "api", 0, 1)
		wantErr(t, s.Release(ctx, self, "local:waits"), nil)
		calls.Wait()
		wantErr(t, s.Release(ctx, self, "local:all"), nil)
		wantStatus(t, s, "api", 10, 0)
	})
}

func TestRetryContinuesAfterADisconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, admission.DefaultConfig(newCluster(t, perMinute("api", 10)).Client()))
		ctx, self := t.Context(), authz.Self()
		wantErr(t, s.Reserve(ctx, named(self, "all", 10)), nil)
		r := named(self, "a", 3)
		r.MaxWait = time.Minute
		first, disconnect := context.WithCancel(ctx)
		var calls sync.WaitGroup
		calls.Go(func() { wantErr(t, s.Reserve(first, r), context.Canceled) })
		synctest.Wait()
		calls.Go(func() { wantErr(t, s.Reserve(ctx, r), nil) })
		wantErr(t, s.Reserve(ctx, named(self, "a", 3)), client.ErrOverloaded) // it cannot wait
		disconnect()
		wantStatus(t, s, "api", 0, 1)
		wantErr(t, s.Release(ctx, self, "local:all"), nil)
		calls.Wait()
		wantStatus(t, s, "api", 7, 0)
	})
}

// TestIDsBelongToAClient: another client can neither close nor block an ID that it guesses, nor
// displace its tombstone.
func TestIDsBelongToAClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := enableAccess(t, newCluster(t, perMinute("api", 10)), "ann", "bob")
		s, ctx := newService(t, admission.DefaultConfig(c)), t.Context()
		s.SetMaxTombstones(4)
		ann, bob := authz.TokenCaller("ann"), authz.TokenCaller("bob")
		wantErr(t, s.Reserve(ctx, named(ann, "1", 4)), nil)
		wantErr(t, s.Settle(ctx, bob, "local:1", nil), admission.ErrUnknownHandle)
		wantErr(t, s.Release(ctx, bob, "local:1"), admission.ErrUnknownHandle)
		want(t, s.Release(ctx, authz.TokenCaller("eve"), "local:1"), admission.Forbidden)
		wantErr(t, s.Release(ctx, bob, "local:2"), admission.ErrUnknownHandle)
		wantErr(t, s.Reserve(ctx, named(ann, "2", 1)), nil)
		wantErr(t, s.Settle(ctx, ann, "local:2", nil), nil)
		for _, id := range "3456789" {
			s.Release(ctx, bob, admission.Handle("local:"+string(id)))
		}
		wantErr(t, s.Settle(ctx, ann, "local:2", nil), nil)
		wantErr(t, s.Reserve(ctx, named(bob, "1", 2)), nil) // its own tombstone was dropped
		wantStatus(t, s, "api", 3, 0)
	})
}
