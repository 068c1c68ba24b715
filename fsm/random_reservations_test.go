package fsm_test

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
)

func init() {
	register(
		generator{"reserve", 25, (*world).reserve},
		generator{"settle", 15, (*world).settle},
	)
}

type reservations struct {
	ids     uint8
	granted []fsm.Reserve
}

// recent returns one of the latest reservations, or nil.
func (r *reservations) recent(w *world) *fsm.Reserve {
	if len(r.granted) == 0 {
		return nil
	}
	return &r.granted[len(r.granted)-1-w.IntN(min(4, len(r.granted)))]
}

// cost returns a cost in some of the metrics of a budget.
func (w *world) cost(b budget.Budget) (cost []fsm.Cost) {
	names := []string{"tokens"}
	if len(b.Weights) > 0 {
		names = []string{b.Weights[0].Cost}
	}
	for _, l := range b.Limits {
		if l.Metric != "tokens" && w.oneIn(2) {
			names = append(names, l.Metric)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		cost = append(cost, fsm.Cost{Name: name, N: w.amount(0, 1, 1, 3, 10, 10, 30, 60)})
	}
	return cost
}

// reserve makes a reservation, retries one, or replaces one.
func (w *world) reserve() {
	all := memory[reservations](w)
	b, _ := w.budget()
	all.ids++
	c := fsm.Reserve{ID: fsm.ReservationID{all.ids}, Whom: w.caller(b.Name), Cost: w.cost(b),
		Lifetime: pick(w, time.Second, time.Minute, time.Minute, time.Hour)}
	if w.isVersion7() {
		c.TTL = pick(w, 0, time.Second, 30*time.Second)
	}
	if c.Whom.Key == "" && len(c.Whom.Labels) == 0 {
		c.Whom.Parent = w.oneIn(2) // it is ignored
	}
	if old := all.recent(w); old != nil && w.oneIn(6) {
		old.Seq += pick[uint64](w, 0, 1, 1)
		c = *old
	} else if old != nil && w.oneIn(6) {
		c.Instead, c.Whom = new(old.ID), pick(w, c.Whom, old.Whom, old.Whom)
	}
	c.HonorsShadowMode = w.state.Version() >= 8 && w.oneIn(3)
	if w.commit(fsm.Command{Reserve: &c}).Code == fsm.CodeDone {
		all.granted = append(all.granted, c)
	}
}

// settle reports less than was reserved, or an overrun, or cancels.
func (w *world) settle() {
	r := memory[reservations](w).recent(w)
	if r == nil {
		return
	}
	c := &fsm.Settle{ID: r.ID, Cancel: w.oneIn(5)}
	for _, cost := range r.Cost {
		used := budget.Credits(w.Int64N(int64(cost.N) + 1))
		if w.oneIn(4) {
			used = min(cost.N+w.amount(10, 100, 1000), budget.MaxAmount)
		}
		if !w.oneIn(6) {
			c.Used = append(c.Used, fsm.Cost{Name: cost.Name, N: used})
		}
	}
	w.batch(fsm.Command{Settle: c})
}
