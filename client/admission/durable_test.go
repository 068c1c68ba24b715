package admission_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
)

// delayFirstReserve holds back the response to a client's first reservation.
func delayFirstReserve(d time.Duration) client.Option {
	var delayed atomic.Bool
	return client.WithDialOptions(grpc.WithChainUnaryInterceptor(func(ctx context.Context,
		method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker,
		opts ...grpc.CallOption,
	) error {
		err := invoke(ctx, method, req, reply, cc, opts...)
		if strings.HasSuffix(method, "/Reserve") && !delayed.Swap(true) {
			sleep(d)
		}
		return err
	}))
}

// TestDeniedReservationIsNotUsage: a grant arrived too late to start the work, and its retry was
// denied. The caller got no handle, so the first reservation expired and was recorded as used.
func TestDeniedReservationIsNotUsage(t *testing.T) {
	// The caller's own id stays reserved, because an earlier request may have started the work.
	for id, wantUsed := range map[string]budget.Credits{"": 0, "job": 60} {
		synctest.Test(t, func(t *testing.T) {
			b := perMinute("api", 100)
			b.Limits[0].Kind, b.Limits[0].Per = budget.KindSliding, 5*time.Second
			cluster := newCluster(t, b)
			s := newService(t, admission.DefaultConfig(
				cluster.Client(delayFirstReserve(1500*time.Millisecond))))
			want(t, s.Reserve(t.Context(), admission.Request{Caller: authz.Self(), Budget: "api",
				ID: id, Cost: client.Cost{"requests": 60}, TTL: time.Minute}), admission.Denied)
			sleep(2 * time.Minute)
			page, err := cluster.Client().Admin().Usage(t.Context(), "api", admin.UsageQuery{})
			var used budget.Credits
			for _, row := range page.Rows {
				used += row.Used
			}
			if err != nil || used != wantUsed {
				t.Errorf("id %q: got %d used, %v, want %d", id, used, err, wantUsed)
			}
		})
	}
}

// A budget that was used only for durable reservations failed closed whatever its policy was.
func TestDurableReservationsLearnTheOutagePolicy(t *testing.T) {
	for _, labels := range []map[string]string{nil, {"key": "a"}} {
		synctest.Test(t, func(t *testing.T) {
			b := perMinute("api", 3)
			b.Degraded, b.Share, b.Keyed = budget.DegradedShare, 3, labels != nil
			cluster := newCluster(t, b)
			s := newService(t, admission.DefaultConfig(cluster.Client()))
			r := own("api")
			r.Labels, r.TTL, r.Local = labels, time.Minute, false
			for i := range 3 { // no prefetched credit is missing
				if d := want(t, s.Reserve(t.Context(), r), admission.Allowed); d.OnOutage == nil {
					t.Errorf("labels %v: reservation %d reports no policy", labels, i)
				}
			}
			sleep(time.Minute)
			cluster.Stop()
			if d := want(t, s.Reserve(t.Context(), r), admission.Allowed); !d.FailedOpen {
				t.Errorf("labels %v: got %+v, want it to fail open", labels, d)
			}
			want(t, s.Reserve(t.Context(), r), admission.Unavailable) // beyond the share
		})
	}
}
