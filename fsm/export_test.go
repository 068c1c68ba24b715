package fsm

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm/internal/batches"
	"github.com/leased-io/leased/internal/compaction"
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
func (s *State) HasRoundedCharges() bool { return s.ledger.HasRoundedCharges() }

// ExcessTombstones returns by how much the records of removed limits exceed their bound.
func (s *State) ExcessTombstones() int { return max(0, s.Counts().Graves-s.bounds.tombstones) }

// UsageClock returns the time of the usage history's clock, and whether that is set.
func (s *State) UsageClock() (at time.Time, set bool) {
	return s.usage.WallTime(s.t).Time(), s.usage.ClockSet()
}

// IsClosed reports whether limit i of a budget waits for the leases of a lost cluster.
func (s *State) IsClosed(name string, i int) bool { return s.budgets[name].states[i].Closed() }

// FirstObjectOwners returns the first page of the index of object owners.
func (s *State) FirstObjectOwners() access.ObjectIndex {
	page, _ := s.objectOwners.Page(0)
	return page
}
