package sim

import (
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
)

// override proposes to set or block a limit for a time, for all or for a key, or to clear that. It
// is short unless the schedule is regional, so that it is over before the healed phase ends.
func override(c *cluster, o Options) {
	limit := o.Limits[c.w.rng.IntN(len(o.Limits))]
	set := &fsm.SetLimit{Budget: "b", Metric: limit.Metric, Per: limit.Per, Kind: limit.Kind}
	if o.Keys > 0 && limit.Kind != budget.KindBucket && c.w.rng.IntN(3) > 0 {
		set.Key = fmt.Sprintf("k%d", c.w.rng.IntN(o.Keys))
	}
	if c.w.rng.IntN(5) == 0 {
		set.Clear = true
	} else {
		amount := limit.Amount/2 + budget.Credits(c.w.rng.Int64N(int64(limit.Amount)+1))
		set.Amount = min(max(1, amount), budget.MaxAmount)
		if c.w.rng.IntN(6) == 0 {
			set.Amount, set.Block = 0, true
		}
		set.For = max(1, c.w.outage(2*o.Limits[0].Per))
	}
	c.propose(fsm.Command{SetLimit: set}, nil)
}

// credit proposes to reset or credit a process's account, in "b" or in one of its ancestors.
func credit(c *cluster, p *process) {
	w, name := c.w, "b"
	w.count(Credited)
	if i := w.rng.IntN(1 + len(w.o.Above)); i > 0 {
		name = aboveName(i - 1)
	}
	cmd := &fsm.Credit{ID: fmt.Sprint(w.now), Budget: name, Reset: w.rng.IntN(2) == 0,
		Key: w.o.accountKey(name, p.key, p.team)}
	if !cmd.Reset {
		cmd.Metric = "requests"
		cmd.Amount = 1 + budget.Credits(w.rng.Int64N(int64(w.o.Limits[0].Bound())))
	}
	c.propose(fsm.Command{Credit: cmd}, nil)
}
