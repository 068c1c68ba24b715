package cluster

import (
	"fmt"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// counter is the sequential specification of one strict account within one window.
type counter struct {
	revision uint64
	amount   int64
	used     int64 // credits of the decisions that were allowed
	// uncertain is the sum of the decisions whose outcome is unknown. The cluster may charge any of
	// them, and refund it later, so its usage is between used and used+uncertain.
	uncertain int64
	ended     bool
}

// opKind is a call together with the kind of its outcome.
type opKind string

const (
	opAllowed opKind = "allowed" // a decision on cost
	opDenied  opKind = "denied"
	// opAbandoned marks the start of a decision on cost whose outcome is unknown, and opRefunded
	// the instant from which it is certainly not charged.
	opAbandoned opKind = "abandoned"
	opRefunded  opKind = "refunded"
	opRead      opKind = "read"     // returned revision, amount and used
	opEdited    opKind = "edited"   // set amount, on condition of revision
	opConflict  opKind = "conflict" // such an edit found another revision and another amount
	// opMaybeEdited is such an edit that never returns: it takes effect at any time, or not at all.
	opMaybeEdited opKind = "maybe edited"
	// opEnd follows all operations that returned. The edits without effect are ordered after it.
	// Accepting those at any position would make the search exponential in their number.
	opEnd opKind = "end"
)

// operation has the arguments and the results of a call.
type operation struct {
	kind               opKind
	revision           uint64
	cost, amount, used int64
}

// step reports whether op is possible in the state c, and returns the state after it.
func (c counter) step(op operation) (bool, counter) {
	switch op.kind {
	case opAllowed:
		c.used += op.cost
		return c.used <= c.amount, c
	case opDenied:
		return c.used+c.uncertain+op.cost > c.amount, c
	case opAbandoned:
		c.uncertain += op.cost
		return true, c
	case opRefunded:
		c.uncertain -= op.cost
		return true, c
	case opRead:
		current := op.revision == c.revision && op.amount == c.amount
		return current && c.used <= op.used && op.used <= c.used+c.uncertain, c
	case opEdited, opMaybeEdited:
		if c.ended {
			return op.kind == opMaybeEdited, c
		}
		matches := op.revision == c.revision
		c.revision, c.amount = c.revision+1, op.amount
		return matches, c
	case opConflict:
		return op.revision != c.revision && op.amount != c.amount, c
	case opEnd:
		c.ended = true
		return true, c
	}
	panic("cluster: unknown operation " + op.kind)
}

func counterModel(initial counter) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return initial },
		Step: func(state, input, _ any) (bool, any) {
			return state.(counter).step(input.(operation))
		},
		DescribeOperation: func(input, _ any) string { return fmt.Sprintf("%+v", input) },
		DescribeState:     func(state any) string { return fmt.Sprintf("%+v", state) },
	}
}

// history records operations. Its timestamps are sequence numbers, because events at the same
// virtual instant still have an order.
type history struct {
	initial counter

	mu    sync.Mutex
	clock int64
	ops   []porcupine.Operation
}

// never is the return time of an operation that may take effect at any time after its call.
const never = math.MaxInt64

// searchTimeout bounds the search for a linearization, in real time.
const searchTimeout = time.Minute

func (h *history) now() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clock++
	return h.clock
}

func (h *history) add(client int, op operation, call, ret int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, porcupine.Operation{ClientId: client, Input: op, Call: call, Return: ret})
}

// check searches for a linearization. It must be called outside a synctest bubble.
func (h *history) check() (porcupine.CheckResult, porcupine.LinearizationInfo) {
	end := porcupine.Operation{Input: operation{kind: opEnd}, Call: never - 1, Return: never - 1}
	ops := append([]porcupine.Operation{end}, h.ops...)
	return porcupine.CheckOperationsVerbose(counterModel(h.initial), ops, searchTimeout)
}

// TestCounterModel checks sequential histories of a counter with the revision 1 and the amount 5.
func TestCounterModel(t *testing.T) {
	decision := func(kind opKind, cost int64) operation { return operation{kind: kind, cost: cost} }
	edit := func(kind opKind, amount int64) operation {
		return operation{kind: kind, revision: 1, amount: amount}
	}
	read := func(revision uint64, amount, used int64) operation {
		return operation{kind: opRead, revision: revision, amount: amount, used: used}
	}
	allowed, denied := decision(opAllowed, 3), decision(opDenied, 3)
	abandoned, refunded := decision(opAbandoned, 3), decision(opRefunded, 3)
	raised, maybeRaised := edit(opEdited, 6), edit(opMaybeEdited, 6)
	for _, test := range []struct {
		name  string
		legal bool
		ops   []operation
	}{
		{"denial at the limit", true, []operation{allowed, denied, read(1, 5, 3)}},
		{"overshoot", false, []operation{allowed, allowed}},
		{"denial below the limit", false, []operation{denied}},
		{"lost charge", false, []operation{allowed, read(1, 5, 0)}},
		{"double charge", false, []operation{allowed, read(1, 5, 6)}},
		{"raised limit", true, []operation{allowed, raised, allowed, read(2, 6, 6)}},
		{"lowered limit ignored", false, []operation{edit(opEdited, 2), allowed}},
		{"stale read", false, []operation{raised, read(1, 5, 0)}},
		{"two edits of one revision", false, []operation{raised, edit(opEdited, 7)}},
		{"conflict", true, []operation{raised, edit(opConflict, 7)}},
		{"conflict with itself", false, []operation{maybeRaised, edit(opConflict, 6)}},
		{"unknown decision charged", true, []operation{abandoned, denied, read(1, 5, 3)}},
		{"unknown decision not charged", true, []operation{abandoned, allowed, read(1, 5, 3)}},
		{"missing refund", false, []operation{abandoned, refunded, denied}},
		{"unknown edit never applied", true, []operation{maybeRaised, read(1, 5, 0)}},
		{"unknown edit applied late", true, []operation{maybeRaised, read(1, 5, 0), read(2, 6, 0)}},
		{"unknown edit undone", false, []operation{maybeRaised, read(2, 6, 0), read(1, 5, 0)}},
	} {
		h := &history{initial: counter{revision: 1, amount: 5}}
		for _, op := range test.ops {
			call, ret := h.now(), h.now()
			if op.kind == opMaybeEdited {
				ret = never
			}
			h.add(0, op, call, ret)
		}
		if got, _ := h.check(); (got == porcupine.Ok) != test.legal {
			t.Errorf("%s: got %s, want legal %t", test.name, got, test.legal)
		}
	}
}
