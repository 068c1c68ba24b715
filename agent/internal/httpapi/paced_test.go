package httpapi

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client/admission/admissiontest"
)

// Durable reservations on a paced bucket were admitted in bursts of its capacity.
func TestDurableReservationsAreSpaced(t *testing.T) {
	for _, rpm := range []time.Duration{600, 3000} {
		synctest.Test(t, func(t *testing.T) {
			mux := usersMux(t)
			call := func(path, body string) {
				if w := admissiontest.Serve(mux, post(t.Context(), path, body)); w.Code != http.StatusOK {
					t.Errorf("%s: got %d %s", path, w.Code, w.Body)
				}
			}
			call("declare", fmt.Sprintf(`{"budget": {"name": "paced", "limits": [
				{"metric": "requests", "kind": "bucket", "amount": %d, "per": "1m", "burst": 1}]}}`, rpm))
			began, times := time.Now(), make([]time.Duration, 20)
			var callers sync.WaitGroup
			for i := range times {
				callers.Go(func() {
					call("reserve", `{"budget": "paced", "timeout_ms": 60000}`)
					times[i] = time.Since(began)
				})
			}
			callers.Wait()
			slices.Sort(times)
			t.Logf("%d a minute: %v", rpm, times)
			for i, at := range times[1:] {
				if gap := at - times[i]; gap < time.Minute/rpm {
					t.Fatalf("got a gap of %v, want at least %v", gap, time.Minute/rpm)
				}
			}
		})
	}
}
