package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// A bucket that its predecessor's lease keeps empty refills from the instant at which that lease is
// settled. The trace checker must accept a grant at exactly the retry time.
func TestBucketRefillsFromASettlement(t *testing.T) {
	r := tracedRecoveryRun(t)
	r.must(put("b", perSecond(budget.KindWindow, 10)))
	r.take("", 10, 0)
	r.must(put("b", perSecond(budget.KindBucket, 10)))
	r.wait(time.Millisecond)
	r.must(Command{Acquire: &lease.Request{Session: 1, Seq: 2, Revision: r.s.last.Revision,
		Ended: []uint64{1}}})
	r.wait(r.take("", 1, time.Second).Denial.RetryAfter)
	if res := r.take("", 1, time.Second); res.Code != CodeDone {
		t.Errorf("at the retry time: %s", res.Code)
	}
}
