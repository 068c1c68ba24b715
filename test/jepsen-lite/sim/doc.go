// Package sim is a deterministic simulation of the core: the pure fsm.State and lease.Holder under
// a modelled log, network and clocks. It shows that the core is safe in true time, and every run
// replays from its seed.
//
// # Runs
//
// Draw maps a seed to the Options of a run. Its generators cover every kind of limit, parent
// budgets, regional parts, direct decisions, reservations, edits, credits and restores. A run is
// either a schedule, which this package plays, or a log of package randomlog.
//
// A schedule has one goroutine, one queue of events in virtual time, and one random source. Its
// faults are:
//
//   - lost, delayed, duplicated and reordered messages, and WAN cuts;
//   - clock rates up to the drift bound, suspends, wall clock jumps and stale clock readings;
//   - holders that crash or close, and a client that follows no rule of the protocol;
//   - failovers that lose or commit what was in flight, proposals that pause between their stamp
//     and the log, and replicas that restore a snapshot;
//   - budgets that are edited, replaced, deleted and created again.
//
// Most schedules have a few holders and some of the faults, because many faults hide a small
// overshoot. One in a thousand has up to 50 holders and all faults.
//
// # Judges
//
// The oracle sees the committed state and the true time at every admission. It verifies:
//
//   - the bound of each account, in each window and in every interval of true time;
//   - that an admission is charged to every parent budget, and under the caller's own key;
//   - that holders never believe they have more slots than exist, across heartbeats;
//   - that old leases fit a fixed or sliding window that replaces their limit;
//   - that a restored cluster stays closed until the lost cluster's leases have stopped counting.
//
// It takes the amounts of limits and credits from the state machine's events. The model test checks
// those.
//
// After each entry, fsm.Check verifies the state's invariants. The trace checker then reads the
// trace in the views of package hosts: whole, on separate clocks, and as a suffix. Recording and
// checking do not change what happens in a schedule.
//
// A failure prints a command that replays it. Minimise searches for a smaller schedule that fails
// for the same reason.
package sim
