package admission_test

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
)

// handover is a named reservation of all 100 tokens of an account. One service has made it, and
// the next one gets the following requests.
type handover struct {
	next    *admission.Service
	request admission.Request
	handle  admission.Handle
	client  *client.Client
}

// forEachHandover runs a test on each kind of limit, after a restart and with two running services.
func forEachHandover(t *testing.T, test func(*testing.T, handover)) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		for _, tt := range []struct {
			name           string
			keyed, restart bool
		}{
			{"restart", false, true}, {"restart with keys", true, true},
			{"two services", false, false}, {"two services with keys", true, false},
		} {
			t.Run(string(kind)+"/"+tt.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					cluster := newCluster(t, budget.Budget{Name: "api", Keyed: tt.keyed,
						Limits: []budget.Limit{{Metric: "tokens", Kind: kind, Amount: 100, Per: 24 * time.Hour}}})
					first := newService(t, admission.DefaultConfig(cluster.Client()))
					h := handover{request: apiRequest(tt.keyed, 100), client: cluster.Client()}
					h.request.ID = "job"
					h.handle = want(t, first.Reserve(t.Context(), h.request), admission.Allowed).Handle
					if tt.restart {
						closeService(t, first)
					}
					sleep(5 * time.Second)
					h.next = newService(t, admission.DefaultConfig(h.client))
					test(t, h)
				})
			})
		}
	}
}

func closeService(t *testing.T, s *admission.Service) {
	t.Helper()
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// wantLeft closes the next service, which may hold a lease, and checks the account's tokens.
func (h handover) wantLeft(t *testing.T, left budget.Credits) {
	t.Helper()
	closeService(t, h.next)
	status, err := h.client.Admin().GetBudget(t.Context(), "api", h.request.Labels[admission.KeyLabel])
	if err != nil || status.Limits[len(status.Limits)-1].Left != left {
		t.Fatalf("got %+v, %v; want %d tokens left", status.Limits, err, left)
	}
}

func TestRetryAtAnotherServiceIsChargedOnce(t *testing.T) {
	forEachHandover(t, func(t *testing.T, h handover) {
		ctx, r := t.Context(), h.request
		other := r
		other.ID = "other"
		want(t, h.next.Reserve(ctx, other), admission.Denied) // that denial must not answer the retry
		for _, r.MaxWait = range []time.Duration{0, time.Minute} {
			if d := want(t, h.next.Reserve(ctx, r), admission.Allowed); d.Handle != h.handle {
				t.Errorf("got the handle %s, want %s", string(d.Handle), string(h.handle))
			}
		}
		r.Count = 99
		want(t, h.next.Reserve(ctx, r), admission.Invalid)
		want(t, h.next.Settle(ctx, r.Caller, h.handle, client.Cost{"tokens": 30}), admission.Allowed)
		if d := h.next.Reserve(ctx, h.request); !errors.Is(d.Err, client.ErrSettled) {
			t.Errorf("a retry after the settlement: got %v, want ErrSettled", d.Err)
		}
		h.wantLeft(t, 70)
	})
}

func TestAnotherServiceSettlesANamedReservation(t *testing.T) {
	forEachHandover(t, func(t *testing.T, h handover) {
		settle := func(n int64) admission.Decision {
			return h.next.Settle(t.Context(), h.request.Caller, h.handle,
				client.Cost{admission.OnlyMetric: n})
		}
		want(t, settle(30), admission.Allowed)
		want(t, settle(30), admission.Allowed)
		want(t, settle(31), admission.Invalid)
		h.wantLeft(t, 70)
	})
}

func TestAnotherServiceCancelsANamedReservation(t *testing.T) {
	forEachHandover(t, func(t *testing.T, h handover) {
		for range 2 {
			want(t, h.next.Release(t.Context(), h.request.Caller, h.handle), admission.Allowed)
		}
		h.wantLeft(t, 100)
		d := h.next.Release(t.Context(), h.request.Caller, "local:other")
		if !errors.Is(d.Err, admission.ErrUnknownHandle) {
			t.Errorf("another ID: got %v, want ErrUnknownHandle", d.Err)
		}
	})
}

func TestNamedReservationWithSlotsSurvivesARestart(t *testing.T) {
	for _, retries := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			slot := twoSlots("in_flight")
			slot.Amount = 1
			cluster := newCluster(t,
				budget.Budget{Name: "api", Limits: []budget.Limit{hourly("tokens"), slot}})
			first := newService(t, admission.DefaultConfig(cluster.Client()))
			h := handover{request: apiRequest(false, 100), client: cluster.Client()}
			h.request.ID, h.request.Hold = "job", true
			h.handle = want(t, first.Reserve(t.Context(), h.request), admission.Allowed).Handle
			closeService(t, first)
			h.next = newService(t, admission.DefaultConfig(h.client))
			s, ctx := h.next, t.Context()
			if retries && !want(t, s.Reserve(ctx, h.request), admission.Allowed).Held {
				t.Error("the retry holds no slot")
			}
			want(t, s.Acquire(ctx, own("api")), admission.Denied)
			used := client.Cost{admission.OnlyMetric: 30}
			want(t, s.Settle(ctx, h.request.Caller, h.handle, used), admission.Allowed)
			h.wantLeft(t, 9970)
			want(t, newService(t, admission.DefaultConfig(h.client)).Acquire(ctx, own("api")),
				admission.Allowed)
		})
	}
}

