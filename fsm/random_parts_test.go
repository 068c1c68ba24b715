package fsm_test

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/lease/parts"
)

func init() { register(generator{"ask for parts", 8, (*world).askForParts}) }

// askForParts makes the parent budget regional, and sends asks of a few sessions. The other
// generators use these sessions too, and edit the budget.
func (w *world) askForParts() {
	regional := memory[struct{ holders [3]*holder }](w)
	if len(w.state.Parts(parentBudget, w.now)) == 0 && !w.oneIn(4) {
		b := budget.Budget{Name: parentBudget, Limits: []budget.Limit{{Metric: "tokens",
			Kind: pick(w, budget.KindSliding, budget.KindBucket), Amount: w.amount(3, 60, 600),
			Per: pick(w, time.Second, 10*time.Second, 5*time.Minute)}}}
		b.Regional = budget.Regional{Survive: pick(w, budget.MinSurvive, budget.MaxSurvive),
			Percent: pick(w, 10, 50, 100)}
		if w.moneyWeight != 0 {
			b.Weights = moneyWeights(w.moneyWeight)
		}
		w.commit(fsm.Command{PutBudget: &fsm.PutBudget{Budget: b}})
	}
	i := w.IntN(len(regional.holders))
	if regional.holders[i] == nil {
		res := w.commit(fsm.Command{OpenSession: &fsm.OpenSession{Budget: parentBudget}})
		regional.holders[i] = w.addHolder(&holder{id: res.Session, revision: res.Revision,
			limits: res.Limits, lives: res.Lives})
	}
	h := regional.holders[i]
	h.seq++
	h.last = &lease.Request{Session: h.id, Seq: h.seq, Revision: h.revision,
		Corrections: w.corrections(h)}
	for _, serial := range h.lives {
		need := w.amount(0, 5, 500)
		h.last.Parts = append(h.last.Parts, lease.PartsAsk{Limit: serial, Keep: w.amount(0, 3, 600),
			Need: need, Want: max(need, w.amount(0, 20)), Spent: w.amount(0, 10, 100),
			Cooldown: parts.Cooldown{0: w.amount(0, 2, 600), 9: w.amount(0, 2), 31: w.amount(0, 2)}})
	}
	if w.oneIn(16) {
		w.commit(fsm.Command{Return: &fsm.Return{Session: h.id, Close: true, Parts: h.last.Parts}})
	}
	res := w.commit(fsm.Command{Acquire: h.last})
	if h.learn(res); res.Code == fsm.CodeUnknownSession {
		regional.holders[i] = nil
	}
}
