package pipeline

import (
	"slices"

	"github.com/leased-io/leased/lease"
)

// maxOpen bounds the unsent batches among which a caller looks for one with its terms.
const maxOpen = 16

// JoinTerms returns terms with the budgets of all, in order. The sessions belong to several
// limiters, so responded takes the outcomes of their batches instead of Config.Responded.
func JoinTerms(responded func(session int, outcome lease.Outcome), all ...*Terms) *Terms {
	var budgets []Budget
	for _, t := range all {
		budgets = append(budgets, t.budgets...)
	}
	joint := NewTerms(budgets...)
	joint.responded = responded
	return joint
}

// reportOutcome reports the outcome of a batch with the terms t.
func (p *Pipeline) reportOutcome(t *Terms, session int, outcome lease.Outcome) {
	if t.responded != nil {
		t.responded(session, outcome)
	} else {
		p.cfg.Responded(t, session, outcome)
	}
}

// Each Terms has its own open batch, so that callers with different terms do not end each other's
// batches. The policy treats them as one: when one is full or is sent, all are due.

// flushLocked makes the unsent batches due.
func (p *Pipeline) flushLocked() {
	for i := len(p.unsent) - 1; i >= 0 && !p.unsent[i].due; i-- {
		p.unsent[i].due = true
	}
}

// openBatchLocked returns the latest unsent batch with the terms t, or nil.
func (p *Pipeline) openBatchLocked(t *Terms) *batch {
	for _, b := range slices.Backward(p.unsent[max(0, len(p.unsent)-maxOpen):]) {
		if b.terms == t {
			return b
		}
	}
	return nil
}
