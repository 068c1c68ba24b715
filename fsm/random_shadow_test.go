package fsm_test

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/shadow"
)

func init() { register(generator{"shadow", 5, (*world).reportShadow}) }

// shadowModel numbers the shadow reports.
type shadowModel struct{ seq uint64 }

// reportShadow sends a report, and sometimes its retry.
func (w *world) reportShadow() {
	m := memory[shadowModel](w)
	m.seq++
	r := shadow.Report{Reporter: w.Uint64N(3), Seq: m.seq,
		Sent: shadow.Millis(time.Duration(w.now).Milliseconds()) + pick[shadow.Millis](w, 1e7, 1e7, 1e9)}
	b, _ := w.budget()
	for range 1 + w.IntN(2) {
		c, at := w.caller(childBudget), r.Sent-pick[shadow.Millis](w, 5, 900, 40_000, 4e6)
		e := shadow.Entry{Account: shadow.Account{Budget: c.Budget, Key: c.Key, Labels: c.Labels},
			At: at, Requests: 3, Denied: 2, Blocked: w.Int64N(2), Undecided: w.Int64N(2),
			Dropped: w.Int64N(2)}
		for _, l := range b.Canonical().Limits {
			cost := pick(w, 0, 1, 7, 7, 900, 900, budget.MaxAmount) // 0 is invalid
			e.Draws = append(e.Draws, shadow.Draw{Limit: shadow.IDOf(b.Name, &l), Denied: w.Int64N(2),
				Unmetered: w.amount(0, 5), Samples: []shadow.Sample{{First: at, Last: at + 5, Cost: cost}}})
		}
		r.Entries = append(r.Entries, e)
	}
	if w.commit(fsm.Command{Shadow: &r}).Changed && w.oneIn(3) &&
		w.commit(fsm.Command{Shadow: &r}).Changed {
		failf("the retry of shadow report %d was applied", r.Seq)
	}
}
