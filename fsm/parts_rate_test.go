package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// A larger burst allows more parts with a longer period. They must fit the rate that the old parts
// leave, however many tokens the bucket has gathered.
func TestPartsOfTwoPeriodsFitTheRate(t *testing.T) {
	for _, burst := range []budget.Credits{200, 1000} {
		limit := perSecond(budget.KindBucket, 100)
		w := newPartsWorld(t, limit)
		w.ask(1, 0, 50, 50)
		limit.Burst = burst
		edit := putRegional(limit)
		edit.PutBudget.Budget.Regional.Percent = 100
		w.do(edit)
		w.pass(time.Minute)
		ask := lease.PartsAsk{Limit: w.a.Parts("b", 0)[0].Serial, Need: burst, Want: burst}
		if g := w.send(2, &lease.Request{Parts: []lease.PartsAsk{ask}}).Parts[0]; g.Size != burst/2 {
			t.Errorf("burst %d: got %+v, want %d parts, which take half the rate", burst, g, burst/2)
		}
	}
}

// While an override was below the rate of the parts, the bucket's excess was refilled as if the
// parts took only the override's rate. Lowering and raising the limit then added tokens.
func TestALoweredBucketDoesNotRefillWhatPartsTake(t *testing.T) {
	left := func(override bool) budget.Credits {
		w := newPartsWorld(t, perSecond(budget.KindBucket, 100))
		w.ask(1, 0, 50, 50)
		w.acquire(50)
		w.pass(100 * time.Millisecond)
		if override {
			w.do(Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Amount: 10, For: time.Second / 2}})
		}
		w.pass(time.Second / 2)
		st, _ := w.a.Budget("b", "")
		return st.Limits[0].Left
	}
	if got, want := left(true), left(false); got != want {
		t.Errorf("got %d left after the override, want %d as without it", got, want)
	}
}