// A retry on a budget with slots replaced the reservation by one that only its service knew.
func TestRetriedReservationKeepsItsNameOnABudgetWithSlots(t *testing.T) {
	for _, takesSlot := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newCluster(t, budget.Budget{Name: "api", Keyed: true,
				Limits: []budget.Limit{hourly("tokens"), twoSlots("in_flight")}})
			h := handover{request: apiRequest(true, 0), client: cluster.Client()}
			h.request.ID, h.request.Hold, h.request.Cost = "job", takesSlot, client.Cost{"tokens": 100}
			for range 2 {
				s := newService(t, admission.DefaultConfig(cluster.Client()))
				d := want(t, s.Reserve(t.Context(), h.request), admission.Allowed)
				if h.handle = d.Handle; d.Held != takesSlot || !d.Known() {
					t.Errorf("got %+v, want a quota, and Held %t", d, takesSlot)
				}
				closeService(t, s)
			}
			h.next = newService(t, admission.DefaultConfig(h.client))
			used := client.Cost{"tokens": 30}
			want(t, h.next.Settle(t.Context(), h.request.Caller, h.handle, used), admission.Allowed)
			h.wantLeft(t, 9970)
		})
	}
}

// A service ended the reservation of a retry when it noticed the disconnect, or its handle expired.
func TestAbandonedHandleSparesTheRetryAtAnotherService(t *testing.T) {
	for _, disconnects := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newCluster(t, budget.Budget{Name: "api", Keyed: true,
				Limits: []budget.Limit{hourly("tokens"), twoSlots("in_flight")}})
			ctx, c, r := t.Context(), cluster.Client(), apiRequest(true, 0)
			r.ID, r.Hold, r.TTL = "job", disconnects, 20*time.Second
			r.Cost = client.Cost{"tokens": 100, "in_flight": 1}
			first := newService(t, admission.DefaultConfig(cluster.Client()))
			next := newService(t, admission.DefaultConfig(c))
			lost := want(t, first.Reserve(ctx, r), admission.Allowed)
			sleep(10 * time.Second)
			handle := want(t, next.Reserve(ctx, r), admission.Allowed).Handle
			if disconnects {
				disconnected, disconnect := context.WithCancel(ctx)
				disconnect()
				first.Hold(disconnected, r.Caller, lost)
			}
			sleep(15 * time.Second)
			want(t, next.Settle(ctx, r.Caller, handle, client.Cost{"tokens": 30}), admission.Allowed)
			sleep(time.Second)
			status, err := c.Admin().GetBudget(ctx, "api", r.Labels[admission.KeyLabel])
			if err != nil || status.Limits[1].Left != 9970 {
				t.Fatalf("got %+v, %v; want 9970 tokens left", status.Limits, err)
			}
		})
	}
}

func TestNamedReservationOfAnotherClientIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, perMinute("api", 10))
		c, r := enableAccess(t, cluster, "ann", "bob"), own("api")
		r.Caller, r.ID = authz.TokenCaller("ann"), "job"
		first := newService(t, admission.DefaultConfig(c))
		next := newService(t, admission.DefaultConfig(c))
		h := want(t, first.Reserve(t.Context(), r), admission.Allowed).Handle
		want(t, next.Settle(t.Context(), authz.TokenCaller("bob"), h, nil), admission.Invalid)
		want(t, next.Settle(t.Context(), r.Caller, h, nil), admission.Allowed)
	})
}

func TestRetryOfAWaitIsChargedOnce(t *testing.T) {
	for _, keyed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newCluster(t,
				budget.Budget{Name: "api", Keyed: keyed, Limits: []budget.Limit{hourly("tokens")}})
			h := handover{request: apiRequest(keyed, 4000), client: cluster.Client()}
			r, first := h.request, newService(t, admission.DefaultConfig(cluster.Client()))
			r.CallID, r.MaxWait = "call", time.Minute
			want(t, first.Wait(t.Context(), r), admission.Allowed)
			closeService(t, first)
			sleep(30 * time.Second)
			h.next, r.IsRetry = newService(t, admission.DefaultConfig(h.client)), true
			want(t, h.next.Wait(t.Context(), r), admission.Allowed)
			lost := r
			lost.CallID = "its first attempt was lost"
			want(t, h.next.Wait(t.Context(), lost), admission.Allowed)
			want(t, h.next.Check(t.Context(), r), admission.Allowed) // although the rest is too little
			h.wantLeft(t, 2000)
		})
	}
}

// The cluster keeps the charge of such a wait open for a moment, which must not lower the rate.
func TestWaitsWithACallIDReachTheLimit(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newCluster(t, budget.Budget{Name: "api", Keyed: true,
				Limits: []budget.Limit{{Metric: "requests", Kind: kind, Amount: 5, Per: time.Second}}})
			s, r := newService(t, admission.DefaultConfig(cluster.Client())), apiRequest(true, 1)
			r.MaxWait = time.Minute
			began := time.Now()
			for i := range 50 {
				r.CallID = strconv.Itoa(i)
				want(t, s.Wait(t.Context(), r), admission.Allowed)
			}
			if took := time.Since(began); took < 8*time.Second || took > 10*time.Second {
				t.Errorf("%s: 50 waits at 5 a second took %s, want 8s to 10s", kind, took)
			}
		})
	}
}
