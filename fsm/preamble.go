package fsm

import (
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/trace"
)

// Rotator starts the files of a trace. A *trace.Writer is one.
type Rotator interface {
	// RotationDue is called after every entry, and reports whether a new file should follow it.
	RotationDue() bool
	// Rotate starts a file with the events of preamble, which it calls before it returns.
	Rotate(preamble func(trace.Sink))
}

var _ Rotator = (*trace.Writer)(nil)

// SetRotator makes r start a file after each restored snapshot, and whenever one is due. It must be
// called before the first entry or snapshot.
func (f *FSM) SetRotator(r Rotator) { f.rotator = r }

// Preamble emits what a trace check needs to start after the last entry: the budgets, their modes
// and limits, and the restore that the cluster came from. It visits no account, key or session.
func (s *State) Preamble(emit trace.Sink) {
	var leaseTTL time.Duration
	for _, p := range s.budgets { // in any order
		leaseTTL = max(leaseTTL, s.ledger.RemainingTTL(p.states...))
	}
	emit(trace.Event{Kind: trace.KindPreamble, Index: s.index, T: int64(s.t), Hash: s.Digest(),
		Version: int(s.version), Session: uint64(s.last.Session), Limit: s.last.Limit,
		Lease: uint64(s.last.Lease), TTL: int64(leaseTTL)})
	if s.cluster != "" {
		emit(s.clusterEvent())
	}
	if o := s.origin; o != nil {
		emit(trace.Event{Kind: trace.KindTakeOver, T: int64(o.At), Hash: o.Backup,
			Session: uint64(o.Floor.Session), OK: o.Resumed, Direct: o.Loaded})
		for _, r := range o.Removed {
			emit(trace.Event{Kind: trace.KindTakeOver, Budget: r.Budget, Metric: r.Metric,
				TTL: int64(r.Out)})
		}
		for _, name := range o.ResumedBudgets {
			emit(trace.Event{Kind: trace.KindTakeOver, Budget: name, OK: true})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.budgets)) {
		p := s.budgets[name]
		if p.needsBudgetEvent() || len(s.children[name]) > 0 {
			emit(p.budgetEvent())
		}
		if p.Mode == budget.ModeShadow {
			emit(trace.Event{Kind: trace.KindMode, Index: s.index, Budget: name, OK: true})
		}
		for _, l := range p.states {
			l.Describe(emit)
		}
	}
	emit(trace.Event{Kind: trace.KindPreambleEnd})
}
