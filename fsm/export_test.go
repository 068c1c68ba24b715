package fsm

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/batches"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/compaction"
	"github.com/leased-io/leased/trace"
)

// This file gives the tests of package fsm_test access to internals.

var (
	// Sample returns how many of a full run's n cases to run.
	Sample = sample
	// DropUnloggable invalidates the commands that no leader could have logged at a version.
	DropUnloggable = dropUnloggable
	// FSMOf returns an FSM that continues from a state.
	FSMOf = fsmOf
	// CheckedTrace returns a sink, and a function that passes its events to the twin.
	CheckedTrace = checkedTrace
)

// ShrinkTables lowers the capacities of the state, so that a short log fills its tables. Snapshots
// do not record capacities.
func (s *State) ShrinkTables() {
	b := &s.bounds
	b.sessions, b.accounts, b.tombstones, b.reservations = 6, 8, 6, 8
	b.expired, b.sampled, b.debts = 1, 1, 4
	b.batches = batches.Bounds{SessionBatches: 3, SessionBytes: 900, Bytes: 1200}
	s.usage.SetMaxBytes(2000)
	s.usage.SetStepCost(2)
	b.memoryShift = 21 // 512 bytes by default
	s.ledger.SetCapacity(s.AccountMemory())
}

// CompactEarly makes the state pack and coarsen accounts with a few charges.
func (s *State) CompactEarly() {
	s.compaction = compaction.Bounds{Listed: 2, PackedSize: 27, GridSteps: budget.MaxGridSteps}
}

// HasRoundedCharges reports whether the charges of an account are rounded.
func (s *State) HasRoundedCharges() (found bool) {
	s.ledger.DescribeAccounts(func(e trace.Event) { found = found || e.Kind == trace.KindRound })
	return found
}

// ExcessTombstones returns by how much the records of removed limits exceed their bound.
func (s *State) ExcessTombstones() int { return max(0, s.Counts().Graves-s.bounds.tombstones) }

// HasPlainUsage reports whether limit i of a budget is long with its override for all keys, and
// counts no charges of a limit with another key template.
func (s *State) HasPlainUsage(name string, i int) bool {
	l := s.budgets[name].states[i]
	_, templateChanged := predecessorsOf(l)
	return l.Spec().Long() && !templateChanged
}

// HasOnlyResidual reports whether limit i of a budget has a swept predecessor, and a key has no
// account in it or any predecessor. A backup cannot list the residual charge of such a key.
func (s *State) HasOnlyResidual(name string, i int, key string) bool {
	l := s.budgets[name].states[i]
	predecessors, _ := predecessorsOf(l)
	swept := slices.ContainsFunc(predecessors, func(p *ledger.Limit) bool {
		return field[budget.Out](p, "retirement", "residual").N > 0
	})
	for _, owner := range append(predecessors, l) {
		for _, table := range tablesOf(owner) {
			if table.accounts[key] != nil {
				return false
			}
		}
	}
	return swept
}

// UsageClock returns the time of the usage history's clock, and whether that is set.
func (s *State) UsageClock() (at time.Time, set bool) {
	return s.usage.WallTime(s.t).Time(), s.usage.ClockSet()
}
