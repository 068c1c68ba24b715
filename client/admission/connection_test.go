package admission_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
)

// hold sends a request with Hold. end waits for the end of the response, and checks its reason.
func hold(
	t *testing.T, s *admission.Service, r admission.Request,
) (disconnect func(), end func(reason string)) {
	t.Helper()
	ctx, disconnect := context.WithCancel(t.Context())
	t.Cleanup(disconnect)
	op := s.Acquire
	if r.Hold = true; r.ID != "" {
		op = s.Reserve
	}
	d, ended := want(t, op(ctx, r), admission.Allowed), make(chan admission.Decision, 1)
	go func() { ended <- s.Hold(ctx, r.Caller, d) }()
	return disconnect, func(reason string) {
		t.Helper()
		if d := <-ended; !strings.Contains(d.Err.Error(), reason) {
			t.Errorf("got %v, want %s", d.Err, reason)
		}
	}
}

func TestHeldReservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := perMinute("api", 10)
		b.Limits = append(b.Limits, slots("", 1).Limits[0])
		b.Limits[0].Per, b.Limits[1].Metric = time.Hour, "slots"
		cluster := newCluster(t, b, perMinute("plain", 1))
		s := newService(t, admission.DefaultConfig(cluster.Client()))
		ctx, self, r := t.Context(), authz.Self(), own("api")
		r.ID, r.Cost = "a", client.Cost{"requests": 2, "slots": 1}

		first, firstEnd := hold(t, s, r)
		retry, retryEnd := hold(t, s, r)
		first()
		firstEnd("closed")
		r.ID = "b"
		wantErr(t, s.Reserve(ctx, r), client.ErrDenied) // the retry still holds the slot
		retry()
		retryEnd("closed")
		wantErr(t, s.Release(ctx, self, "local:a"), client.ErrExpired)
		wantStatus(t, s, "api", 8, 0)

		_, end := hold(t, s, r)
		wantErr(t, s.Settle(ctx, self, "local:b", client.Cost{"requests": 1}), nil)
		end("settled")
		wantStatus(t, s, "api", 7, 0)

		plain := own("plain")
		if plain.Hold = true; want(t, s.Reserve(ctx, plain), admission.Allowed).Held {
			t.Error("a reservation without slots holds its connection")
		}

		r.ID = "c"
		_, end = hold(t, s, r)
		cluster.Stop()
		end("lost")
		wantErr(t, s.Settle(ctx, self, "local:c", nil), nil)
	})
}

func TestHeldSlotIsLostInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, slots("db", 1))
		_, end := hold(t, newService(t, admission.DefaultConfig(cluster.Client())), own("db"))
		began := time.Now()
		cluster.Stop()
		if end("lost"); time.Since(began) > 10*time.Second {
			t.Errorf("the holder was told after %s, when another could have the slot", time.Since(began))
		}
	})
}

// TestHeldSlotAfterARevocation: the holder is told at once, and has time to stop its work.
func TestHeldSlotAfterARevocation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ops := enableAccess(t, newCluster(t, slots("db", 2)), "ann")
		s := newService(t, admission.DefaultConfig(ops))
		r := admission.Request{Caller: authz.TokenCaller("ann"), Budget: "db", Local: true}
		_, end := hold(t, s, r)
		r.ID = "a"
		_, endOfReservation := hold(t, s, r)
		policy, err := ops.Admin().GetAccess(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		policy.Clients = policy.Clients[1:] // without ann
		if _, err := ops.Admin().PutAccess(t.Context(), policy, false); err != nil {
			t.Fatal(err)
		}
		end("revoked")
		endOfReservation("revoked")
		want(t, s.Acquire(t.Context(), own("db")), admission.Denied)
		sleep(admission.DefaultSlotTTL)
		wantStatus(t, s, "db", 2, 0)
	})
}

// TestDisconnectDuringAdmission: a request that is admitted as its caller leaves takes nothing.
func TestDisconnectDuringAdmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, admission.DefaultConfig(newCluster(t, slots("db", 1)).Client()))
		r := own("db")
		s.Release(t.Context(), r.Caller, want(t, s.Acquire(t.Context(), r), admission.Allowed).Handle)
		gone, disconnect := context.WithCancel(t.Context())
		disconnect()
		r.Hold = true
		want(t, s.Acquire(gone, r), admission.Unavailable)
		want(t, s.Acquire(t.Context(), own("db")), admission.Allowed)
	})
}
