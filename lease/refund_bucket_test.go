package lease

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// bucketFill is the fill time of the bucket of newBucketRig.
const bucketFill = 16 * time.Second

// newBucketRig returns a holder with one lease of a whole bucket of 1,000, which lasts a fill time.
func newBucketRig(t *testing.T) *rig {
	t.Helper()
	r := newRig(t, limitOf(budget.KindBucket, 1000, bucketFill))
	r.h.SetLives([]uint64{1})
	r.h.SetRules(budget.Rules{Mode: budget.ModeStrict})
	r.waiting(Pending, 1000)
	r.asks()
	a := r.grants(bucketFill, 1000)
	a.Grants[0].Timed, a.Balances = true, []Balance{{}}
	r.answers(0, a)
	r.h.SetBacklog(nil)
	return r
}

func spentIn(requests ...Request) (n budget.Credits) {
	for _, req := range requests {
		for _, s := range req.Spent {
			n += s.Amount
		}
	}
	return n
}

// TestWrittenOffCreditsAreNotRefunded: the bound depends on that, since the bucket refills them.
func TestWrittenOffCreditsAreNotRefunded(t *testing.T) {
	r := newBucketRig(t)
	first, second := r.reserves(Admitted, 500), r.reserves(Admitted, 500)
	writtenOff := spentIn(r.idles(bucketFill/4+bucketFill/64, Balance{})...)
	if writtenOff < 200 || writtenOff > 250 {
		t.Errorf("%d credits are written off after a quarter of the fill time", writtenOff)
	}
	r.h.Settle(r.now, first, Cost{100}) // which is less than was written off
	r.live(400)
	r.h.Settle(r.now, second, Cost{0})
	r.live(1000 - writtenOff)
	if again := spentIn(r.idles(bucketFill, Balance{})...); again != 0 {
		t.Errorf("%d more credits were reported as spent", again)
	}
}

// agedReturn returns a rig that has given up 300 credits of an aged lease, and a reservation of 500
// that is still open on that lease.
func agedReturn(t *testing.T) (*rig, *Reservation) {
	t.Helper()
	r := newBucketRig(t)
	first, second := r.reserves(Admitted, 400), r.reserves(Admitted, 500)
	r.tick(bucketFill / 8)
	r.h.Settle(r.now, first, Cost{200})
	r.reserves(Pending, 100)
	r.live(0)
	return r, second
}

// TestReportsFollowTheReturnThatKeepsThem: the coordinator takes a request's reports first, and
// then refused a return that kept the reported credits.
func TestReportsFollowTheReturnThatKeepsThem(t *testing.T) {
	r, open := agedReturn(t)
	r.h.Settle(r.now, open, Cost{400})
	r.reserves(Pending, 100)
	first := r.asks()
	want := []Return{{Lease: 1, Amount: 300, Keep: 500}, {Lease: 1, Amount: 100, Keep: 400}}
	if !slices.Equal(first.Returns, want) || spentIn(first) != 200 {
		t.Errorf("got %+v, want 200 spent credits and %+v", first, want)
	}
	r.serves(first, 0, Balance{})
	if got := spentIn(r.idles(bucketFill, Balance{})...); got != 400 {
		t.Errorf("%d credits were reported later, want 400", got)
	}
}

// TestEditReturnsWhatWasGivenUp: a return that waited for a request was dropped with its limit.
func TestEditReturnsWhatWasGivenUp(t *testing.T) {
	r, _ := agedReturn(t)
	r.h.lives = []uint64{2}
	r.h.setLimits(perMinute(1000), nil)
	if got := r.asks().Returns; len(got) != 1 || got[0].Amount != 300 {
		t.Errorf("got %+v, want 300 credits returned", got)
	}
}

// TestEditWithManyRefundedLeases: a report with more returns than a request takes was never sent,
// and the holder sent empty requests for ever.
func TestEditWithManyRefundedLeases(t *testing.T) {
	r := newRig(t, perMinute(10_000)...)
	r.h.SetLives([]uint64{1})
	var all []*Reservation
	for range MaxReturns + 1 {
		r.holds(time.Minute, 5)
		all = append(all, r.reserves(Admitted, 5))
	}
	for _, taken := range all {
		r.h.Settle(r.now, taken, Cost{0})
	}
	r.h.lives = []uint64{2}
	r.h.setLimits(perMinute(100), nil)
	if got := r.asks(); len(got.Ended) != 1 || len(got.Returns) != MaxReturns {
		t.Errorf("got %d ended limits and %d returns, want 1 and %d",
			len(got.Ended), len(got.Returns), MaxReturns)
	}
}
