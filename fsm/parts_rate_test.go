package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/core/budget"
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
