package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// TestLateReturnAddsNoTokens: a bucket has refilled the charge of a replaced limit's lease, because
// a shorter limit covered it. A return of that lease then added its credits again, so the bucket
// admitted more than its burst and its rate allow.
func TestLateReturnAddsNoTokens(t *testing.T) {
	both := askTimed(1, 1, 1, time.Second)
	both.Acquire.Asks = append(both.Acquire.Asks,
		lease.Ask{Limit: 1, Need: 60, Want: 60, TTL: time.Hour})
	s := newState(upgradeTo(version9), put("b", limitOfKind(budget.KindBucket, 100, time.Minute),
		limitOfKind(budget.KindBucket, 100, time.Hour)), sessionOn("b", ""))
	long := s.applyAt(0, both)[0].Grants[1]
	edit := s.applyAt(2e9, put("b", limitOfKind(budget.KindBucket, 100, 2*time.Minute)))[0]
	all := askTimed(1, 2, 100, time.Millisecond)
	all.Acquire.Revision = edit.Revision
	if got := s.applyAt(300e9, all)[0]; got.Code != CodeDone {
		t.Fatalf("got %+v, want a full bucket", got)
	}
	back := s.applyAt(301e9, Command{Return: &Return{Session: 1,
		Returns: []lease.Return{{Lease: long.Lease, Window: long.Window, Amount: 60}}}})[0]
	if got := s.budgets["b"].states[0].Available("", s.t); got != 0 || back.Taken[0] != 60 {
		t.Errorf("%d credits were taken back and %d are left, want 60 and 0", back.Taken[0], got)
	}
}
