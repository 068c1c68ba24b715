package ledger

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/trace"
)

// Windows that are not aligned are multiples of their span, counted in cluster time plus the
// limit's phase. Only the fixed windows of a restored cluster have a phase. It comes from wall
// clocks, and safety does not depend on it: under any phase, a limit stays closed in every window
// that begins before the lost leases have expired (Restored.v, Phase).

// phaseTolerance is the largest difference between two ends of a window that counts as the latency
// of a backup and its restore.
const phaseTolerance = time.Second

// hasPhase reports whether a limit is a fixed window without Align and FirstHit.
func hasPhase(l budget.Limit) bool {
	return l.Kind == budget.KindWindow && l.Align == "" && !l.FirstHit
}

// endOf returns the first instant after window w of a limit that is not aligned. A window that
// began before the cluster starts at 0.
func (l *Limit) endOf(w budget.Window) budget.Instant {
	if l.phase == 0 {
		return l.spec.End(w)
	}
	return max(0, l.spec.End(w).Add(-l.phase))
}

// initialPhase returns the phase of a new limit. A restored limit has that of the origin. A later
// one keeps the windows of a replaced limit with the same period. Otherwise, if it is long and must
// wait, a window begins at the first safe instant.
func (ld *Ledger) initialPhase(name string, target budget.Limit) time.Duration {
	o := ld.origin()
	if o == nil || !ld.rules.WindowPhases || !hasPhase(target) {
		return 0
	}
	if o.Restoring || !o.Staged {
		return o.Phase
	}
	var latest *Limit
	for _, l := range ld.retiredByName[limitName{name, target.Metric}] {
		if hasPhase(l.spec) && l.spec.Per == target.Per && (latest == nil || l.serial > latest.serial) {
			latest = l
		}
	}
	if latest != nil {
		return latest.phase
	}
	until := ld.initialClosedUntil(name, target, o.Phase).Add(o.Phase)
	if until == budget.Instant(o.Phase) || !target.Long() {
		return o.Phase
	}
	return o.Phase + target.End(target.WindowAt(until-1)).Sub(until)
}

// ImportPhases gives the closed limits of a restore the phases of the backup. It skips a limit that
// has a credit. A credit lasts as long as its window, and a repeated restore may send the phase of
// the next window, which would extend the credit by a period.
func (ld *Ledger) ImportPhases(phases []backup.Phase) {
	for _, p := range phases {
		for _, l := range ld.byBudget[p.Budget] {
			if l.spec.Metric == p.Metric && l.spec.Per == p.Per && ld.offsets.perLimit[l.serial] == 0 {
				l.moveWindowEnd(p.Per - p.Elapsed)
			}
		}
	}
}

// moveWindowEnd makes the window of a closed limit end when the backup's usage or phase says,
// unless usage was imported already. The origin's phase is not enough if the old limit had its own,
// or if an earlier release took the backup or restores it.
func (l *Limit) moveWindowEnd(remaining time.Duration) {
	end := l.now().Add(min(remaining, l.spec.Per))
	if !l.ledger.rules.WindowPhases || !hasPhase(l.spec) || l.writtenOff > 0 ||
		l.windowEnd().Sub(end).Abs() <= phaseTolerance {
		return
	}
	l.phase += l.windowEnd().Sub(end)
	l.keepClosedDuringRestore()
	l.rollHeap().Fix(l.heapIndex)
	if l.ledger.emit != nil {
		l.ledger.emit(trace.Event{Kind: trace.KindResume, Limit: l.serial, Expires: int64(end)})
	}
}
