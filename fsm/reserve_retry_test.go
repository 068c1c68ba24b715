package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// lateRetry reserves n of a sliding limit of 1,000, and retries after the time to begin.
func lateRetry(t *testing.T, v Version, n budget.Credits) (r *replicas, retry Result) {
	t.Helper()
	r = replicasAt(t, v)
	r.a.bounds.reservations = 1 // the retry needs no place of its own
	c := reserveOf(1, "b", n)
	c.Reserve.Lifetime, c.Reserve.TTL = time.Hour, time.Second
	first := r.at(t, 0, put("b", limitOfKind(budget.KindSliding, 1000, time.Hour)), c)[1]
	c.Reserve.Seq++
	return r, r.at(t, budget.Instant(first.Reservation.Begin), c)[0]
}

// TestDeniedLateRetryKeepsTheReservation: a late retry removed the reservation before it was
// decided. If it was denied, the running work could not settle, and its overrun was never charged.
func TestDeniedLateRetryKeepsTheReservation(t *testing.T) {
	for v, want := range map[Version]Code{version7: CodeUnknownReservation, version8: CodeDone} {
		r, retry := lateRetry(t, v, 600)
		if settled := r.at(t, 0, settleOf(1, 900))[0]; retry.Code != CodeDenied || settled.Code != want {
			t.Errorf("version %d: got %s and %s, want a denial and %s", v, show(retry), show(settled), want)
		}
		if st, _ := r.a.Budget("b", ""); want == CodeDone && st.Limits[0].Used != 900 {
			t.Errorf("%d are used, want 900", st.Limits[0].Used)
		}
	}
}

func TestGrantedLateRetryIsChargedAgain(t *testing.T) {
	r, retry := lateRetry(t, LatestVersion, 400)
	st, _ := r.a.Budget("b", "")
	if retry.Code != CodeDone || retry.Reservation.Begin == 0 || st.Limits[0].Used != 800 {
		t.Errorf("got %s with %d used, want a new time to begin and 800", show(retry), st.Limits[0].Used)
	}
}
